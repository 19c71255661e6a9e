/**
 * A synchronous standby is down, so it lacks every commit since, and PostgreSQL is made to show such a
 * commit anyway. Nothing may reveal that commit before the standby is back.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type ActorReferences, createNode, defineActor, withOptions } from "../../../index.ts";
import { grapevine } from "../../cli/terminal.ts";
import { isMissing } from "../../programs/programs.ts";
import { Fleet } from "../../support/fleet.ts";
import { freePort } from "../../support/ports.ts";
import { startPgBouncer } from "../pgbouncer.ts";
import { PostgresServer } from "../postgres-server.ts";
import { ServerAddress } from "../server-address.ts";
import { PATIENTLY } from "./hosts.ts";

const BRIEFLY = { timeoutMs: 700 };
const PATIENT = { timeoutMs: 60_000 };
const UNSAFE = 101;

/** The totals that have left an actor, in a message or on a topic. */
let seen: number[] = [];

const Witness = defineActor(
  "witness",
  () => ({ note: async (total: number) => void seen.push(total) }),
  { state: () => ({}) },
);

const Counter = defineActor(
  "counter",
  (ctx) => {
    const [totals, entries] = [ctx.topic<number>("totals"), ctx.collection<number>("entries")];
    return {
      async add(by: number) {
        entries.delete(`${ctx.state.total}`);
        ctx.state.total += by;
        entries.set(`${ctx.state.total}`, ctx.state.total);
        ctx.send(Witness, ctx.self.key).note(ctx.state.total);
        totals.publish(ctx.state.total);
        return ctx.state.total;
      },
      read: async () => ctx.state.total,
      peek: async () => ctx.state.total,
      peekEntries: async () => (await entries.list())[0]?.[1],
      peekDeleted: async () => (await entries.get("1")) ?? UNSAFE,
      watch: async () => totals.subscribe([ctx.state.total]),
      async refuse() {
        throw Object.assign(new Error("refused"), { code: ctx.state.total });
      },
    };
  },
  { state: () => ({ total: 0 }), staleReads: ["peek", "peekEntries", "peekDeleted"] },
);

/** Each is a mesh of its own, so that all of them run the same key. */
function host(store: string | pg.Pool) {
  const quiet = { logLevel: "error", onProblem: () => undefined, drainTimeoutMs: 100 } as const;
  return createNode({ dev: true, actors: [Counter, Witness], store, ...quiet });
}

function counterOf(node: ActorReferences, options: object = PATIENT) {
  return node.actor(Counter, "k")[withOptions](options);
}

/** Every way to learn the total. One that fails yields its error's code. */
function learn(node: ActorReferences, options: object) {
  const counter = counterOf(node, options);
  const ways = [
    counterOf(node, { ...options, idempotencyKey: "second" }).add(UNSAFE - 1),
    counter.read(),
    counter.peek(),
    counter.refuse(),
    counter.watch().then(async (totals) => {
      for await (const total of totals) return total;
      return undefined;
    }),
  ];
  return Promise.all(ways.map((way) => way.catch(({ code }) => code)));
}

