/** An older copy of the authority's directory, or of a data directory, undoes no newer decision. */
import { rmSync } from "node:fs";
import { expect, it } from "vitest";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

const LIST = "revoke ./ca/revocations.json";

async function createMesh(hosts: TrustedHosts, ...others: string[]): Promise<string> {
  const join = `--join ${hosts.addressOf("main")}`;
  await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
  await hosts.certify("main", "--services shop/* --issuer host-*");
  for (const name of others) await hosts.certify(name, "--services shop/*", join);
  await until(
    "all are members",
    () => hosts.alive("main"),
    (names) => names.length > others.length,
  );
  return join;
}

/** A member refuses the host's handshake, which `agent --check` tries. On its own port, it would take the member for itself. */
async function isRefused(hosts: TrustedHosts, host: string, member = "main"): Promise<boolean> {
  const { text } = await hosts.attempt(
    host,
    `agent --check --bind 127.0.0.1:0 --join ${hosts.addressOf(member)}`,
  );
  return text.includes("was revoked");
}

it("a list from a restored authority adds to the revocations, and an export repairs that authority", async () => {
  await using hosts = new TrustedHosts();
  const join = await createMesh(hosts, "a", "b");
  hosts.copy("ca", "backup");
  await hosts.run(OPERATOR, "ca revoke --name a");
  expect(await hosts.run("main", LIST)).toContain("revoked now: a\n");
  hosts.copy("backup", "ca");
  await hosts.run(OPERATOR, "ca revoke --name b");
  const { text } = await hosts.attempt("main", LIST);
  expect(await isRefused(hosts, "a")).toBe(true);
  expect(text).toMatch(/revoked now: b\n.*lacks 1 earlier revocation/s);

  await hosts.certify("late", "--services none", join);
  await until("a new member has both lists", () => isRefused(hosts, "a", "late"), Boolean);
  await hosts.stop("main", "SIGKILL");
  await hosts.stop("late", "SIGKILL");
  await hosts.start("main");
  expect([await isRefused(hosts, "a"), await isRefused(hosts, "b")]).toEqual([true, true]);

  await hosts.run("main", "identity export --all -o fleet.crt");
  const merge = await hosts.attempt(OPERATOR, "ca revoke --from fleet.crt");
  expect(merge.text).toContain("added 1 revocation");
  expect(await hosts.run(OPERATOR, "ca list")).toMatch(/\ba .*revoked/);
  const merged = await hosts.attempt("main", `${LIST} --json`);
  expect(JSON.parse(merged.text)).toMatchObject({ isNew: true, lacking: 0, newlyRevoked: [] });
});

it("a restored authority cannot renew a revoked host, also not under a new root; an informed one can readmit it", async () => {
  await using hosts = new TrustedHosts();
  await createMesh(hosts, "a");
  hosts.copy("ca", "backup");
  await hosts.run(OPERATOR, "ca revoke --name a");
  await hosts.run("main", LIST);
  await hosts.stop("a");
  hosts.copy("backup", "ca");
  for (const step of ["ca rotate", "ca renew --name a --name main -o renewed.crt"]) {
    await hosts.run(OPERATOR, step);
  }
  const installed = await hosts.attempt("main", "identity install renewed.crt");
  expect(installed.text).toMatch(/a +node +refused .*was revoked/);
  await hosts.run(OPERATOR, "ca rotate --finish");
  await hosts.run("main", "identity install ./ca/roots.json");
  await hosts.run("a", "identity install renewed.crt");
  expect(await isRefused(hosts, "a")).toBe(true);

  await hosts.run("main", "identity export --all -o fleet.crt");
  await hosts.run(OPERATOR, "ca revoke --from fleet.crt");
  expect((await hosts.attempt(OPERATOR, "ca renew --name a -o a.crt")).text).toContain(
    "was revoked",
  );
  expect(await hosts.run(OPERATOR, "ca list")).not.toMatch(/^a +node +(valid|renewed)/m);
  const sameKey = await hosts.attempt(OPERATOR, "ca sign a.req --services none -o a.crt");
  expect(sameKey.text).toContain("the key of this request was revoked");
  rmSync(hosts.pathOf("a.data"), { recursive: true });
  await hosts.certify("a", "--services none", `--join ${hosts.addressOf("main")}`);
  await until(
    "it is a member again",
    () => hosts.alive("a"),
    (names) => names.includes("main"),
  );
  expect(await isRefused(hosts, "a")).toBe(false);
});

it("a restored authority keeps withdrawn rights withdrawn, and revokes certificates that it does not know", async () => {
  await using hosts = new TrustedHosts();
  const join = await createMesh(hosts, "a");
  hosts.copy("ca", "backup");
  await hosts.run(OPERATOR, "ca sign a.req --services shop/web --issuer cache-* -o a.crt");
  const invite = `ca invite --name host-* --services none --reusable ${join} -o all.invite --json`;
  const { serial } = JSON.parse(await hosts.run(OPERATOR, invite));
  await hosts.run("main", "identity install a.crt");
  hosts.copy("backup", "ca");
  await hosts.run("main", "identity export --all -o fleet.crt");
  await hosts.run(OPERATOR, "ca renew fleet.crt -o renewed.crt");
  await hosts.run("main", "identity install renewed.crt");
  expect((await hosts.attempt("a", "register shop/db --port 9")).text).toContain("not shop/db");

  hosts.copy("backup", "ca");
  await hosts.run(OPERATOR, "ca revoke --name a");
  expect((await hosts.attempt("main", LIST)).text).toMatch(
    /revoked now: a\n.*still certify others/s,
  );
  expect(await isRefused(hosts, "a")).toBe(true);
  await hosts.run(OPERATOR, "ca revoke --from fleet.crt --name a");
  await hosts.run(OPERATOR, `ca revoke --from all.invite --serial ${serial}`);
  expect((await hosts.attempt("main", LIST)).text).not.toContain("still certify others");
  const check = await hosts.attempt("host-1", "agent --check --invite all.invite");
  expect(check.text).toContain("the invite was revoked");
});

