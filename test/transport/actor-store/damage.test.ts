import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { afterAll, describe, expect, it } from "vitest";
import { ABSENT } from "../../../core/actors/store/contract.ts";
import { newStore, openStore } from "../../../transport/actor-store/open.ts";
import { createFile, explain, openFile } from "../../../transport/actor-store/sqlite-file.ts";
import { SqliteTables } from "../../../transport/actor-store/sqlite-tables.ts";
import { bytes, commitOf } from "../../core/actors/store/contract.ts";

const folder = fs.mkdtempSync(join(tmpdir(), "grapevine-damage-"));
const KEYS = Array.from({ length: 9 }, (_, index) => `customer${index}`);
const ACTORS = KEYS.map((key) => ({ type: "shop/cart", key }));
const ITEMS = ["item-a", "item-b", "item-c", "item-d"];
const SUFFIXES = ["", "-wal", "-commits"];
let count = 0;

afterAll(() => fs.rmSync(folder, { recursive: true }));

function use<Result>(path: string, work: (tables: SqliteTables) => Result): Result {
  const file = openFile(path);
  try {
    return work(new SqliteTables(path, file));
  } finally {
    file.close();
  }
}

/** The contents of a store's files, as `kill -9` leaves them and as a clean stop does. */
function written() {
  const path = join(folder, `${++count}.db`);
  createFile(path, newStore());
  const crashed = use(path, (tables) => {
    for (const key of KEYS) {
      const entries = ITEMS.map((id) => ({ collection: "list", id: bytes(id), value: bytes("v") }));
      const receipts = [{ id: "receipt", fingerprint: bytes("f"), result: bytes("r") }];
      tables.perform("commit", [
        commitOf(key, ABSENT, 1, { state: bytes("s"), entries, receipts }),
      ]);
    }
    return SUFFIXES.map((suffix) => fs.readFileSync(path + suffix));
  });
  return { path, crashed, stopped: fs.readFileSync(path) };
}

function restored(contents: readonly (Buffer | undefined)[]): string {
  const path = join(folder, `${++count}.db`);
  for (const [index, content] of contents.entries()) {
    if (content !== undefined) fs.writeFileSync(path + SUFFIXES[index], content);
  }
  return path;
}

/** Each lookup on its own, so that one that fails cannot hide the wrong answer of another. */
function lookups(tables: SqliteTables) {
  const range = { collection: "list", from: bytes("a"), to: bytes("z"), limit: 9 };
  return ACTORS.flatMap((actor) => [
    () => tables.perform("load", [actor]),
    () => tables.perform("receipts", [{ ...actor, id: "receipt" }]),
    () => tables.perform("entries", [{ ...actor, ...range, reverse: false }]),
    () => tables.perform("entries", [{ ...actor, ...range, reverse: true }]),
  ]).map((lookup) => {
    try {
      return JSON.stringify(lookup());
    } catch (error) {
      return (error as { short: string }).short;
    }
  });
}

function flipped(content: Buffer, at: number, mask: number): Buffer {
  const copy = Buffer.from(content);
  copy[at] = (copy[at] as number) ^ mask;
  return copy;
}

const { path: original, crashed, stopped } = written();
const [main, log, witness] = crashed as [Buffer, Buffer, Buffer];
const RIGHT = use(original, lookups);
const wrongAmong = (answers: string[]) =>
  answers.filter((answer, index) => answer !== RIGHT[index] && answer !== "store_damaged");

describe("a store after a crash", () => {
  it("has all its commits, and is one file again after a clean stop", () => {
    const path = restored(crashed);
    expect(use(path, lookups)).toEqual(RIGHT);
    expect(SUFFIXES.filter((suffix) => fs.existsSync(path + suffix))).toEqual([""]);
  });

  it.each([
    ["gone", undefined, "9 commits"],
    ["cut short", log.subarray(0, -1), "commit:"],
    ["changed in its header", flipped(log, 17, 1), "9 commits"],
    ["changed in its first commit", flipped(log, 100, 1), "9 commits"],
    ["changed in its last commit", flipped(log, log.length - 9, 1), "commit:"],
  ])("is refused, again and again, if its log is %s", (_, changed, lost) => {
    const path = restored([main, changed, witness]);
    expect(() => openFile(path)).toThrow(`has lost its last ${lost}`);
    expect(() => openFile(path)).toThrow(`remove ${path}-commits to accept the loss`);
    if (changed !== undefined)
      expect(fs.readFileSync(`${path}-wal.damaged`).equals(changed)).toBe(true);
    fs.rmSync(`${path}-commits`);
    expect(() => use(path, lookups)).not.toThrow();
  });

  it("works again once its log is back", () => {
    const path = restored([main, undefined, witness]);
    expect(() => openFile(path)).toThrow("has lost");
    fs.writeFileSync(`${path}-wal`, log);
    expect(use(path, lookups)).toEqual(RIGHT);
  });

  it("does not mind a count that is torn, or that belongs to another store", () => {
    for (const other of [flipped(witness, 25, 1), witness.subarray(0, 20)]) {
      expect(use(restored([main, log, other]), lookups)).toEqual(RIGHT);
    }
    const path = restored([undefined, undefined, witness]);
    createFile(path, newStore());
    expect(() => use(path, lookups)).not.toThrow();
  });
});

describe("a changed byte", () => {
  const placesOf = (content: Buffer, wanted: (at: number) => boolean) =>
    [...content.keys()].filter(wanted);

  it("in a key never hides a row or gives it to another key, without a check of the whole file", () => {
    const text = stopped.toString("latin1");
    const keys = [...text.matchAll(/shop\/cartcustomer\d(?:listitem-.|receipt)?/g)];
    const places = keys.flatMap(({ 0: key, index }) => [index, index + 17, index + key.length - 1]);
    fc.assert(
      fc.property(fc.constantFrom(...places), fc.constantFrom(1, 2, 32, 64), (at, mask) => {
        const answers = use(restored([flipped(stopped, at, mask)]), lookups);
        expect(wrongAmong(answers)).toEqual([]);
      }),
      { seed: 1, numRuns: 150 },
    );
  });

  it("in the structure of a page stops the host, or changes nothing", () => {
    const headers = placesOf(stopped, (at) => at >= 4096 && at % 4096 < 24);
    fc.assert(
      fc.property(fc.constantFrom(...headers), fc.constantFrom(1, 8), (at, mask) => {
        const path = restored([flipped(stopped, at, mask)]);
        let answers: string[];
        try {
          answers = use(path, (tables) => {
            tables.verify();
            return lookups(tables);
          });
        } catch (error) {
          expect(explain(path, error).short).toBe("store_damaged");
          return;
        }
        expect(wrongAmong(answers)).toEqual([]);
      }),
      { seed: 1, numRuns: 150 },
    );
  });

  it("is found before a host serves", async () => {
    const at = stopped.indexOf("customer7");
    await using store = await openStore(restored([flipped(stopped, at + 8, 1)]));
    await expect(store.checkServing()).rejects.toMatchObject({ short: "store_damaged" });
  });
});
