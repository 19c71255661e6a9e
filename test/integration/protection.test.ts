/** Limits, injected faults and declared servers outside, on one mesh of real agents. */
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { DecisionRecord } from "../../core/record.ts";
import type { Verdict } from "../../observe/contract.ts";
import { type AgentProcess, type Answer, Fleet, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "./example-certificate.ts";

const fleet = new Fleet();
afterAll(() => fleet[Symbol.asyncDispose]());

const agents: AgentProcess[] = [];
const agentAt = (at: number) => agents[at] as AgentProcess;
const BODY = Buffer.alloc(256 * 1024, "x");

/** An object of our own kinds for shop/orders. */
const policy = (kind: string, name: string, spec: object) => ({
  apiVersion: "grapevine.dev/v1",
  kind,
  metadata: { name, namespace: "shop" },
  spec: { targetRefs: [{ kind: "Service", name: "orders" }], ...spec },
});

async function command(verb: "apply" | "delete", ...objects: object[]): Promise<string> {
  const file = join(fleet.directory, "policies.json");
  writeFileSync(file, JSON.stringify({ kind: "List", items: objects }));
  const { code, stdout, stderr } = await fleet.command(agentAt(0), ["policy", verb, "-f", file]);
  expect(`${code} ${stderr}`).toBe("0 ");
  return stdout;
}

const URL = "http://orders.shop.mesh/";
const statuses = (answers: readonly Answer[]) => answers.map(({ status }) => status);

beforeAll(async () => {
  const args = ["--egress", "deny"];
  const first = await fleet.agent("one", { args });
  agents.push(first, await fleet.agent("two", { args, join: first.bind }));
  for (const [at, agent] of agents.entries()) {
    const port = await fleet.server((request, response) => {
      if (request.url === "/large") response.end(BODY);
      else response.end(`instance ${at}`);
    });
    await fleet.api(agent, "PUT", `/v1/services/shop/orders/orders-${at}`, { ports: [{ port }] });
  }
  for (const agent of agents) {
    await eventually(
      "both instances",
      5_000,
      async () => {
        const answers = await Promise.all(Array.from({ length: 10 }, () => get(agent, URL)));
        return new Set(answers.map(({ text }) => text)).size;
      },
      (count) => count === 2,
    );
  }
});

describe("a RateLimit", () => {
  it("holds for all agents together", async () => {
    const limit = policy("RateLimit", "calm", { limit: { requests: 20, interval: "1h" } });
    await command("apply", limit);
    const answers: Answer[] = [];
    for (let round = 0; round < 40; round += 1) {
      answers.push(...(await Promise.all(agents.map((agent) => get(agent, URL)))));
    }
    const passed = statuses(answers).filter((status) => status === 200).length;
    expect(passed).toBeGreaterThanOrEqual(15);
    expect(passed).toBeLessThanOrEqual(21);
    const refused = answers.find(({ status }) => status === 429);
    expect(refused?.headers["retry-after"]).toMatch(/^[0-9]+$/);
    expect(refused?.headers["grapevine-error"]).toMatch(
      /^rate_limited; shop\/orders takes 20 requests per 1h; retry after/,
    );
    await command("delete", limit);
    expect(statuses([await get(agentAt(0), URL)])).toEqual([200]);
  });

  it("slows bytes down", async () => {
    const limit = policy("RateLimit", "thin", { limit: { bytes: "512Ki", interval: "1s" } });
    await command("apply", limit);
    const startedAt = performance.now();
    const answers = await Promise.all([1, 2, 3].map(() => get(agentAt(0), `${URL}large`)));
    const seconds = (performance.now() - startedAt) / 1_000;
    expect(answers.map(({ text }) => text.length)).toEqual([1, 2, 3].map(() => BODY.length));
    // 768 KiB, of which the first 100 ms may pass at once at each agent.
    expect(seconds).toBeGreaterThan(1);
    await command("delete", limit);
  });
});

describe("a Fault", () => {
  const drill = (expires: string) =>
    policy("Fault", "drill", { expires, abort: 503, instances: ["orders-0"] });

  it("affects attempts, and is shown by every agent", async () => {
    const fault = drill("1h");
    expect(await command("apply", fault)).toBe("Fault shop/drill created\n");
    // A safe request is retried at the other instance.
    const answers = await Promise.all(Array.from({ length: 20 }, () => get(agentAt(1), URL)));
    expect(new Set(answers.map(({ status, text }) => `${status} ${text}`))).toEqual(
      new Set(["200 instance 1"]),
    );
    const records = (await fleet.api(
      agentAt(1),
      "GET",
      "/v1/requests?last=20",
    )) as DecisionRecord[];
    const struck = records.flatMap(({ attempts }) => attempts).filter((each) => each.fault);
    expect(struck[0]).toMatchObject({
      fault: "Fault shop/drill: answered with 503",
      instance: "orders-0",
      status: 503,
    });
    for (const agent of agents) {
      const { findings } = (await fleet.api(agent, "GET", "/v1/mesh/verdict")) as Verdict;
      expect(findings).toContainEqual(expect.objectContaining({ id: "injected_fault shop/drill" }));
    }
    expect(await command("apply", fault)).toBe("Fault shop/drill unchanged\n");
    expect(await command("delete", fault)).toBe("Fault shop/drill deleted\n");
  });

  it("ends on its own, and can then be applied again", async () => {
    const startedAt = performance.now();
    expect(await command("apply", drill("3s"))).toBe("Fault shop/drill created\n");
    await eventually(
      "the end of the fault",
      20_000,
      async () => (await fleet.api(agentAt(1), "GET", "/v1/policies")) as object[],
      (policies) => policies.length === 0,
    );
    expect(performance.now() - startedAt).toBeGreaterThan(3_000);
    expect(await command("apply", drill("1h"))).toBe("Fault shop/drill created\n");
    expect(await command("delete", drill("1h"))).toBe("Fault shop/drill deleted\n");
  });
});

describe("a server outside the mesh", () => {
  const external = (name: string, port: number, more: object = {}) => ({
    apiVersion: "gateway.networking.x-k8s.io/v1alpha1",
    kind: "XBackend",
    metadata: { name, namespace: "shop" },
    spec: {
      type: "ExternalHostname",
      port: { number: port },
      externalHostname: { hostname: "localhost" },
      ...more,
    },
  });

  it("is reached if it is declared, with the records and limits of a service", async () => {
    const seen: (string | undefined)[] = [];
    const port = await fleet.server((request, response) => {
      seen.push(request.headers.host, request.headers["x-forwarded-for"]?.toString());
      response.end("partner");
    });
    const agent = agentAt(1);
    const url = `http://localhost:${port}/`;
    const denied = await get(agent, url);
    expect([denied.status, denied.headers["grapevine-error"]]).toEqual([
      403,
      expect.stringMatching(/^egress_denied; localhost:\d+ is outside the mesh/),
    ]);
    const declared = external("partner", port);
    await command("apply", declared);
    for (const each of [url, "http://partner.shop.mesh/"]) {
      expect(await get(agent, each)).toMatchObject({ status: 200, text: "partner" });
    }
    expect(seen).toEqual([`localhost:${port}`, undefined, `localhost:${port}`, undefined]);
    const [record] = (await fleet.api(agent, "GET", "/v1/requests?last=1")) as DecisionRecord[];
    expect(record).toMatchObject({
      service: "shop/partner",
      attempts: [{ instance: "outside", agentName: "two", status: 200 }],
    });
    const { stdout } = await fleet.command(agent, ["explain", "--host", `localhost:${port}`]);
    expect(stdout).toContain(`goes to shop/partner port ${port}`);
    const limit = policy("RateLimit", "frugal", { limit: { requests: 4, interval: "1h" } });
    limit.spec.targetRefs = [{ kind: "XBackend", name: "partner" }];
    await command("apply", limit);
    const answers = await Promise.all(
      Array.from({ length: 20 }, (_, at) => get(agentAt(at % 2), url)),
    );
    expect(statuses(answers).filter((status) => status === 200).length).toBeLessThanOrEqual(5);
    expect(statuses(answers)).toContain(429);
    await command("delete", declared, limit);
    expect((await get(agent, url)).status).toBe(403);
  });

  it("gets requests encrypted if the declaration says so", async () => {
    const secure = createServer({ cert: EXAMPLE_CERT, key: EXAMPLE_KEY }, (_request, response) =>
      response.end("secret"),
    );
    await new Promise<void>((resolve) => secure.listen(0, "127.0.0.1", resolve));
    const { port } = secure.address() as AddressInfo;
    const validation = {
      hostname: "api.example.org",
      caCertificateRefs: [{ group: "", kind: "ConfigMap", name: "partner-ca" }],
    };
    const tls = { mode: "ServerOnly", validation };
    const authority = {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name: "partner-ca", namespace: "shop" },
      data: { "ca.crt": EXAMPLE_CERT },
    };
    await command("apply", authority, external("bank", port, { tls }));
    const url = "http://bank.shop.mesh/";
    expect(await get(agentAt(0), url)).toMatchObject({ status: 200, text: "secret" });
    const untrusted = { ...tls, validation: { hostname: "api.example.org" } };
    await command("apply", external("bank", port, { tls: untrusted }));
    const { status, headers } = await get(agentAt(0), url);
    expect([status, headers["grapevine-error"]]).toEqual([
      502,
      expect.stringMatching(/^upstream_refused; .*DEPTH_ZERO_SELF_SIGNED_CERT/),
    ]);
    secure.close();
  });
});