it("a used invite stays used, also for --check and at a restored issuer; a mistyped name is reported", async () => {
  await using hosts = new TrustedHosts();
  const join = await createMesh(hosts);
  await hosts.run(OPERATOR, `ca invite --name host-* --services none ${join} -o once.invite`);
  await hosts.stop("main");
  hosts.copy("main.data", "backup");
  await hosts.start("main");
  const check = (host: string) =>
    hosts.attempt(host, `agent --check --invite once.invite --name ${host}`);
  expect(await check("host-3")).toMatchObject({ code: 0 });
  await hosts.start("host-2", "--invite once.invite --name host-2");
  const used = { code: 1, text: expect.stringContaining("already used, by host-2") };
  expect(await check("host-3")).toMatchObject(used);

  await hosts.stop("main");
  hosts.copy("backup", "main.data");
  await hosts.start("main", `--join ${hosts.addressOf("host-2")}`);
  await until(
    "it is back",
    () => hosts.alive("main"),
    (names) => names.includes("host-2"),
  );
  expect(await hosts.launch("host-3", "--invite once.invite --name host-3")).toMatchObject(used);

  await hosts.run(OPERATOR, "ca revoke --name host-02");
  expect((await hosts.attempt("main", LIST)).text).toMatch(
    /warning: .*host-02.*did you mean host-2/,
  );
  await hosts.run(OPERATOR, "ca revoke --name host-2");
  expect((await hosts.attempt("main", LIST)).text).toBe(
    "the list is in force\nrevoked now: host-2\n",
  );
});

it("a restored authority cannot sign for a revoked host that an issuer had enrolled", async () => {
  await using hosts = new TrustedHosts();
  const join = await createMesh(hosts);
  await hosts.run(OPERATOR, `ca invite --name host-2 --services none ${join} -o once.invite`);
  await hosts.start("host-2", "--invite once.invite");
  hosts.copy("ca", "backup");
  await hosts.run(OPERATOR, "ca revoke --name host-2");
  await hosts.run("main", LIST);
  await hosts.stop("host-2");
  hosts.copy("backup", "ca");
  await hosts.run("host-2", "identity request --name host-2 -o host-2.req");
  const sign = async () => {
    const { text } = await hosts.attempt(OPERATOR, "ca sign host-2.req --services none -o 2.crt");
    await hosts.run("host-2", "identity install 2.crt");
    return text;
  };
  await sign();
  expect(await isRefused(hosts, "host-2")).toBe(true);

  await hosts.run("main", "identity export --all -o fleet.crt");
  const merge = await hosts.attempt(OPERATOR, "ca revoke --from fleet.crt");
  expect(merge.text).toMatch(/had certified host-2/);
  await hosts.run("main", LIST);
  const renewal = await hosts.attempt(OPERATOR, "ca renew --name host-2 -o 2.crt");
  expect(renewal.text).toContain("was revoked");
  rmSync(hosts.pathOf("host-2.data"), { recursive: true });
  await hosts.run("host-2", "identity request --name host-2 -o host-2.req");
  expect(await sign()).toMatch(/warning: host-2 was revoked at .* readmits/);
  expect(await isRefused(hosts, "host-2")).toBe(false);
});

it("commands tell hosts of one name apart, and take no other host for a misspelling", async () => {
  await using hosts = new TrustedHosts();
  const join = await createMesh(hosts, "host-db");
  await hosts.run(OPERATOR, `ca invite --name host-* --reusable --services none ${join} -o all`);
  await hosts.start("host-2", "--invite all --name host-2");
  await hosts.stop("host-2");
  await hosts.start("twin", "--invite all --name host-2");
  await until(
    "both are known",
    () => hosts.members("main"),
    (members) => members.filter(({ name }) => name === "host-2").length === 2,
  );
  await hosts.run(OPERATOR, "ca issue --ca ./ca --name host-dc --services none -o dc.id");
  for (const name of ["host-3", "host-dc"]) await hosts.run(OPERATOR, `ca revoke --name ${name}`);
  expect((await hosts.attempt("main", LIST)).text).not.toContain("did you mean");
  await hosts.run(OPERATOR, "ca revoke --name host-2");
  expect(await hosts.run("main", LIST)).toMatch(/now: host-2 \(\w{8}\) and host-2 \(\w{8}\)/);
  await hosts.stop("twin", "SIGKILL");
  const [first] = (await hosts.members("main")).filter(({ status }) => status === "left");
  expect((await hosts.attempt("main", `forget ${first?.id}`)).text).toMatch(
    /another member is named host-2: \w{8}/,
  );
});
