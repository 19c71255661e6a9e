/** An earlier release replaces its list of revocations. The mesh says so, and a merged list repairs it. */
import { expect, it } from "vitest";
import { OPERATOR, TrustedHosts, until } from "../system/trusted-hosts.ts";
import { meshReleasesUpTo } from "./releases.ts";

const RELEASE = meshReleasesUpTo("1f3ea542").at(-1);
const LIST = "revoke ./ca/revocations.json";

it("names the agents that a restored authority makes forget a revocation", async () => {
  await using hosts = new TrustedHosts();
  await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
  for (const name of ["new", "old", "a", "b"]) {
    await hosts.run(OPERATOR, `ca issue --ca ./ca --name ${name} --services none -o ${name}.id`);
  }
  const untilRefused = (host: string, member: string) =>
    until(
      `${member} refuses ${host}`,
      () =>
        hosts.attempt(
          host,
          `agent --check --bind 127.0.0.1:0 --identity ${host}.id --join ${hosts.addressOf(member)}`,
        ),
      ({ text }) => text.includes("was revoked"),
    );
  await hosts.start("new", "--identity new.id");
  await hosts.start(
    "old",
    `--identity old.id --join ${hosts.addressOf("new")}`,
    {},
    RELEASE?.command,
  );
  await until(
    "both are members",
    () => hosts.alive("new"),
    (names) => names.length === 2,
  );
  hosts.copy("ca", "backup");
  await hosts.run(OPERATOR, "ca revoke --name a");
  await hosts.run("old", LIST);
  await untilRefused("a", "new");
  expect(await hosts.findings("new")).not.toContain("revoked certificates");

  hosts.copy("backup", "ca");
  await hosts.run(OPERATOR, "ca revoke --name b");
  expect((await hosts.attempt("new", LIST)).text).toContain("accept revoked certificates: old");
  await untilRefused("b", "old");
  await untilRefused("a", "new");
  const isNamed = (findings: string) => findings.includes("old accepts revoked certificates");
  await until("a finding names it", () => hosts.findings("new"), isNamed);

  await hosts.run("new", "identity export --all -o fleet.crt");
  await hosts.run(OPERATOR, "ca revoke --from fleet.crt");
  await hosts.run("new", LIST);
  await untilRefused("a", "old");
  await until(
    "the finding ends",
    () => hosts.findings("new"),
    (findings) => !isNamed(findings),
  );
  expect(hosts.logOf("old") + hosts.logOf("new")).not.toContain("refused a message");
});

it("names the agents that accept a revoked host which a restored authority has renewed", async () => {
  await using hosts = new TrustedHosts();
  await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
  for (const name of ["new", "old", "a"]) {
    await hosts.run(OPERATOR, `ca issue --ca ./ca --name ${name} --services none -o ${name}.id`);
  }
  const join = (member: string) => `--join ${hosts.addressOf(member)}`;
  await hosts.start("new", "--identity new.id");
  await hosts.start("old", `--identity old.id ${join("new")}`, {}, RELEASE?.command);
  hosts.copy("ca", "backup");
  await hosts.run(OPERATOR, "ca revoke --name a");
  await hosts.run("new", LIST);
  hosts.copy("backup", "ca");
  await hosts.run(OPERATOR, "ca issue --ca ./ca --renew a.id");
  await hosts.start("a", `--identity a.id ${join("old")}`);
  const isNamed = (findings: string) => findings.includes("old accepts revoked certificates");
  await until("a finding names it", () => hosts.findings("new"), isNamed);

  await hosts.run("new", "identity export --all -o fleet.crt");
  await hosts.run(OPERATOR, "ca revoke --from fleet.crt");
  await hosts.run("new", LIST);
  await hosts.stop("a");
  await until(
    "the earlier release refuses it",
    () => hosts.attempt("a", `agent --check --bind 127.0.0.1:0 --identity a.id ${join("old")}`),
    ({ text }) => text.includes("was revoked"),
  );
  await until(
    "the finding ends",
    () => hosts.findings("new"),
    (findings) => !isNamed(findings),
  );
});
