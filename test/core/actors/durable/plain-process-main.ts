/**
 * Prints what becomes of turns beside a failed one. It needs a process of its own: the test runner
 * observes promises all the time, which makes V8 report more of them than a plain program gets.
 */
import { AsyncResource } from "node:async_hooks";
import { defineActor } from "../../../../core/actors/definition.ts";
import type { DurableContext } from "../../../../core/actors/durable/api.ts";
import { World } from "./world.ts";

const state = () => ({ account: { cents: 3_000 } });
const immediate = () => new Promise((resolve) => setImmediate(resolve));
const outside = new AsyncResource("outside any turn");

function wallet(ctx: DurableContext<ReturnType<typeof state>>, account: () => { cents: number }) {
  const gate = Promise.withResolvers<void>();
  const debitLater = async () => {
    await gate.promise;
    account().cents -= 100;
  };
  const poll = async () => {
    for (let step = 0; step < 200; step += 1) await immediate();
  };
  return {
    fail: () => Promise.all([debitLater(), poll(), Promise.reject(new Error("no"))]),
    /** Its own continuations run among those of the failed turn, without waiting for them. */
    async credit() {
      gate.resolve();
      await new Promise<void>((resolve) => outside.runInAsyncScope(queueMicrotask, null, resolve));
      for (let step = 0; step < 4; step += 1) await step;
      ctx.state.account.cents += 1;
    },
    /** Writes before the failed turn does, and to the same object. */
    async creditFirst() {
      ctx.state.account.cents += 1;
      gate.resolve();
      await immediate();
    },
    /** Lets the failed turn go on between turns. */
    release: async () => void setImmediate(gate.resolve),
    /** The same, followed by a change of this turn through a reference. */
    async releaseAndLinger() {
      const { account } = ctx.state;
      setImmediate(gate.resolve);
      setImmediate(async () => {
        await 0;
        account.cents += 7;
      });
    },
    /** Writes in a bare callback, while the failed turn only waits. */
    async creditInCallback() {
      const { account } = ctx.state;
      await new Promise((resolve) =>
        setImmediate(() => {
          account.cents += 1;
          setImmediate(() => setImmediate(resolve));
        }),
      );
    },
    open: async () => account().cents,
    read: async () => ctx.state.account.cents,
  };
}

const factories: Record<string, (ctx: Parameters<typeof wallet>[0]) => object> = {
  plain: (ctx) => wallet(ctx, () => ctx.state.account),
  keeping: (ctx) => {
    const { account } = ctx.state;
    return wallet(ctx, () => account);
  },
  caching: (ctx) => {
    let account: { cents: number } | undefined;
    return wallet(ctx, () => (account ??= ctx.state.account));
  },
};

const outcomes: Record<string, unknown[]> = {};
for (const [type, create] of Object.entries(factories)) {
  const world = new World();
  const host = world.host(defineActor(type, create, { state }));
  for (const next of ["credit", "creditFirst", "creditInCallback", "release", "releaseAndLinger"]) {
    const call = (method: string) =>
      world.until(host.call(type, next, method)).catch((error) => `saved: ${error.saved}`);
    await call("open");
    await call("fail");
    const answer = await call(next);
    await immediate();
    outcomes[`${type}, ${next}`] = [answer, await call("read")];
  }
}
process.stdout.write(JSON.stringify(outcomes));
