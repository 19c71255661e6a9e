/** Actors in the traces, metrics and verdict of real agents. */
import { readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { expect, it } from "vitest";
import { connect, createNode, currentTraceparent, defineActor, withOptions } from "../../index.ts";
import type { Overview, ServiceDetail } from "../../observe/contract.ts";
import { Fleet, request } from "../support/fleet.ts";

const TRACE = "0af7651916cd43dd8448eb211c80319c";
const CLIENT_SPAN = "b7ad6b7169203331";
const PATIENT = { timeout: 40_000, interval: 200 };

interface Span {
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
}

const Price = defineActor("price", () => ({ quote: async () => currentTraceparent() }));
const Till = defineActor("till", (ctx) => ({
  charge: async () => ctx.actor(Price, "tea").quote(),
}));
const Cart = defineActor(
  "cart",
  (ctx) => ({
    async pay() {
      ctx.state.paid += 1;
      return await ctx.actor(Till, "main").charge();
    },
    remind: async (method: string) => ctx.remind(method, { afterMs: 0 }),
    hang: () => new Promise(() => {}),
    async fail() {
      throw new Error("broken");
    },
    async add() {
      ctx.state.paid += 1;
    },
  }),
  { state: () => ({ paid: 0 }), http: ["pay"] },
);

it("follows a request through a program, an embedded node and back", async () => {
  await using fleet = new Fleet();
  const spans: Span[] = [];
  const collector = await fleet.server(async (request, response) => {
    const { resourceSpans = [] } = (await json(request)) as {
      resourceSpans?: { scopeSpans: { spans: Span[] }[] }[];
    };
    spans.push(
      ...resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap((each) => each.spans)),
    );
    response.end("{}");
  });
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
    OTEL_BSP_SCHEDULE_DELAY: "100",
  };
  const a = await fleet.agent("a", { env, args: ["--data-threads", "1"] });
  const b = await fleet.agent("b", { env, join: a.bind });
  const store = join(fleet.directory, "actors.db");
  await using host = await connect({ socket: b.socket, actors: [Cart, Price], store });
  await using _node = await createNode({ dev: true, name: "c", join: [a.bind], actors: [Till] });
  const pay = (headers = {}) =>
    request({
      host: "127.0.0.1",
      port: a.proxy.split(":")[1],
      method: "POST",
      path: "http://actor--cart.mesh/ada/pay",
      headers: { host: "actor--cart.mesh", ...headers },
    });
  await expect.poll(async () => (await pay()).status, PATIENT).toBe(200);

  const answer = await pay({ traceparent: `00-${TRACE}-${CLIENT_SPAN}-01` });
  expect(JSON.parse(answer.text)).toMatch(new RegExp(`^00-${TRACE}-[0-9a-f]{16}-01$`));
  const ofTrace = () => spans.filter(({ traceId }) => traceId === TRACE);
  const parents = () =>
    Object.fromEntries(
      ofTrace().map(({ name, parentSpanId }) => [
        name,
        ofTrace().find(({ spanId }) => spanId === parentSpanId)?.name ?? parentSpanId,
      ]),
    );
  await expect.poll(parents, PATIENT).toEqual({
    "POST actor--cart": CLIENT_SPAN,
    "cart/pay": "POST actor--cart",
    "till/charge": "cart/pay",
  });
  const hops = async () => {
    const detail = await fleet.api(a, "GET", `/v1/mesh/requests/${TRACE}`);
    const { hops = [] } = detail as { hops?: { depth: number; method: string; agent: string }[] };
    return hops.map(({ depth, method, agent }) => `${depth} ${method} ${agent}`);
  };
  await expect.poll(hops, PATIENT).toEqual(["0 POST a", "1 pay a", "2 charge b", "3 quote c"]);

  const price = host.actor(Price, "tea");
  const traceparent = `00-${"1".repeat(32)}-${CLIENT_SPAN}-00`;
  expect(await price[withOptions]({ traceparent }).quote()).toContain("1".repeat(32));
  expect(await price[withOptions]({ traceparent: "junk" }).quote()).toBeUndefined();
  expect(await price.quote()).toBeUndefined();
}, 90_000);

it("measures calls and commits, and names stuck keys, late messages and a failing store", async () => {
  await using fleet = new Fleet();
  const a = await fleet.agent("a");
  const b = await fleet.agent("b", { join: a.bind });
  const store = join(fleet.directory, "actors.db");
  const Slow = defineActor("slow", () => ({ hang: () => new Promise(() => {}) }), { stuckMs: 1 });
  const onProblem = () => {};
  await using host = await connect({ socket: b.socket, actors: [Cart], store, onProblem });
  const options = { dev: true, name: "c", join: [a.bind], logLevel: "error", onProblem } as const;
  await using node = await createNode({ ...options, actors: [Slow] });
  await host.actor(Cart, "jane@example.org").remind("hang");
  await host.actor(Cart, "bob").remind("fail");
  for (let count = 0; count < 20; count += 1) await host.actor(Cart, "ada").add();
  await fleet.command(undefined, ["store", "erase", "cart/ada", "--store", store]);
  await expect(host.actor(Cart, "ada").add()).rejects.toMatchObject({ short: "state_conflict" });
  await node.actor(Slow, "k")[withOptions]({ timeoutMs: 50 }).hang().catch(onProblem);

  const metric = async (series: string) => {
    const text = await (await fetch(`http://${b.admin}/metrics`)).text();
    const name = `grapevine_actor_${series.replace("{", '{service="default/actor--cart"')} `;
    return Number(
      text
        .split("\n")
        .find((line) => line.startsWith(name))
        ?.slice(name.length),
    );
  };
  expect(await metric('calls_total{,method="add",outcome="ok"}')).toBe(20);
  expect(await metric('call_duration_seconds_count{,method="add"}')).toBe(21);
  await expect.poll(() => metric("conflicts_total{}"), PATIENT).toBe(1);
  expect(await metric("commit_duration_seconds_count{}")).toBeGreaterThan(20);

  const overview = async () => (await fleet.api(a, "GET", "/v1/mesh/overview")) as Overview;
  const seen = new Set<string>();
  const found = async () => {
    const verdict = await overview();
    expect(JSON.stringify(verdict)).not.toContain("jane");
    for (const { id } of verdict.findings) seen.add(id);
    return [...seen];
  };
  const expected = [
    "stuck_actor default/actor--slow",
    "failing_messages default/actor--cart",
    "late_messages default/actor--cart",
  ];
  await expect.poll(found, PATIENT).toEqual(expect.arrayContaining(expected));
  expect(await metric('oldest_due_seconds{,host="b-1"}')).toBeGreaterThanOrEqual(10);
  const page = (await fleet.api(
    a,
    "GET",
    "/v1/mesh/services/default/actor--cart",
  )) as ServiceDetail;
  expect(page.actorHosts).toMatchObject([{ instance: "b-1", commitMs: expect.any(Number) }]);

  renameSync(store, `${store}.moved`);
  await expect.poll(found, PATIENT).toContain("actor_store default/actor--cart");
  expect(await metric('store_up{,host="b-1"}')).toBe(0);
  const guide = readFileSync(
    new URL("../../docs/guides/observability.md", import.meta.url),
    "utf8",
  );
  const [, documented = ""] = /rate\((grapevine_actor_\w+)/.exec(guide) ?? [];
  expect(await (await fetch(`http://${b.admin}/metrics`)).text()).toContain(`${documented}{`);
}, 120_000);
