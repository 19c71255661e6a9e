/** Durable actors in real processes, on real agents and stores. */
import { once } from "node:events";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { type ActorReferences, connect, createNode, withOptions } from "../../../index.ts";
import { grapevine } from "../../cli/terminal.ts";
import { isMissing } from "../../programs/programs.ts";
import { Fleet } from "../../support/fleet.ts";
import { PostgresServer } from "../postgres-server.ts";
import { Account } from "./account.ts";
import { Hosts, killHosts, PATIENTLY, payDuring, TIMEOUT_MS } from "./hosts.ts";

describe("durable actors on SQLite", () => {
  it("lose and double nothing while the processes that share the file are killed", {
    timeout: TIMEOUT_MS,
  }, async () => {
    await using fleet = new Fleet();
    using hosts = new Hosts();
    const { socket } = await fleet.agent("a");
    const store = join(fleet.directory, "actors.db");
    await Promise.all([hosts.start(socket, store), hosts.start(socket, store)]);
    await using node = await connect({ socket });
    await payDuring(node, (progress) => killHosts(hosts, socket, store, progress));
  });

  it("refuse a host with another store or a copy, on any agent", async () => {
    await using fleet = new Fleet();
    const { socket, bind } = await fleet.agent("a");
    const [store = "", copy = "", other = ""] = ["store", "copy", "other"].map((name) =>
      join(fleet.directory, `${name}.db`),
    );
    await grapevine(["store", "init", "--store", store]);
    copyFileSync(store, copy);
    const actors = [Account];
    await using host = await connect({ socket, actors, store });
    await expect(connect({ socket, actors, store: copy })).rejects.toThrow(
      "one is a copy of the other",
    );
    const embedded = { dev: true, join: [bind], name: "b", actors, logLevel: "error" } as const;
    await expect(createNode({ ...embedded, store: other })).rejects.toMatchObject({
      short: "store_mismatch",
    });
    await using node = await createNode({ ...embedded, name: "c", store });
    await payDuring(node, async () => undefined);
    expect(host.instance).toBe("a-1");
  });

  it("do not create their store outside development mode", async () => {
    await using fleet = new Fleet();
    const options = { actors: [Account], store: join(fleet.directory, "actors.db") };
    const identity = join(fleet.directory, "node.pem");
    await expect(createNode({ ...options, identity })).rejects.toMatchObject({
      short: "store_missing",
    });
    await expect(createNode({ ...options, actors: [], dev: true })).rejects.toThrow(
      "nothing would be saved",
    );
  });
});

it("an unhandled rejection ends a program only if it is not an actor's", async () => {
  await using fleet = new Fleet();
  using hosts = new Hosts();
  const { socket } = await fleet.agent("a");
  const host = await hosts.start(socket, join(fleet.directory, "actors.db"));
  await using node = await connect({ socket });
  const account = node.actor(Account, "k")[withOptions]({ timeoutMs: 60_000 });
  await account.forget();
  await expect
    .poll(() => host.output, PATIENTLY)
    .toMatch(/account\/k did not handle.*forgotten\n.*account\/k did not handle.*unhosted/);
  expect(await account.pay("k", 1)).toBe(1);
  host.child.stdin.write("\n");
  expect(await once(host.child, "exit")).toEqual([1, null]);
});

describe.skipIf(isMissing("postgres"))("durable actors on PostgreSQL", () => {
  it("lose and double nothing through kills, a freeze, a crash and a failover", {
    timeout: 2 * TIMEOUT_MS,
  }, async () => {
    await using primary = await PostgresServer.create();
    await using standby = await PostgresServer.create(primary);
    await primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'");
    await primary.sql("SELECT pg_reload_conf()");
    await using fleet = new Fleet();
    using hosts = new Hosts();
    const a = await fleet.agent("a");
    const b = await fleet.agent("b", { join: a.bind });
    const store = primary.url();
    await Promise.all([hosts.start(a.socket, store), hosts.start(b.socket, store)]);
    await using node = await connect({ socket: a.socket });
    await payDuring(node, async (progress) => {
      await killHosts(hosts, b.socket, store, progress);
      hosts.running[0]?.child.kill("SIGSTOP");
      await progress();
      hosts.running[0]?.child.kill("SIGCONT");
      await primary.crash();
      await primary.start();
      await progress();
      await primary.crash();
      await standby.promote();
      // The new primary takes the address of the old one.
      await standby.crash();
      standby.port = primary.port;
      await standby.start();
      await progress();
    });
  });

  it("move there from SQLite, and back through a backup", { timeout: TIMEOUT_MS }, async () => {
    await using server = await PostgresServer.create();
    await using fleet = new Fleet();
    const [file, backup] = [join(fleet.directory, "actors.db"), join(fleet.directory, "backup.db")];
    const hosting = (store: string) =>
      createNode({ dev: true, actors: [Account], store, logLevel: "error" });
    const pay = (node: ActorReferences, number: number) =>
      node
        .actor(Account, "a")
        [withOptions]({ idempotencyKey: `${number}`, timeoutMs: 60_000 })
        .pay("b", number);
    {
      await using old = await hosting(file);
      await pay(old, 1);
      expect(await grapevine(["store", "move", file, server.url()])).toMatchObject({
        code: 0,
      });
      await expect(pay(old, 2)).rejects.toMatchObject({ short: "store_sealed", saved: "no" });
    }
    await expect(hosting(file)).rejects.toMatchObject({ short: "store_sealed" });
    {
      await using moved = await hosting(server.url());
      expect([await pay(moved, 1), await pay(moved, 2)]).toEqual([1, 2]);
      expect(await grapevine(["store", "backup", backup, "--store", server.url()])).toMatchObject({
        code: 0,
      });
    }
    await using restored = await hosting(backup);
    await expect
      .poll(() => restored.actor(Account, "b").read(), PATIENTLY)
      .toEqual({ paid: [], received: [1, 2] });
  });
});
