/** `grapevine store`, on SQLite files. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { ABSENT } from "../../../core/actors/store/contract.ts";
import { encodeValue } from "../../../core/actors/values.ts";
import { moveStore } from "../../../transport/actor-store/copy.ts";
import { openStore } from "../../../transport/actor-store/open.ts";
import { grapevine } from "../../cli/terminal.ts";
import { bytes, commitOf, messageTo } from "../../core/actors/store/contract.ts";

let folder: string;
const store = (...args: string[]) => grapevine(["store", ...args], { folder, columns: 200 });
const json = async (...args: string[]) => JSON.parse((await store(...args, "--json")).out);
const SHOP = ["--namespace", "shop"];
const value = (content: unknown) => new Uint8Array(encodeValue(content));

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "grapevine-store-"));
  expect((await store("list")).err).toContain("grapevine store init");
  expect((await store("init")).out).toMatch(/^created the store [0-9a-f]{16} at /);
  await using opened = await openStore(join(folder, "actors.db"));
  const entries = [{ collection: "items", id: bytes("tea"), value: value(2n) }];
  const sent = [messageTo("ada", "add", { args: value([1]) })];
  const others = Array.from({ length: 40 }, (_, at) =>
    commitOf(`k${at}`, ABSENT, 1, { state: value(at) }),
  );
  await opened.run("commit", [commitOf("bob", ABSENT, 1, { state: value(0), sent }), ...others]);
  const postponed = [{ id: 1, afterMs: null, error: "Error: no\u001b[31m" }];
  await opened.run("commit", [
    commitOf("ada", ABSENT, 1, { state: value({ tags: new Set(["a"]) }), entries, postponed }),
  ]);
}, 60_000);
afterEach(() => rmSync(folder, { recursive: true }), 60_000);

it("lists, shows and erases actors", async () => {
  expect(await json("init")).toMatchObject({ created: false });
  expect(await json("list")).toHaveLength(42);
  expect(await store("list", "cart", ...SHOP, "--after", "ada", "--limit", "1")).toMatchObject({
    out: expect.stringMatching(/^TYPE +KEY +VERSION +BYTES\nshop\/cart +bob +1 +1\n$/),
    err: expect.stringContaining("raise --limit"),
  });
  expect(await json("get", "cart/ada", ...SHOP)).toMatchObject({
    state: { tags: ["a"] },
    entries: [{ collection: "items", key: "tea", value: "2" }],
    messages: [{ method: "add", args: [1], parked: true }],
  });
  expect([
    await json("erase", "cart/ada", ...SHOP),
    await json("erase", "cart/ada", ...SHOP),
  ]).toMatchObject([{ found: true }, { found: false }]);
  expect(await json("get", "cart/ada", ...SHOP)).toMatchObject({ error: { code: "not_found" } });
  expect([(await store("get", "cart")).code, (await json("list")).length]).toEqual([2, 41]);
});

it("shows parked messages, and retries them", async () => {
  expect((await store("messages", "--parked")).out).toMatch(
    /1 +shop\/cart\/ada +add +parked +1 +Error: no\n/,
  );
  expect([(await store("retry")).code, (await store("retry", "7")).code]).toEqual([2, 1]);
  expect([await json("retry", "--parked"), await json("messages", "--parked")]).toEqual([
    { retried: 1 },
    [],
  ]);
});

it("finishes an interrupted move, and never lets two stores serve", async () => {
  const { digest } = await json("backup", "backup.db");
  expect(await json("backup", "backup.db")).toMatchObject({ error: { code: "conflict" } });
  for (const existing of ["backup.db", "actors.db"]) {
    expect(await json("move", "actors.db", existing)).toMatchObject({
      error: { code: "conflict" },
    });
  }
  const interrupt = () => {
    throw new Error("interrupted");
  };
  await expect(
    moveStore(join(folder, "actors.db"), join(folder, "new.db"), interrupt),
  ).rejects.toThrow("interrupted");
  expect((await store("init", "--store", "new.db")).err).toContain("unfinished move");
  expect(await json("move", "actors.db", "third.db")).toMatchObject({
    error: { code: "store_sealed" },
  });
  expect(await json("move", "actors.db", "new.db")).toMatchObject({
    moved: true,
    rows: { actors: 42 },
    digest,
  });
  expect(await json("move", "actors.db", "new.db")).toMatchObject({ moved: false });
  expect((await store("init")).err).toContain("has been sealed");
  expect([
    (await store("unseal")).code,
    (await store("init")).code,
    (await store("unseal")).code,
  ]).toEqual([0, 0, 1]);
  expect(readdirSync(folder).sort()).toEqual(["actors.db", "backup.db", "new.db"]);
});
