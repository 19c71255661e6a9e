/** A program written against the first release. Takes the URL of the package and the path of a socket. */
import { setTimeout as sleep } from "node:timers/promises";
import type * as Grapevine from "../../../index.ts";

const [url = "", socket = ""] = process.argv.slice(2);
const grapevine = (await import(url)) as typeof Grapevine;
const tell: typeof Grapevine.tell = grapevine.tell;
const withOptions: typeof Grapevine.withOptions = grapevine.withOptions;

const Counter = grapevine.defineActor(
  "counter",
  (context) => {
    let total = 0;
    return {
      add: async (by: number) => (total += by),
      echo: async (value: unknown) => [context.self, value],
      sleep: async (ms: number) => await sleep(ms, "woke"),
      fail: async () => Promise.reject(Object.assign(new RangeError("too far"), { code: "FAR" })),
    };
  },
  { mailbox: 10, idleMs: 60_000 },
);
const Caller = grapevine.defineActor("caller", (context) => {
  let nested = Promise.resolve("not called");
  return {
    async refuse() {
      throw new Error("refused");
    },
    async begin() {
      const patient = context.actor(Counter, "nested")[withOptions]({ timeoutMs: 20_000 });
      nested = patient.sleep(1_200).catch(() => "failed");
      await nested;
    },
    outcome: async () => await nested,
  };
});

function failure(call: Promise<unknown>): Promise<unknown> {
  return call.catch((error: Error & { code?: string }) => ({
    name: error.name,
    code: error.code,
    isRemote: error instanceof grapevine.RemoteError,
    isOwn: error instanceof grapevine.GrapevineError,
  }));
}

async function use(mesh: Grapevine.ActorReferences) {
  const counter = mesh.actor(Counter, "one");
  await counter.add(1);
  counter[tell].add(2);
  const value = { list: [1, "two", null], at: new Date(0), bytes: Uint8Array.of(7) };
  const caller = mesh.actor(Caller, "one");
  // Only a failed call is sure to be recorded, and so to give this type a series in the metrics.
  await failure(caller.refuse());
  await failure(caller[withOptions]({ timeoutMs: 800 }).begin());
  return {
    total: await counter.add(3),
    echo: await counter.echo(value),
    thrown: await failure(counter.fail()),
    late: await failure(counter[withOptions]({ timeoutMs: 20 }).sleep(200)),
    aborted: await failure(counter[withOptions]({ signal: AbortSignal.abort() }).add(0)),
    nested: await caller.outcome(),
  };
}

const actors = [Counter, Caller];
// Loading an agent blocks this thread, and so it comes before the connection.
await using node = await grapevine.createNode({
  actors,
  dev: true,
  name: "own",
  logLevel: "error",
});
await using connection = await grapevine.connect({ socket, actors, instance: "host" });
const [connected, embedded] = await Promise.all([use(connection), use(node)]);
const names = [connection.instance, node.name, node.view().members.size];
process.stdout.write(JSON.stringify({ connected, embedded, names }));
