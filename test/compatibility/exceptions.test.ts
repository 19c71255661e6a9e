/**
 * Uses of the first release that a later one broke, beyond what its session covers. Each works in that
 * release, and in this version unless exceptions.ts lists it.
 */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import { describe, expect, it } from "vitest";
import { get, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";
import { evaluate } from "./declarations.ts";
import { EXCEPTIONS, EXPECTED_FAILURES } from "./exceptions.ts";
import { CURRENT, RELEASES, type Release, type Version } from "./releases.ts";
import { answers, stop, User } from "./user.ts";

const FIRST = RELEASES[0] as Release;
const GROUP = ["--socket-group", execFileSync("id", ["-gn"], { encoding: "utf8" }).trim()];

/** Resolves with whether it works; throws if it cannot tell. */
type Use = (user: User, version: Version) => Promise<boolean>;

const USES: Readonly<Record<string, Use>> = {
  async "link protocol 1 is retired"(user, version) {
    const a = await user.start(FIRST, "a");
    const b = await user.start(version, "b", "--join", a.bind);
    const port = await user.fleet.server((_, response) => response.end());
    await user.fleet.api(a, "PUT", "/v1/services/default/web/a", { ports: [{ port }] });
    const { value } = await eventually(
      "web",
      20_000,
      () => get(b, "http://web.mesh/"),
      ({ status }) => status !== 404,
    );
    return value.status === 200;
  },

  "createNode rejects while no seed answers": (_, version) => startsAlone(version, ""),
  "createNode starts alone with mayStartAlone": (_, version) =>
    startsAlone(version, "mayStartAlone: true"),

  async "new Unix sockets under --socket-group need --socket-targets"(user, version) {
    const agent = await user.start(version, "a", ...GROUP);
    return (
      (await user.run(version, `register web --unix ${user.path("web.sock")}`, agent)).code === 0
    );
  },

  async "a stored Unix socket stays in use under --socket-group"(user, version) {
    await using server = http.createServer((_, response) => response.end());
    await once(server.listen(user.path("web.sock")), "listening");
    const first = await user.start(FIRST, "a", ...GROUP);
    await user.must(FIRST, `register web --unix ${user.path("web.sock")}`, first);
    await stop(first);
    const agent = await user.start(version, "a", ...GROUP);
    const { status } = await get(agent, "http://web.mesh/");
    await stop(agent);
    return status === 200;
  },

  "a forward takes any Host and Origin": (user, version) =>
    forwardTakes(user, version, () => [
      { host: "shop.example" },
      { origin: "https://shop.example" },
    ]),

  "a forward takes what a web page could send": (user, version) =>
    forwardTakes(user, version, (port) => [{ host: `shop.example:${port}` }]),

  async "ca issue needs no --services"(user, version) {
    await user.must(version, "ca init ca --trust-domain example.org");
    const { code } = await user.run(version, "ca issue --ca ca --name a -o a.id");
    return code === 0 && (await user.must(version, "ca inspect a.id")).stdout.includes("*/*");
  },

  async "an agent starts without --dns while another has the default port"(user, version) {
    await using taken = createSocket("udp4");
    // If an agent of this machine has the port, so much the better.
    await once(taken.bind(15_053, "127.0.0.1"), "listening").catch(() => {});
    await user.must(version, "ca init ca --trust-domain example.org");
    await user.must(version, "ca issue --ca ca --name a --services shop/* -o a.id");
    return (await startAndLeave(user, version, "--identity a.id")).hasStarted;
  },

  async "an agent starts although its --dns port is taken"(user, version) {
    await using taken = createSocket("udp4");
    await once(taken.bind(0, "127.0.0.1"), "listening");
    // The first release has no DNS server, so it has no flag that keeps queries from being forwarded.
    const forward = version === FIRST ? "" : " --dns-forward off";
    const flags = `--dev --dns 127.0.0.1:${taken.address().port}${forward}`;
    const { hasStarted, stderr } = await startAndLeave(user, version, flags);
    if (!hasStarted) expect(stderr).toContain("is in use");
    return hasStarted;
  },

  async "traces write `said`"(user, version) {
    await user.must(version, "sim run --profile crash --nodes 3 --seed 1 --minutes 1 --trace t");
    return readFileSync(user.path("t"), "utf8").includes('"kind":"said"');
  },

  async "members --json lists members that left long ago"(user, version) {
    const agent = await user.start(version, "a");
    const [self] = (await user.fleet.api(agent, "GET", "/v1/members")) as object[];
    // A test cannot wait that long, so a server repeats the agent's answer with one more member.
    const members = [
      self,
      { ...self, name: "gone", self: false, status: "left", sinceMs: 3_600_000 },
    ];
    await using server = http.createServer((_, response) => response.end(JSON.stringify(members)));
    await once(server.listen(user.path("later.sock")), "listening");
    const { stdout } = await user.must(version, "members --json --socket later.sock");
    return stdout.includes('"gone"');
  },

  async "records say why a request was not repeated"(user, version) {
    const agent = await user.start(version, "a");
    await user.must(
      version,
      `register web --port ${await user.fleet.server((incoming) => incoming.socket.destroy())}`,
      agent,
    );
    const [host, port] = agent.proxy.split(":");
    await request({ host, port, method: "POST", path: "http://web.mesh/", body: "order" });
    const [record] = (await user.fleet.api(agent, "GET", "/v1/requests?last=1")) as {
      notRepeated?: unknown;
    }[];
    return Boolean(record?.notRepeated);
  },

  async "an agent starts with --vip outside 127.0.0.0/8"(user, version) {
    return (
      (await user.start(version, "a", "--vip", "10.77.0.0/16").catch(() => undefined)) !== undefined
    );
  },
};

async function startAndLeave(user: User, version: Version, flags: string) {
  const addresses = "--bind 127.0.0.1:0 --link-bind 127.0.0.1:0 --http-proxy off --admin off";
  let hasEnded = false;
  const ended = user.run(version, `agent ${flags} --data-dir a ${addresses}`).finally(() => {
    hasEnded = true;
  });
  const isReady = async () =>
    (await user.run(version, "status --json")).stdout.includes('"ready": true');
  const { value } = await eventually("ready or ended", 60_000, isReady, (is) => is || hasEnded);
  await user.run(version, "leave");
  const { code, stderr } = await ended;
  return { hasStarted: value && code === 0, stderr };
}

async function forwardTakes(
  user: User,
  version: Version,
  headersFor: (port: number) => readonly Record<string, string>[],
): Promise<boolean> {
  const [agent, port] = [await user.start(version, "a"), await freePort()];
  const served = await user.fleet.server((_, response) => response.end());
  await user.must(version, `register web --port ${served}`, agent);
  await user.must(version, `forward web 127.0.0.1:${port}`, agent);
  await answers(agent, "http://web.mesh/");
  const all = await Promise.all(
    headersFor(port).map((headers) => request({ host: "127.0.0.1", port, headers })),
  );
  return all.every(({ status }) => status === 200);
}

async function startsAlone(version: Version, option: string): Promise<boolean> {
  const options = `{ dev: true, logLevel: "fatal", join: ["127.0.0.1:${await freePort()}"], ${option} }`;
  const before = `const { createNode } = await import("${version.sdk}");`;
  const expression = `await createNode(${options}).then((node) => node.close().then(() => true), () => false)`;
  return (await evaluate(expression, before)) as boolean;
}

describe.concurrent("the first release and this version", () => {
  const listed = [...Object.keys(EXCEPTIONS), ...EXPECTED_FAILURES];

  it.each(Object.entries(USES))("%s", async (name, use) => {
    const works = async (version: Version) => {
      await using user = new User();
      return await use(user, version);
    };
    expect(await works(FIRST)).toBe(true);
    const remedy = listed.includes(name)
      ? "it works now; remove it from exceptions.ts"
      : "it is broken";
    expect(await works(CURRENT), remedy).toBe(!listed.includes(name));
  });

  it("differ only in what is tested here", () => {
    expect(Object.keys(USES)).toEqual(expect.arrayContaining(listed));
  });
});
