/** Programs as users write them, through upgrades and `kill -9`. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { type ActorReferences, connect, withOptions } from "../../../index.ts";
import { Fleet } from "../../support/fleet.ts";
import { Hosts, PATIENTLY, TIMEOUT_MS } from "./hosts.ts";

/** The types of the actors are in files that the tests write. */
type Method = "add" | "say" | "start" | "enqueue" | "checkOut" | "latest" | "watch" | "pay";
type Untyped = Record<Method, (...args: unknown[]) => Promise<unknown>>;

const LIBRARY = JSON.stringify(new URL("../../../index.ts", import.meta.url).href);
const GUIDE = readFileSync(new URL("../../../docs/guides/actors.md", import.meta.url), "utf8");

function patient(node: ActorReferences, type: string, key: string): Untyped {
  return node.actor(type, key)[withOptions]({ timeoutMs: 60_000 }) as never;
}

function save(fleet: Fleet, name: string, source: string): string {
  const file = join(fleet.directory, name.replace(/ts$/, "mts"));
  writeFileSync(file, source.replace('"grapevine"', LIBRARY));
  return file;
}

const wallet = (method: string, options: string) => `import { defineActor } from "grapevine";
  export const Wallet = defineActor("wallet", (ctx) => ({ add: async () => ${method} }), ${options});`;

it("an upgrade of three hosts to a new shape of state fails no call", {
  timeout: TIMEOUT_MS,
}, async () => {
  await using fleet = new Fleet();
  using hosts = new Hosts();
  const a = await fleet.agent("a");
  const agents = [
    a,
    ...(await Promise.all([..."bc"].map((n) => fleet.agent(n, { join: a.bind })))),
  ];
  const store = join(fleet.directory, "actors.db");
  const before = save(
    fleet,
    "1.ts",
    wallet("++ctx.state.euros", "{ state: () => ({ euros: 0 }) }"),
  );
  const migrating = `{ state: () => ({ cents: 0 }), version: 2,
    migrate: ({ euros }) => ({ cents: euros * 100 }) }`;
  const after = save(fleet, "2.ts", wallet("(ctx.state.cents += 100) / 100", migrating));
  for (const { socket } of agents) await hosts.start(socket, store, before);
  await using node = await connect({ socket: a.socket });
  const totals = Array.from({ length: 24 }, () => 0);
  let isOver = false;
  const load = Promise.all(
    totals.map(async (_, key) => {
      const actor = patient(node, "wallet", `${key}`);
      for (let total = 1; !isOver; total += 1) {
        expect(await actor.add()).toBe(total);
        totals[key] = total;
      }
    }),
  );
  const progress = () => {
    const earlier = [...totals];
    const hasMoved = () => totals.every((total, key) => total > Number(earlier[key]) + 5);
    return Promise.race([load, expect.poll(hasMoved, PATIENTLY).toBe(true)]);
  };
  try {
    for (const [at, { child }] of [...hosts.running].entries()) {
      await progress();
      child.kill("SIGTERM");
      await once(child, "exit");
      await hosts.start(`${agents[at]?.socket}`, store, after);
    }
    await progress();
  } finally {
    isOver = true;
    await load;
  }
});

it("the cart, room, job queue and saga of the guide survive their host", {
  timeout: TIMEOUT_MS,
}, async () => {
  await using fleet = new Fleet();
  using hosts = new Hosts();
  const { socket } = await fleet.agent("a");
  const store = join(fleet.directory, "actors.db");
  const files = ["shop.ts", "room.ts", "webhooks.ts", "booking.ts"].map((name) =>
    save(fleet, name, `${GUIDE.split(`// ${name}\n`)[1]?.split("```")[0]}`),
  );
  const posts: unknown[] = [];
  // The first post is not answered, so its turn is running when the host is killed.
  const port = await fleet.server(async (request, response) => {
    if (posts.push([request.headers["idempotency-key"], await text(request)]) > 1) response.end();
  });
  const { child } = await hosts.start(socket, store, ...files);
  await using node = await connect({ socket });
  const actor = (type: string, key: string) => patient(node, type, key);
  const tea = { sku: "tea", quantity: 2 };
  await actor("cart", "ada").add(tea);
  await actor("room", "lobby").say("hello");
  await actor("booking", "b1").start("LH400");
  await actor("webhooks", "shop").enqueue(`http://127.0.0.1:${port}/`, "paid");
  await expect.poll(() => posts, PATIENTLY).toHaveLength(1);

  child.kill("SIGKILL");
  await hosts.start(socket, store, ...files);

  await actor("cart", "ada").checkOut();
  await expect
    .poll(() => actor("orders", "ada").latest(), PATIENTLY)
    .toEqual([["000000001", [tea]]]);
  const lines = (await actor("room", "lobby").watch()) as AsyncIterable<string>;
  expect((await lines[Symbol.asyncIterator]().next()).value).toBe("hello");
  await expect.poll(() => actor("booking", "b1").pay(), PATIENTLY).toBeUndefined();
  await expect.poll(() => posts, PATIENTLY).toEqual([posts[0], posts[0]]);
});
