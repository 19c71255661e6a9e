/** What users stored with a release opens, whole, in this version; and a rollback is safe or refused. */
import { readFileSync } from "node:fs";
import https from "node:https";
import { describe, expect, it } from "vitest";
import { EXAMPLE_CERT } from "../integration/example-certificate.ts";
import { type AgentProcess, get, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";
import { factsOfState } from "./facts.ts";
import { asYaml, core, gateway, ORDINARY, policy, route } from "./policies.ts";
import { CURRENT, isSince, MESH_RELEASES, RELEASES, type Release } from "./releases.ts";
import { answers, stop, User } from "./user.ts";

/** These differ between two starts of one version, or are derived from what is stored. */
const PASSING = /^(?:\w+Ms|status|check|health|breaker)$/;

async function snapshot(
  user: User,
  agent: AgentProcess,
  paths: readonly string[],
): Promise<object> {
  const all = await Promise.all(
    paths.map(async (path) => [path, await user.fleet.api(agent, "GET", `/v1/${path}`)]),
  );
  const text = JSON.stringify(Object.fromEntries(all), (key, value) =>
    PASSING.test(key) ? undefined : value,
  );
  return { id: agent.id, ...JSON.parse(text) };
}

function send(agent: AgentProcess, method: string, host: string, more: object = {}) {
  const [address, port] = agent.proxy.split(":");
  return request({
    host: address,
    port,
    method,
    path: `http://${host}/`,
    headers: { host, ...more },
  });
}

async function registerAll(user: User, agent: AgentProcess, ...names: string[]): Promise<number> {
  const port = await user.fleet.server(({ headers }, response) =>
    response.end(headers["grapevine-caller"]),
  );
  for (const name of names)
    await user.fleet.api(agent, "PUT", `/v1/services/shop/${name}/one`, { ports: [{ port }] });
  return port;
}

async function issue(user: User, release: Release): Promise<void> {
  const rights = isSince(release, "bb759c6a")
    ? "--any-service --policies */* --gateways */*"
    : "--services */*";
  await user.must(release, "ca init ca --trust-domain example.org");
  await user.must(release, `ca issue --ca ca --name a --zone north ${rights} -o a.id`);
  await user.must(release, "ca issue --ca ca --name b --services shop/* -o b.id");
}

describe.each(RELEASES)("from release $name", (release) => {
  it("identities, the authority, registrations, forwards and known members are kept", async () => {
    await using user = new User();
    await issue(user, release);
    const identity = (name: string) => ["--identity", user.path(`${name}.id`)];
    const a = await user.start(release, "a", ...identity("a"));
    const b = await user.start(release, "b", ...identity("b"), "--join", a.bind);
    const port = await registerAll(user, b, "far");
    const [listen, other] = [await freePort(), await freePort()];
    await user.must(
      release,
      `register web --port ${port}:81 --version v1 --weight 3 --tag a=b --check http:/up`,
      a,
    );
    await user.must(release, `register db --address 127.0.0.1:${other} --protocol tcp`, a);
    await user.must(release, "register local --unix /nowhere.sock --protocol grpc", a);
    await user.must(release, `forward web 127.0.0.1:${listen}`, a);
    await answers(a, "http://far.shop.mesh/");
    const paths = [
      "services/default/web",
      "services/default/db",
      "services/default/local",
      "forwards",
    ];
    const before = await snapshot(user, a, paths);
    await stop(a);
    const stored = factsOfState(a.dataDir);

    const upgraded = await user.start(CURRENT, "a", ...identity("a"));
    expect(await snapshot(user, upgraded, paths)).toMatchObject(before);
    await answers(upgraded, "http://web.mesh:81/");
    expect((await request({ host: "127.0.0.1", port: listen })).status).toBe(200);
    const web = await user.fleet.api(upgraded, "GET", "/v1/services/default/web");
    expect(web).toMatchObject({ instances: [{ check: { type: "http" } }] });
    // It has no seed, and finds b by the stored address.
    const members = () =>
      user.fleet.api(upgraded, "GET", "/v1/status") as Promise<{ members: { alive: number } }>;
    await eventually("b is found", 20_000, members, (status) => status.members.alive === 2);

    await user.must(CURRENT, "ca issue --ca ca --name c --services shop/* -o c.id");
    await user.must(CURRENT, "ca issue --ca ca --renew b.id -o renewed.id");
    const c = await user.start(CURRENT, "c", ...identity("c"), "--join", upgraded.bind);
    await answers(c, "http://web.mesh:81/");
    await stop(upgraded);
    expect(factsOfState(a.dataDir)).toEqual(expect.arrayContaining(stored));
    expect(await snapshot(user, await user.start(release, "a", ...identity("a")), paths)).toEqual(
      before,
    );
  });

  it("an agent for development keeps its id", async () => {
    await using user = new User();
    const agent = await user.start(release, "a");
    // The first release says that it is ready a moment before it listens to signals.
    await user.must(release, "members", agent);
    await stop(agent);
    expect((await user.start(CURRENT, "a")).id).toBe(agent.id);
  });
});

describe.each(MESH_RELEASES)("from release $name", (release) => {
  it("policies, Secrets, revocations, workloads and maintenance stay in force, also after a rollback", async () => {
    await using user = new User();
    await issue(user, release);
    const args = ["--identity", user.path("a.id"), "--label", "gateway=true"];
    const [first, port] = [await user.start(release, "a", ...args), await freePort()];
    await registerAll(user, first, "web", "web-v2", "resting");
    await user.must(
      release,
      `policy apply -f ${user.write("p.yaml", asYaml([...ORDINARY, ...gateway(port)]))}`,
      first,
    );
    await user.must(release, "maintenance on shop/resting --reason upgrade", first);
    await user.must(release, "ca revoke --ca ca --name b");
    await user.must(release, "revoke ca/revocations.json", first);
    const { proxy } = (await user.fleet.api(first, "PUT", "/v1/workloads/shop/job")) as {
      proxy: string;
    };
    const login = decodeURIComponent(`${new URL(proxy).username}:${new URL(proxy).password}`);
    const paths = ["policies", "workloads", "maintenance", "services"];
    const before = await snapshot(user, first, paths);
    await stop(first);

    for (const version of [CURRENT, release]) {
      const agent = await user.start(version, "a", ...args);
      expect(await snapshot(user, agent, paths)).toMatchObject(before);
      const asJob = await get(agent, "http://web.shop.mesh/", {
        "proxy-authorization": `Basic ${btoa(login)}`,
      });
      expect(asJob).toMatchObject({
        text: expect.stringMatching(/shop\/.*job$/),
        headers: { routed: "yes" },
      });
      expect((await get(agent, "http://web.shop.mesh/admin")).status).toBe(403);
      const secure = new https.Agent({ ca: EXAMPLE_CERT, servername: "example.org" });
      const edge = () =>
        request({ protocol: "https:", host: "127.0.0.1", port, agent: secure }).catch(String);
      await eventually(
        "the Gateway",
        20_000,
        edge,
        (answer) => typeof answer !== "string" && answer.status === 200,
      );
      const again = await user.must(version, "revoke ca/revocations.json --json", agent);
      expect(again.json).toMatchObject({ isNew: false });
      await stop(agent);
    }
    expect((await user.run(CURRENT, "ca issue --ca ca --renew b.id")).stderr).toContain("revoked");
    await user.must(CURRENT, "ca revoke --ca ca --name a");
    const { list } = JSON.parse(readFileSync(user.path("ca/revocations.json"), "utf8"));
    // The earlier entry, the certificate of a, and its key.
    expect(atob(list).match(/serial/g)).toHaveLength(3);
  });
});

describe("release bb759c6a", () => {
  const release = MESH_RELEASES[0] as Release;
  const formatIs = (agent: AgentProcess, format: number) =>
    eventually(
      `format ${format}`,
      10_000,
      async () => factsOfState(agent.dataDir)[0],
      (fact) => fact === `format ${format}`,
    );

  it("stored policies with slips, which open whole, are enforced strictly, and are flagged", async () => {
    await using user = new User();
    const slips = [
      policy("AccessPolicy", ["blank"], { allow: [{ from: null }] }),
      policy("AccessPolicy", ["lower"], {
        deny: [{ methods: ["delete"] }],
        allow: [{ from: ["*"] }],
      }),
      policy("AccessPolicy", ["pattern"], {
        deny: [{ paths: ["/.*/keys"] }],
        allow: [{ from: ["*"] }],
      }),
      route("unmatched", ["lower"], { matches: [] }),
      core("ConfigMap", "app", { data: { DB_URL: "postgres://u:made-up@db/x" } }),
    ];
    const statuses = async (agent: AgentProcess) => {
      const all = await Promise.all([
        send(agent, "GET", "blank.shop.mesh"),
        send(agent, "DELETE", "lower.shop.mesh"),
        get(agent, "http://pattern.shop.mesh/a/keys"),
        send(agent, "GET", "unmatched.shop.mesh"),
        send(agent, "GET", "lower.shop.mesh"),
      ]);
      return all.map(({ status }) => status);
    };
    const old = await user.start(release, "a");
    await registerAll(user, old, "blank", "lower", "pattern", "unmatched");
    await user.must(release, `policy apply -f ${user.write("slips.yaml", asYaml(slips))}`, old);
    expect(await statuses(old)).toEqual([200, 200, 200, 200, 200]);
    const before = await snapshot(user, old, ["policies"]);
    await stop(old);

    const agent = await user.start(CURRENT, "a");
    expect(await snapshot(user, agent, ["policies"])).toMatchObject(before);
    expect(await statuses(agent)).toEqual([403, 403, 403, 404, 200]);
    const { stdout } = await user.must(CURRENT, "policy get", agent);
    // A method in lower case is no slip any more.
    expect(
      stdout
        .trim()
        .split("\n")
        .slice(1)
        .map((row) => row.split(/ {2,}/).slice(2, 4).join(" ")),
    ).toEqual([
      "blank AmbiguousField",
      "lower ok",
      "pattern AmbiguousField",
      "app CheckField",
      "unmatched AmbiguousField",
    ]);
  });

  it.each([
    ["a route's parent", [route("web", ["web-v2"])], "web"],
    ["a selector", [core("Service", "stable", { spec: { selector: { app: "web" } } })], "stable"],
  ])("refuses a directory with a policy on %s, until that is deleted", async (_, objects, name) => {
    await using user = new User();
    const agent = await user.start(CURRENT, "a");
    await registerAll(user, agent, "web", "web-v2");
    const closed = policy("AccessPolicy", [name], { allow: [{ from: ["shop/nobody"] }] });
    await user.must(
      CURRENT,
      `policy apply -f ${user.write("p.yaml", asYaml([...objects, closed]))}`,
      agent,
    );
    await answers(agent, `http://${name}.shop.mesh/`, 403);
    agent.child.kill("SIGKILL");
    await agent.exited;
    await expect(user.start(release, "a")).rejects.toThrow(/written by a newer version .*format 2/);

    const again = await user.start(CURRENT, "a");
    await answers(again, `http://${name}.shop.mesh/`, 403);
    expect(again.log()).toContain(`AccessPolicy shop/${name} covers`);
    await user.must(CURRENT, `policy delete accesspolicy/${name} --namespace shop`, again);
    await formatIs(again, 1);
    again.child.kill("SIGKILL");
    await again.exited;
    await answers(await user.start(release, "a"), "http://web.shop.mesh/");
  });
});
