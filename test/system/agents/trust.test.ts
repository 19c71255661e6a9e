/** Real identities: three agents that trust each other, and foreign agents that are refused. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type AgentProcess, Fleet, get } from "../../support/fleet.ts";
import { eventually } from "../../support/polling.ts";

interface MemberRow {
  readonly name: string;
  readonly id: string;
  readonly status: string;
  readonly expired: boolean;
}

const fleet = new Fleet();
const PASSPHRASE = { GRAPEVINE_CA_PASSPHRASE: "correct horse" };
const file = (name: string) => join(fleet.directory, name);
let a: AgentProcess;
let b: AgentProcess;
/** The time to issue a certificate and start its agent here: a busy machine needs longer validity periods. */
let startMs = 0;
/** For tests that wait until such a certificate expires. */
const PATIENCE_MS = 240_000;

async function ca(...args: string[]): Promise<void> {
  const { code, stderr } = await fleet.command(undefined, ["ca", ...args], PASSPHRASE);
  if (code !== 0) throw new Error(stderr);
}

async function issue(authority: string, name: string, ...args: string[]): Promise<void> {
  const rights = args.includes("--services") ? args : ["--any-service", ...args];
  await ca("issue", "--ca", file(authority), "--name", name, "-o", file(`${name}.id`), ...rights);
}

function start(name: string, seed?: AgentProcess): Promise<AgentProcess> {
  const args = ["--identity", file(`${name}.id`)];
  return fleet.agent(name, { args, ...(seed === undefined ? {} : { join: seed.bind }) });
}

async function members(agent: AgentProcess): Promise<readonly MemberRow[]> {
  return (await fleet.api(agent, "GET", "/v1/members")) as MemberRow[];
}

async function memberOf(agent: AgentProcess, name: string): Promise<MemberRow | undefined> {
  return (await members(agent)).find((member) => member.name === name);
}

async function alive(agent: AgentProcess): Promise<string[]> {
  const rows = await members(agent);
  return rows.filter(({ status }) => status === "alive").map(({ name }) => name);
}

const says = (agent: AgentProcess, text: RegExp) =>
  eventually(
    `${agent.name} logs ${text}`,
    30_000,
    async () => agent.log(),
    (log) => text.test(log),
  );

beforeAll(async () => {
  await ca("init", file("ca"), "--trust-domain", "example.org");
  await ca("init", file("other"), "--trust-domain", "other.org");
  await ca("init", file("twin"), "--trust-domain", "example.org");
  await issue("ca", "a", "--zone", "north");
  a = await start("a");
  const startedAt = performance.now();
  await issue("ca", "b", "--services", "default/web");
  b = await start("b", a);
  startMs = performance.now() - startedAt;
});

afterAll(() => fleet[Symbol.asyncDispose]());

describe("agents with identities of one authority", () => {
  it("find each other and carry requests", async () => {
    const port = await fleet.server((_, response) => response.end("ok"));
    const register = await fleet.command(b, ["register", "web", "--port", String(port)]);
    expect(register).toMatchObject({ code: 0 });
    await eventually(
      "a request through both",
      30_000,
      async () => (await get(a, "http://web.mesh/")).text,
      (text) => text === "ok",
    );
    expect(await alive(a)).toEqual(["a", "b"]);
  });

  it("register only services that their certificate permits", async () => {
    const { code, stderr } = await fleet.command(b, ["register", "billing", "--port", "1"]);
    expect(code).toBe(1);
    expect(stderr).toMatch(
      /certificate of b permits it to offer default\/web, not default\/billing/,
    );
  });
});

