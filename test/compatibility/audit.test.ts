/** History, audit and reports work beside an agent of a release, and say what it cannot provide. */
import { describe, expect, it } from "vitest";
import type { Report } from "../../agent/audit/report.ts";
import type { Verdict } from "../../observe/contract.ts";
import { eventually } from "../support/polling.ts";
import { asYaml, policy } from "./policies.ts";
import { CURRENT, meshReleasesUpTo } from "./releases.ts";
import { User } from "./user.ts";

describe.each(meshReleasesUpTo("bb759c6a"))("an agent of release $name", (release) => {
  it("has its changes recorded, and is named where it provides no evidence", async () => {
    await using user = new User();
    const old = await user.start(release, "old", "--dev");
    const one = await user.start(CURRENT, "one", "--dev", "--join", old.bind);
    await user.start(CURRENT, "two", "--dev", "--join", old.bind);
    const report = async () => (await user.fleet.api(one, "GET", "/v1/report")) as Report;
    const problems = async () => (await report()).evidence.map(({ problem }) => problem);
    const wanted = ["its version keeps no totals", "", ""];
    await eventually("all three", 30_000, problems, (seen) => `${seen}` === `${wanted}`);
    for (const requests of [5, 7]) {
      const file = user.write(
        "p.yaml",
        asYaml([policy("RateLimit", ["web"], { limit: { requests } })]),
      );
      await user.must(release, `policy apply -f ${file}`, old);
    }
    await user.must(CURRENT, "policy rollback ratelimit/web --namespace shop", one);
    expect((await user.must(release, "policy get -o yaml", old)).stdout).toContain("requests: 5");

    const published = await user.must(CURRENT, "audit publish", one);
    expect(published.stdout).toContain("is kept by two");
    expect(published.stderr).toContain("not stored by old");
    await user.must(CURRENT, "audit verify", one);
    const rules = user.write("r.yaml", "version: 1\nrules: [{ rule: egress-denied }]\n");
    const checked = await user.run(CURRENT, `policy check --require ${rules}`, one);
    expect(checked.stdout).toContain("old is too old to tell");

    const { findings } = (await user.fleet.api(old, "GET", "/v1/mesh/verdict")) as Verdict;
    expect(findings.filter(({ rule }) => rule !== "starved_node")).toEqual([]);
    expect(old.log()).not.toContain("refused");
  });
});
