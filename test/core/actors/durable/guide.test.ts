/** Runs the examples of docs/guides/actors.md, on hosts that die between the steps. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished, vi } from "vitest";
import { referenceTo } from "../../../../agent/actors/reference.ts";
import type { AnyActorDefinition } from "../../../../core/actors/definition.ts";
import { World } from "./world.ts";

type Actor = Record<string, (...args: unknown[]) => Promise<unknown>>;

const pathOf = (file: string) => fileURLToPath(new URL(`../../../../${file}`, import.meta.url));

async function hostExample(name: string) {
  const guide = readFileSync(pathOf("docs/guides/actors.md"), "utf8");
  const source = guide.split(`// ${name}\n`)[1]?.split("```")[0] ?? "";
  const folder = mkdtempSync(join(tmpdir(), "grapevine-guide-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const library = JSON.stringify(pathOf("core/actors/definition.ts"));
  writeFileSync(join(folder, name), source.replace('"grapevine"', library));
  const types = Object.values(await import(join(folder, name))) as AnyActorDefinition[];
  const world = new World();
  world.host(...types);
  const call = (type: string, key: string, method: string, ...args: unknown[]) =>
    world.until(
      (referenceTo(world.caller, type, key) as Actor)[method]?.(...args) as Promise<unknown>,
    );
  /** Replaces the host, and gives the next one time to find the messages. */
  const crash = (afterwardsMs = 3_000) => {
    world.route().host.stop();
    world.host(...types);
    return world.clock.pass(afterwardsMs);
  };
  return { world, call, crash };
}

it("the cart becomes an order, or expires", async () => {
  const { world, call, crash } = await hostExample("shop.ts");
  const tea = { sku: "tea", quantity: 2 };
  for (const key of ["ada", "bob"]) await call("cart", key, "add", tea);
  await crash();
  expect(await call("cart", "ada", "add", tea)).toBe(2);
  await call("cart", "ada", "checkOut");
  world.clock.sleep(7 * 86_400_000);
  await crash();
  expect(await call("orders", "ada", "latest")).toEqual([["000000001", [tea, tea]]]);
  expect([world.stateOf("cart", "bob"), world.messages()]).toEqual([undefined, []]);
});

it("the room shows its recent lines, then new ones", async () => {
  const { world, call, crash } = await hostExample("room.ts");
  await call("room", "lobby", "say", "before");
  await crash(0);
  const lines = ((await call("room", "lobby", "watch")) as AsyncIterable<string>)[
    Symbol.asyncIterator
  ]();
  await call("room", "lobby", "say", "after");
  expect(await world.until(Promise.all([lines.next(), lines.next()]))).toMatchObject([
    { value: "before" },
    { value: "after" },
  ]);
});

it("the job is tried again, under the same key, until it succeeds", async () => {
  const { world, call, crash } = await hostExample("webhooks.ts");
  const keys: string[] = [];
  const fetching = vi.spyOn(globalThis, "fetch").mockImplementation(async (_url, request) => {
    keys.push(JSON.stringify(request?.headers));
    return { ok: keys.length > 1 } as Response;
  });
  onTestFinished(() => fetching.mockRestore());
  await call("webhooks", "a", "enqueue", "http://127.0.0.1/hook", "{}");
  await world.clock.pass(100);
  await crash();
  expect([keys, world.stateOf("webhooks", "a")]).toEqual([
    [keys[0], keys[0]],
    { enqueued: 1, done: 1 },
  ]);
});

it("the saga keeps the seat of a paid booking, and releases that of another", async () => {
  const { world, call, crash } = await hostExample("booking.ts");
  for (const key of ["ada", "bob"]) await call("booking", key, "start", "gv1");
  await crash(5_000);
  await call("booking", "ada", "pay");
  world.clock.sleep(15 * 60_000);
  await crash();
  await expect(call("booking", "bob", "pay")).rejects.toThrow("the booking is failed");
  expect(world.stateOf("flight", "gv1")).toEqual({ taken: new Set(["ada"]) });
});
