import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, afterEach, describe, expect, it } from "vitest";
import { ABSENT, type ActorStore } from "../../../core/actors/store/contract.ts";
import type { GrapevineError } from "../../../core/errors.ts";
import { newStore, openStore } from "../../../transport/actor-store/open.ts";
import {
  createFile,
  openFile,
  type StoreFile,
} from "../../../transport/actor-store/sqlite-file.ts";
import { SqliteTables } from "../../../transport/actor-store/sqlite-tables.ts";
import { bytes, commitOf, testStoreContract } from "../../core/actors/store/contract.ts";

const folder = fs.mkdtempSync(join(tmpdir(), "grapevine-store-"));
const files: StoreFile[] = [];
const ADA = { type: "shop/cart", key: "ada" };
let count = 0;

afterEach(() => {
  for (const file of files.splice(0)) if (file.database.isOpen) file.close();
});
afterAll(() => fs.rmSync(folder, { recursive: true }));

/** Without the thread, which takes longer to start than a test takes. */
function open(path = join(folder, `${++count}.db`)) {
  createFile(path, newStore());
  const file = openFile(path);
  files.push(file);
  return { path, file, tables: new SqliteTables(path, file) };
}

function saved(state: string) {
  const { path, file, tables } = open();
  tables.perform("commit", [
    commitOf("ada", ABSENT, 1, { state: bytes(state) }),
    commitOf("bob", ABSENT, 2),
  ]);
  file.close();
  return path;
}

const failing = (short: string, text: string) =>
  expect.objectContaining({ short, saved: "no", message: expect.stringContaining(text) });

describe("the store in SQLite", () => {
  testStoreContract(async (): Promise<ActorStore> => {
    const { tables } = open();
    return {
      identity: "",
      request(name, input, done) {
        queueMicrotask(() => {
          try {
            done(tables.perform(name, input));
          } catch (error) {
            done(error as GrapevineError);
          }
        });
      },
    };
  });

  it("works from its thread, and does not create a file that is missing", async () => {
    await using store = await openStore(saved("kept"));
    expect(await store.run("load", [ADA])).toEqual([
      { token: 1, version: 1, state: bytes("kept") },
    ]);
    const gone = join(folder, "gone.db");
    await expect(openStore(gone)).rejects.toEqual(failing("store_missing", "grapevine store init"));
    expect(fs.existsSync(gone)).toBe(false);
    await expect(openStore("mysql://db/shop")).rejects.toMatchObject({ short: "invalid_argument" });
  });

  it("waits for the disk, also on macOS", () => {
    const { database } = open().file;
    const settings = ["synchronous", "fullfsync"].map(
      (name) => database.prepare(`PRAGMA ${name}`).get()?.[name],
    );
    expect(settings).toEqual([2, 1]);
  });

  it("has the same place under any name, and another one as a copy", () => {
    const path = saved("state");
    fs.symlinkSync(path, `${path}.link`);
    fs.copyFileSync(path, `${path}.copy`);
    const [own, link, copy] = ["", ".link", ".copy"].map((suffix) => open(path + suffix).file);
    expect([link?.place, copy?.id]).toEqual([own?.place, own?.id]);
    expect(copy?.place).not.toBe(own?.place);
  });

  it("acknowledges nothing once its file has been removed or replaced", () => {
    const { path, tables } = open();
    fs.renameSync(saved("other"), path);
    expect(() => tables.perform("commit", [commitOf("eve", ABSENT, 1)])).toThrow(
      failing("store_missing", "replaced"),
    );
    fs.rmSync(path);
    expect(() => open(path)).toThrow(failing("store_damaged", "-wal is still there"));
  });

  it("refuses a file that has lost its log, until the log's index is removed, too", () => {
    const path = saved("state");
    fs.writeFileSync(`${path}-shm`, "");
    expect(() => open(path)).toThrow(failing("store_damaged", "-wal, which holds the latest"));
    fs.rmSync(`${path}-shm`);
    expect(open(path).tables.perform("load", [ADA])).toMatchObject([{ token: 1 }]);
  });

  it("refuses a file that is empty, cut short, foreign or from a later version", () => {
    const changed = (change: (path: string) => void) => () => {
      const path = saved("state");
      change(path);
      open(path).tables.perform("load", [ADA]);
    };
    const sql = (text: string) => (path: string) => {
      using database = new DatabaseSync(path);
      database.exec(text);
    };
    expect(changed((path) => fs.truncateSync(path, 0))).toThrow(failing("store_damaged", "empty"));
    expect(changed((path) => fs.truncateSync(path, 9_000))).toThrow(
      failing("store_damaged", "malformed"),
    );
    expect(changed((path) => fs.writeFileSync(path, "text"))).toThrow(
      failing("store_damaged", "not a database"),
    );
    expect(changed(sql("DROP TABLE store"))).toThrow(failing("store_missing", "something else"));
    expect(changed(sql("UPDATE store SET format = 2"))).toThrow(
      failing("store_unsupported", "format 2"),
    );
  });

  it("notices a changed byte in a state, and goes on serving other actors", () => {
    const path = saved("balance 100");
    const content = fs.readFileSync(path);
    content.write("balance 9", content.indexOf("balance 1"));
    fs.writeFileSync(path, content);
    const { tables } = open(path);
    expect(() => tables.perform("load", [ADA])).toThrow(failing("store_damaged", "shop/cart/ada"));
    expect(tables.perform("load", [{ ...ADA, key: "bob" }])).toMatchObject([{ token: 2 }]);
  });

  it("saves nothing while it is full, and works again afterwards", () => {
    const { file, tables } = open();
    const large = [
      commitOf("bob", ABSENT, 1),
      commitOf("ada", ABSENT, 1, { state: new Uint8Array(200_000) }),
    ];
    file.database.exec("PRAGMA max_page_count = 20");
    expect(() => tables.perform("commit", large)).toThrow(failing("store_full", "free some space"));
    file.database.exec("PRAGMA max_page_count = 1000");
    expect(tables.perform("commit", large)).toEqual([true, true]);
  });
});
