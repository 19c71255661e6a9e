/** The store in a real PostgreSQL. */
import pg from "pg";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { ABSENT } from "../../core/actors/store/contract.ts";
import { newStore, type OpenStore, openStore } from "../../transport/actor-store/open.ts";
import { commitOf, testStoreContract } from "../core/actors/store/contract.ts";
import { isMissing } from "../programs/programs.ts";
import { PostgresServer } from "./postgres-server.ts";

const ADA = { type: "shop/cart", key: "ada" };

describe.skipIf(isMissing("postgres"))("the store in PostgreSQL", () => {
  let server: PostgresServer;
  const stores: OpenStore[] = [];
  const open = async (url?: string) => {
    const store = await openStore(url ?? (await server.database()), newStore());
    stores.push(store);
    return store;
  };
  beforeAll(async () => {
    server = await PostgresServer.create();
  }, 120_000);
  afterEach(() => Promise.all(stores.splice(0).map((store) => store.close())), 120_000);
  afterAll(() => server[Symbol.asyncDispose](), 120_000);

  testStoreContract(open);

  it("is missing until it is created, once, and never shows its password", async () => {
    const url = (await server.database()).replace("postgres@", "postgres:secret@");
    for (const location of [url, `${url}x`]) {
      const error = await openStore(location).catch((thrown: Error) => thrown);
      expect(error).toMatchObject({ short: "store_missing" });
      expect(`${error}`).not.toContain("secret");
    }
    const [one, other] = await Promise.all([open(url), open(url)]);
    expect(one.identity).toBe(other.identity);
  });

  it("uses a pool of the program, and leaves it open", async () => {
    const pool = new pg.Pool({ connectionString: await server.database() });
    const store = await openStore(pool, newStore());
    expect(await store.run("commit", [commitOf("ada", ABSENT, 1)])).toEqual([true]);
    await store.close();
    expect((await pool.query("SELECT token FROM grapevine.actors")).rows).toEqual([{ token: "1" }]);
    await pool.end();
  });

  it("tells a copy from its original, and notices when it is replaced", async () => {
    const url = await server.database();
    const first = await open(url);
    await first.close();
    await server.sql(`CREATE DATABASE copied TEMPLATE ${url.split("/").at(-1)}`);
    const copy = await open(server.url("copied"));
    expect([copy.id === first.id, copy.identity === first.identity]).toEqual([true, false]);
    await server.sql("DROP SCHEMA grapevine CASCADE", server.url("copied"));
    await expect(copy.run("load", [ADA])).rejects.toMatchObject({ short: "store_missing" });
    await open(server.url("copied"));
    await expect(copy.run("load", [ADA])).rejects.toMatchObject({ short: "store_mismatch" });
  });

  it("commits synchronously even if the session would not", async () => {
    const url = await server.database();
    const { id } = await open(url);
    const client = new pg.Client({ connectionString: url, options: "-c synchronous_commit=off" });
    await client.connect();
    await client.query(`BEGIN; SELECT grapevine.sweep('${id}', 1)`);
    expect((await client.query("SHOW synchronous_commit")).rows).toEqual([
      { synchronous_commit: "on" },
    ]);
    await client.end();
  });

  it("refuses a standby and a server without fsync, and warns of asynchronous standbys", async () => {
    const url = await server.database();
    const store = await open(url);
    expect(await store.checkServing()).toEqual([]);
    await using standby = await PostgresServer.create(server);
    await using stale = await openStore(url.replace(`${server.port}`, `${standby.port}`));
    expect(stale.identity).toBe(store.identity);
    await expect(stale.run("tokens", [ADA])).rejects.toThrow("it is a standby");
    await expect
      .poll(async () => `${await store.checkServing()}`, { timeout: 60_000 })
      .toContain("only asynchronous standbys");
    await standby.promote();
    await standby.sql("ALTER SYSTEM SET fsync = off");
    await standby.sql("SELECT pg_reload_conf()");
    await expect
      .poll(() => stale.checkServing().catch(String), { timeout: 60_000 })
      .toContain("fsync is off");
  });
});
