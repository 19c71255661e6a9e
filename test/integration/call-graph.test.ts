/** Compares the call graph of every agent with the counts of the services themselves. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Overview } from "../../observe/contract.ts";
import { type AgentProcess, Fleet, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";

const TOLD_WITHIN_MS = 15_000;
const SCRIPT = new URL("calling-service.ts", import.meta.url);

const fleet = new Fleet();
const services: { readonly name: string; readonly child: ChildProcess }[] = [];
let a: AgentProcess;
let b: AgentProcess;

async function start(agent: AgentProcess, name: string, ...callees: string[]): Promise<void> {
  const urls = callees.map((callee) => `http://${callee}.mesh/`);
  const child = fork(SCRIPT, [agent.proxy, ...urls]);
  services.push({ name, child });
  const [{ port }] = (await once(child, "message")) as [{ readonly port: number }];
  const body = { ports: [{ port }] };
  await fleet.api(agent, "PUT", `/v1/services/default/${name}/${name}-${agent.name}`, body);
}

/** "from > to" with the number of calls, by the services' own counting. */
async function countedCalls(): Promise<Record<string, number>> {
  const counted: Record<string, number> = {};
  for (const { name, child } of services) {
    const answer = once(child, "message");
    child.send({});
    const [{ calls }] = (await answer) as [{ readonly calls: Record<string, number> }];
    for (const [url, count] of Object.entries(calls)) {
      const edge = `default/${name} > default/${new URL(url).host.replace(".mesh", "")}`;
      counted[edge] = (counted[edge] ?? 0) + count;
    }
  }
  return counted;
}

/** For each request of a client. */
async function toldCalls(agent: AgentProcess): Promise<Record<string, number>> {
  const { edges } = (await fleet.api(agent, "GET", "/v1/mesh/overview")) as Overview;
  const ofClients = edges.find(({ from }) => from === "clients")?.signals.rate ?? 0;
  return Object.fromEntries(
    edges
      .filter(({ from }) => from !== "clients")
      .map(({ from, to, signals }) => [`${from} > ${to}`, signals.rate / ofClients]),
  );
}

beforeAll(async () => {
  a = await fleet.agent("a");
  b = await fleet.agent("b", { join: a.bind });
  await start(b, "stock");
  await start(a, "cart", "stock");
  await start(b, "cart", "stock");
  await start(a, "web", "cart", "cart", "stock");
});

afterAll(async () => {
  for (const { child } of services) child.kill();
  await fleet[Symbol.asyncDispose]();
});

it.skipIf(process.platform !== "linux")(
  "names each caller, and counts each call once",
  {
    timeout: 60_000,
  },
  async () => {
    let sent = 0;
    const buy = () => {
      sent += 1;
      return get(a, "http://web.mesh/");
    };
    await eventually("the whole shop answers", 10_000, buy, ({ status }) => status === 200);
    while (sent < 50) await buy();
    const counted = Object.entries(await countedCalls());
    expect(counted.map(([edge]) => edge).sort()).toEqual([
      "default/cart > default/stock",
      "default/web > default/cart",
      "default/web > default/stock",
    ]);
    const isRight = (told: Record<string, number>) =>
      Object.keys(told).length === counted.length &&
      counted.every(([edge, count]) => Math.abs((told[edge] ?? 0) / (count / sent) - 1) < 0.01);
    for (const agent of [a, b]) {
      const what = `${agent.name} reports ${JSON.stringify(counted)} of ${sent} requests`;
      await eventually(what, TOLD_WITHIN_MS, () => toldCalls(agent), isRight);
    }
  },
);

it("names a program by the user in the URL of its proxy", async () => {
  const authorization = `Basic ${Buffer.from("shop.nightly-report:").toString("base64")}`;
  const ask = () => get(a, "http://cart.mesh/", { "proxy-authorization": authorization });
  await eventually("the cart answers", 10_000, ask, ({ status }) => status === 200);
  for (const agent of [a, b]) {
    await eventually(
      `${agent.name} reports its calls`,
      TOLD_WITHIN_MS,
      () => toldCalls(agent),
      (told) => "shop/nightly-report > default/cart" in told,
    );
  }
});