describe.concurrent("a foreign agent", () => {
  it("of another trust domain is refused, and both sides report why", async () => {
    await issue("other", "foreign");
    const foreign = await start("foreign", a);
    await says(
      foreign,
      /"level":"warn".*cannot connect to .*another trust domain or cluster than \\"other.org/,
    );
    await says(a, /refused .*another trust domain or cluster than \\"example.org/);
    expect(await alive(a)).not.toContain("foreign");
    expect(await alive(foreign)).toEqual(["foreign"]);
    const { code, stderr } = await fleet.command(foreign, ["join", a.bind]);
    expect(code).toBe(1);
    expect(stderr).toMatch(/another trust domain or cluster than "other.org"/);
  });

  it("of another authority with the same name is refused, and both sides report why", async () => {
    await issue("twin", "impostor");
    const impostor = await start("impostor", a);
    await says(impostor, /"level":"warn".*cannot connect to .*not among this node's roots/);
    await says(a, /refused .*certificate of \\"impostor\\".*not among this node's roots/);
    expect(await alive(a)).not.toContain("impostor");
  });

  it("of another cluster of the same trust domain is refused, and both sides report why", async () => {
    await issue("ca", "blue");
    const args = ["--identity", file("blue.id"), "--cluster", "blue"];
    const blue = await fleet.agent("blue", { args, join: a.bind });
    await says(
      blue,
      /"level":"warn".*cannot connect to .*another trust domain or cluster than \\"example.org\/blue/,
    );
    await says(a, /refused .*another trust domain or cluster than \\"example.org/);
    expect(await alive(a)).not.toContain("blue");
    expect(await alive(blue)).toEqual(["blue"]);
  });

  it("with the development identity is refused, and both sides report why", async () => {
    const dev = await fleet.agent("dev", { join: a.bind });
    await says(dev, /"level":"warn".*cannot connect to .*another trust domain or cluster than/);
    expect(await alive(a)).not.toContain("dev");
    expect(await alive(dev)).toEqual(["dev"]);
  });
});

// Both wait for the end of a life, so they wait together.
describe.concurrent("a certificate", () => {
  it("that has expired prevents an agent from starting, and removes a running one from the mesh", {
    timeout: PATIENCE_MS,
  }, async () => {
    await issue("ca", "brief", "--ttl", `${Math.ceil(Math.max(5_000, 3 * startMs))}ms`);
    const brief = await start("brief", a);
    await eventually(
      "brief is in",
      30_000,
      () => alive(a),
      (names) => names.includes("brief"),
    );
    await eventually(
      "brief is out",
      60_000,
      () => alive(a),
      (names) => !names.includes("brief"),
    );
    await says(a, /refused .*certificate of \\"brief\\" expired at/);
    expect(brief.log()).toMatch(/"level":"warn".*this agent's certificate expires at/);
    expect(brief.log()).toMatch(/"level":"error".*this agent's certificate expired at/);
    const readiness = await fetch(`http://${brief.admin}/readyz`);
    expect([readiness.status, await readiness.text()]).toEqual([
      503,
      "not ready: certificate expired\n",
    ]);
    expect((await fleet.command(brief, ["status"])).stdout).toMatch(/state +not ready/);
    const row = await eventually(
      "a calls brief dead",
      30_000,
      () => memberOf(a, "brief"),
      (member) => member?.status === "dead",
    );
    expect(row.value).toMatchObject({ expired: true });
    expect((await fleet.command(a, ["members"])).stdout).toMatch(/^brief +expired /m);
    brief.child.kill("SIGKILL");
    await brief.exited;
    await expect(start("brief", a)).rejects.toThrow(/"brief" expired at .*issue a new one/);
  });

  it("that was renewed takes effect on reload, and no request fails when the old one expires", {
    timeout: PATIENCE_MS,
  }, async () => {
    const ttlMs = Math.ceil(Math.max(6_000, 5 * startMs));
    await issue("ca", "long");
    await issue("ca", "stranger");
    const renewal = readFileSync(file("long.id"));
    const brief = ["--renew", file("long.id"), "--ttl", `${ttlMs}ms`];
    await ca("issue", "--ca", file("ca"), ...brief);
    const endsAt = Date.now() + ttlMs;
    const agent = await start("long", a);
    const port = await fleet.server((_, response) => response.end("ok"));
    await fleet.api(agent, "PUT", "/v1/services/default/long/one", { ports: [{ port }] });
    await eventually(
      "a request through both",
      30_000,
      async () => (await get(a, "http://long.mesh/")).text,
      (text) => text === "ok",
    );
    const load = requestsUntil(endsAt + 1_500, "http://long.mesh/");

    renameSync(file("stranger.id"), file("long.id"));
    const refused = await fleet.command(agent, ["reload"]);
    expect(refused).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/different key and name/),
    });
    writeFileSync(file("long.id"), renewal);
    const reloaded = await fleet.command(agent, ["reload"]);
    expect(reloaded).toMatchObject({ code: 0, stdout: "changed: identity\n" });
    expect(Date.now()).toBeLessThan(endsAt);

    const { answered, other } = await load;
    expect(other).toEqual([]);
    expect(answered).toBeGreaterThan(100);
    expect(await memberOf(a, "long")).toMatchObject({ id: agent.id, expired: false });
    expect((await fleet.command(agent, ["reload"])).stdout).toBe("nothing changed\n");
  });

  it("that was revoked removes its agent from the mesh, also after a restart of the others", {
    timeout: PATIENCE_MS,
  }, async () => {
    await issue("ca", "stolen");
    await issue("ca", "witness");
    const stolen = await start("stolen", a);
    const witness = await start("witness", a);
    const port = await fleet.server((_, response) => response.end("ok"));
    await fleet.api(stolen, "PUT", "/v1/services/default/stolen/one", { ports: [{ port }] });
    await eventually(
      "a request through both",
      30_000,
      async () => (await get(a, "http://stolen.mesh/")).text,
      (text) => text === "ok",
    );

    await ca("revoke", "--ca", file("ca"), "--name", "stolen");
    const list = join(file("ca"), "revocations.json");
    expect(await fleet.command(witness, ["revoke", list])).toMatchObject({ code: 0 });
    // Every connection is closed at once; the service is gone as soon as its agent is dead.
    await eventually(
      "a no longer reaches the service",
      5_000,
      async () => (await get(a, "http://stolen.mesh/")).text,
      (text) => text !== "ok",
    );
    await eventually(
      "a calls it revoked",
      30_000,
      async () => (await fleet.command(a, ["members"])).stdout,
      (table) => /^stolen +revoked /m.test(table),
    );
    expect((await fleet.command(a, ["status"])).stdout).toContain("Node stolen is revoked");
    expect(a.log()).toContain("member stolen revoked");
    await eventually(
      "its own status says so",
      10_000,
      async () => (await fleet.command(stolen, ["status"])).stdout,
      (status) => /certificate of "stolen" was revoked/.test(status),
    );

    witness.child.kill("SIGKILL");
    await witness.exited;
    const again = await start("witness");
    await fleet.command(stolen, ["join", again.bind]);
    await says(again, /refused .*certificate of \\"stolen\\" was revoked/);
  });

  /**
   * Sends requests through a without a pause; records failures, and when the member was not alive.
   */
  async function requestsUntil(end: number, url: string) {
    const other: unknown[] = [];
    let answered = 0;
    while (Date.now() < end) {
      const { status, text } = await get(a, url);
      if (text === "ok") answered += 1;
      else other.push({ status, text });
      if (answered % 50 !== 0) continue;
      const member = await memberOf(a, "long");
      if (member?.status !== "alive") other.push(member);
    }
    return { answered, other };
  }
});