describe.skipIf(isMissing("postgres", "pgbouncer"))("a commit that the standby lacks", () => {
  let primary: PostgresServer;
  let standby: PostgresServer;
  beforeAll(async () => {
    primary = await PostgresServer.create();
    standby = await PostgresServer.create(primary);
    await primary.requireStandby();
  }, 120_000);
  afterAll(() => Promise.all([primary, standby].map((each) => each[Symbol.asyncDispose]())));

  const waits = () => primary.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
  const cancel = () => primary.interruptWaits("pg_cancel_backend");

  /** Stops the standby until the result is disposed of. */
  async function withoutStandby(): Promise<AsyncDisposable> {
    await standby.crash();
    return { [Symbol.asyncDispose]: () => standby.start() };
  }

  /** Repeats the fault until the work is done. */
  async function during<Result>(fault: () => Promise<unknown>, work: Promise<Result>) {
    const isDone = work.then(() => true);
    while (!(await Promise.race([isDone, sleep(20, false)]))) await fault();
    return work;
  }

  /** Leaves the total UNSAFE visible on the primary. */
  async function commitUnsafely(node: ActorReferences, url: string, fault: () => Promise<unknown>) {
    const adding = counterOf(node, { timeoutMs: 1_500, idempotencyKey: "second" })
      .add(UNSAFE - 1)
      .catch((error: unknown) => error);
    const isVisible = async () => {
      if ((await waits()).length > 0) await fault();
      return (await primary.sql("SELECT 1 FROM grapevine.receipts", url)).length > 0;
    };
    await expect.poll(isVisible, PATIENTLY).toBe(true);
    expect(await adding).toMatchObject({ saved: "unknown" });
  }

  const restart = async () => {
    await primary.crash();
    await primary.start();
  };
  const terminate = () => primary.interruptWaits("pg_terminate_backend");

  it.for([
    ["its process is terminated", "directly", terminate],
    ["the primary restarts", "as a role that may not emit messages", restart],
    ["its connection is lost first", "through a load balancer", cancel],
    ["its wait is canceled", "through PgBouncer", cancel],
    ["its wait is canceled", "through a pool with timeouts and without warnings", cancel],
  ] as const)("is in no answer of any host if %s (%s)", async ([, way, fault]) => {
    seen = [];
    await using resources = new AsyncDisposableStack();
    const url = await primary.database();
    let store: string | pg.Pool = url;
    let address: ServerAddress | undefined;
    if (way === "through a load balancer") {
      address = resources.use(await ServerAddress.of(primary));
      store = address.url(url.split("/").at(-1));
    } else if (way === "through PgBouncer") {
      const port = await freePort();
      startPgBouncer(resources.use(new Fleet()).directory, port, primary);
      const pooled = url.replace(`${primary.port}`, `${port}`);
      await expect.poll(() => primary.sql("SELECT 1", pooled), PATIENTLY).toHaveLength(1);
      store = pooled;
    } else if (way === "as a role that may not emit messages") {
      const database = url.split("/").at(-1);
      await primary.sql(`CREATE ROLE plain LOGIN; ALTER DATABASE ${database} OWNER TO plain`);
      const functions = "SELECT oid::regprocedure FROM pg_proc WHERE proname ~ 'emit_message'";
      for (const { oid } of await primary.sql(functions)) {
        await primary.sql(`REVOKE ALL ON FUNCTION ${oid} FROM public`, url);
      }
      store = url.replace("postgres@", "plain@");
    } else if (way !== "directly") {
      const settings = ["client_min_messages=error", "synchronous_commit=local"];
      const timeouts = ["statement_timeout=5s", "lock_timeout=100ms"];
      const options = [...settings, ...timeouts].map((each) => `-c ${each}`).join(" ");
      const pool = new pg.Pool({ connectionString: url, options }).on("error", () => undefined);
      store = resources.adopt(pool, () => pool.end());
    }
    const hosts = await Promise.all([host(store), host(store), host(store)]);
    resources.defer(async () => void (await Promise.all(hosts.map((each) => each.close()))));
    const [writer, active, fresh] = hosts;
    expect(await counterOf(writer).add(1)).toBe(1);
    const messages = () => primary.sql("SELECT 1 FROM grapevine.messages", url);
    await expect.poll(messages, PATIENTLY).toEqual([]);
    expect(await counterOf(active).peekDeleted()).toBe(1);
    const totals = await counterOf(writer).watch();
    void (async () => {
      for await (const total of totals) seen.push(total);
    })().catch(() => undefined);
    {
      await using _ = await withoutStandby();
      await commitUnsafely(writer, url, () => {
        address?.pointAt(primary);
        return fault();
      });
      const stale = counterOf(active, BRIEFLY);
      const ask = async () => {
        // This activation has the earlier state, and goes to the store only for entries.
        const entries = [stale.peekEntries(), stale.peekDeleted()];
        const answers = await Promise.all(entries.map((way) => way.catch(({ code }) => code)));
        return [answers, await Promise.all(hosts.map((each) => learn(each, BRIEFLY)))].flat(2);
      };
      expect(await during(cancel, ask())).not.toContain(UNSAFE);
      expect(seen).not.toContain(UNSAFE);
    }
    expect(await learn(fresh, PATIENT)).toEqual(Array(5).fill(UNSAFE));
    await expect.poll(() => seen, PATIENTLY).toContain(UNSAFE);
  });

  it("is not read by a host that began before the standby was required", async () => {
    const url = await primary.database();
    await primary.sql("ALTER SYSTEM RESET synchronous_standby_names");
    await primary.sql("SELECT pg_reload_conf()");
    const setting = () => primary.sql("SHOW synchronous_standby_names");
    await expect.poll(setting, PATIENTLY).toEqual([{ synchronous_standby_names: "" }]);
    await using early = await host(url);
    await primary.requireStandby();
    await using writer = await host(url);
    await counterOf(writer).add(1);
    {
      await using _ = await withoutStandby();
      await commitUnsafely(writer, url, cancel);
      expect(await during(cancel, learn(early, BRIEFLY))).not.toContain(UNSAFE);
    }
    expect(await counterOf(early, { ...PATIENT, idempotencyKey: "third" }).read()).toBe(UNSAFE);
  });

  it("is shown by no command, and a change that it lacks is no success", async () => {
    await using fleet = new Fleet();
    const url = await primary.database();
    await using writer = await host(url);
    await counterOf(writer).add(1);
    const commands = [
      ["init"],
      ["list"],
      ["get", "counter/k"],
      ["messages"],
      ["retry", "--parked"],
      ["backup", join(fleet.directory, "backup.db")],
      ["erase", "counter/other"],
    ];
    const run = async () => {
      const all = commands.map((words) => grapevine(["store", ...words, "--store", url]));
      return (await Promise.all(all)).map(({ code }) => code);
    };
    {
      await using _ = await withoutStandby();
      await commitUnsafely(writer, url, cancel);
      expect(await during(cancel, run())).toEqual(commands.map(() => 1));
    }
    await counterOf(writer).read();
    expect(await run()).toEqual(commands.map(() => 0));
    const onStandby = url.replace(`${primary.port}`, `${standby.port}`);
    await expect
      .poll(() => grapevine(["store", "get", "counter/k", "--store", onStandby]), PATIENTLY)
      .toMatchObject({ out: expect.stringContaining(`"total": ${UNSAFE}`) });
  });
});
