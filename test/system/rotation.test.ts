/** Automatic renewals, the renewal of a fleet and a root rotation, on real agents under load. */
import { writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

/** Half of it must outlast any stall of a busy machine. */
const ISSUED_TTL = "30s";
const POLICY = `apiVersion: grapevine.dev/v1
kind: AccessPolicy
metadata: { name: db, namespace: shop }
spec: { targetRefs: [{ name: db }], allow: [{ from: [shop/web] }] }
`;

const failuresOf = (results: Record<string, number>) =>
  Object.keys(results).filter((result) => !result.startsWith("200 "));

it("no request fails through renewals, a root rotation and a restart of every agent", {
  timeout: 600_000,
}, async () => {
  await using hosts = new TrustedHosts();
  const join = `--join ${hosts.addressOf("issuer")}`;
  await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
  // Only the short certificates are renewed automatically, because the other names are beyond the issuer.
  await hosts.certify("issuer", `--services shop/* --issuer short-* --issuer-ttl ${ISSUED_TTL}`);
  await hosts.run(OPERATOR, `ca invite --name short-1 --services shop/* ${join} -o short.invite`);
  await hosts.run(OPERATOR, "ca issue --ca ./ca --name filed --services shop/* -o filed.id");
  await hosts.run(
    OPERATOR,
    "ca issue --ca ./ca --name alice --services none --policies shop/* -o alice.id",
  );
  const args: Record<string, string> = {
    issuer: "",
    "short-1": "--invite short.invite",
    filed: `--identity filed.id ${join}`,
    "long-issuer": join,
    off: join,
    "long-off": "--invite long.invite",
  };
  const start = (host: string) =>
    hosts.start(host, args[host], host === "filed" ? { GRAPEVINE_DATA_THREADS: "1" } : {});
  await Promise.all([
    start("short-1"),
    start("filed"),
    hosts.certify("off", "--services none", join),
  ]);
  await Promise.all([hosts.serve("short-1"), hosts.serve("filed")]);
  await hosts.certify("long-issuer", "--services none --issuer long-*", join);
  await hosts.run(OPERATOR, `ca invite --name long-off --services none ${join} -o long.invite`);
  await start("long-off");
  writeFileSync(hosts.pathOf("policy.yaml"), POLICY);
  await hosts.run("issuer", "policy apply -f policy.yaml --signer alice.id");
  const everyone = Object.keys(args).sort();
  const callers = ["issuer", "short-1", "filed"];
  for (const host of callers)
    await until(
      "a first call",
      () => hosts.call(host),
      (result) => result.startsWith("200 "),
    );
  const loads = new Map(callers.map((host) => [host, hosts.load(host)]));
  await until(
    "all are members",
    () => hosts.alive("issuer"),
    (names) => names.join() === everyone.join(),
  );
  await Promise.all([hosts.stop("off", "SIGKILL"), hosts.stop("long-off")]);
  await until(
    "two are gone",
    () => hosts.members("issuer"),
    (all) => all.filter(({ status }) => /dead|left/.test(status)).length === 2,
  );

  const renewFleet = async () => {
    await hosts.run("filed", "identity export --all -o fleet.crt");
    await hosts.run(OPERATOR, "ca renew fleet.crt -o renewed.crt");
    const { certificates } = JSON.parse(
      await hosts.run("filed", "identity install renewed.crt --json"),
    ) as {
      certificates: { name: string; kind: string; result: string }[];
    };
    expect(certificates.map(({ name, kind, result }) => `${name} ${kind} ${result}`)).toEqual([
      "filed node installed",
      "issuer node installed",
      "issuer issuer installed",
      "long-issuer node installed",
      "long-issuer issuer installed",
      "off node held",
    ]);
  };
  const before = (await hosts.status("issuer")).certificateExpiresAt;
  await renewFleet();
  expect((await hosts.status("issuer")).certificateExpiresAt > before).toBe(true);

  const { root } = JSON.parse(await hosts.run(OPERATOR, "ca rotate --json")) as { root: string };
  await hosts.run("issuer", "identity install ./ca/roots.json");
  expect(await hosts.run("issuer", "status")).toMatch(
    /old root +12D3\w+: 4 members\nroot +12D3\w+: 0 members/,
  );
  await hosts.run(OPERATOR, "ca rotate --finish");
  const early = await hosts.attempt("issuer", "identity install ./ca/roots.json");
  expect(early.text).toContain("still depend on the old root: filed, issuer, long-issuer, short-1");
  await renewFleet();
  await until(
    "nobody uses the old root",
    () => hosts.status("issuer"),
    ({ trust }) => trust?.roots[0]?.members === 0,
  );
  await hosts.run("issuer", "identity install ./ca/roots.json");
  const renewals = () => hosts.logOf("issuer").split("certified short-1 by renewal").length - 1;
  await until("two automatic renewals", renewals, (count) => count >= 2);
  // On a busy machine, a restart may outlast a short certificate.
  await hosts.run(OPERATOR, "ca sign issuer.req --services shop/* --issuer short-* -o issuer.crt");
  await hosts.run("issuer", "identity install issuer.crt");
  await until(
    "the next one is long",
    () => hosts.status("short-1"),
    (status) => Date.parse(status.certificateExpiresAt) > Date.now() + 3_600_000,
  );
  await until("three automatic renewals", renewals, (count) => count >= 3);

  const results: Record<string, number>[] = [];
  for (const host of ["filed", "long-issuer", "issuer", "short-1"]) {
    const stopLoad = loads.get(host);
    if (stopLoad !== undefined) results.push(await stopLoad());
    await hosts.stop(host);
    await start(host);
    await until(
      `${host} is back`,
      () => hosts.alive(host),
      (names) => names.length === 4,
    );
    for (const caller of callers)
      await until(
        `${caller} sees it`,
        () => hosts.alive(caller),
        (names) => names.length === 4,
      );
    if (stopLoad !== undefined) loads.set(host, hosts.load(host));
  }
  await Promise.all([start("off"), start("long-off")]);
  await until(
    "all are members again",
    () => hosts.alive("issuer"),
    (names) => names.join() === everyone.join(),
  );
  for (const host of everyone) {
    const { trust } = await hosts.status(host);
    expect(
      trust?.roots.map((each) => each.root),
      host,
    ).toEqual([root]);
    await until(
      `${host} calls`,
      () => hosts.call(host),
      (result) => result.startsWith("200 "),
    );
  }
  for (const stopLoad of loads.values()) results.push(await stopLoad());
  expect(results.flatMap(failuresOf)).toEqual([]);
  expect(new Set(results.flatMap(Object.keys))).toEqual(new Set(["200 filed", "200 short-1"]));

  // A host that never knew the old root accepts the policy that was signed under it, but no new one.
  await hosts.run(OPERATOR, `ca invite --name long-new --services none ${join} -o new.invite`);
  await hosts.start("long-new", "--invite new.invite");
  await until(
    "the policy arrives",
    () => hosts.run("long-new", "policy get"),
    (text) => text.includes("AccessPolicy"),
  );
  const stale = await hosts.attempt(
    "issuer",
    "policy delete AccessPolicy/db --namespace shop --signer alice.id",
  );
  expect(stale.text).toContain("not among this node's roots");
});
