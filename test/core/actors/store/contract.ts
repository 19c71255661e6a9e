/** The tests that every store must pass. */
import { expect, it } from "vitest";
import {
  ABSENT,
  type ActorStore,
  type Commit,
  INBOX_PAGE,
  type Input,
  type MessageRow,
  NO_EFFECTS,
  type Operation,
  type OutgoingMessage,
  type Output,
  type Row,
} from "../../../../core/actors/store/contract.ts";
import { GrapevineError } from "../../../../core/errors.ts";

export const bytes = (text: string) => new TextEncoder().encode(text);
const text = (value: Uint8Array | null | undefined) => value && new TextDecoder().decode(value);
const cart = (key: string) => ({ type: "shop/cart", key });
const [ADA, BOB] = [cart("ada"), cart("bob")];
const HOUR_MS = 3_600_000;

export function commitOf(
  key: string,
  previous: number,
  token: number,
  more: Partial<Commit> = {},
): Commit {
  return {
    ...cart(key),
    previous,
    token,
    version: 1,
    state: bytes(`${token}`),
    ...NO_EFFECTS,
    ...more,
  };
}

export function messageTo(
  key: string,
  method: string,
  more: Partial<OutgoingMessage> = {},
): OutgoingMessage {
  return {
    ...cart(key),
    name: null,
    method,
    args: bytes("args"),
    atMs: null,
    afterMs: null,
    everyMs: null,
    ...more,
  };
}

const entry = (id: string, value: string | null, collection = "items") => ({
  collection,
  id: bytes(id),
  value: value === null ? null : bytes(value),
});
const receipt = (id: string) => ({ id, fingerprint: bytes("print"), result: bytes("") });

/** A store with promises, and shortcuts for what the tests read. */
class Subject {
  readonly #store: ActorStore;

  constructor(store: ActorStore) {
    this.#store = store;
  }

  run<Name extends Operation>(name: Name, input: Input<Name>): Promise<Output<Name>> {
    return new Promise((resolve, reject) =>
      this.#store.request(name, input, (result) =>
        result instanceof GrapevineError ? reject(result) : resolve(result),
      ),
    );
  }

  commit(...commits: Commit[]): Promise<boolean[]> {
    return this.run("commit", commits);
  }

  async inbox(key: string): Promise<readonly MessageRow[]> {
    return (await this.run("inboxes", [cart(key)]))[0]?.messages ?? [];
  }

  async methods(key: string): Promise<string[]> {
    return (await this.inbox(key)).map(({ method }) => method);
  }

  async entries(from = "", to = "~", limit = 10, reverse = false): Promise<string[]> {
    const range = { ...ADA, collection: "items", from: bytes(from), to: bytes(to), limit, reverse };
    const [found = []] = await this.run("entries", [range]);
    return found.map(({ id, value }) => `${text(id)}=${text(value)}`);
  }

  all(table: Input<"page">["table"]): Promise<Row[]> {
    return this.run("page", { table, limit: 1_000 });
  }
}

type Open = () => Promise<Subject>;

/** `create` returns a new, empty store. */
export function testStoreContract(create: () => Promise<ActorStore>): void {
  const open = async () => new Subject(await create());
  testCommits(open);
  testText(open);
  testEntries(open);
  testMessages(open);
  testReminders(open);
  testTries(open);
  testErasure(open);
  testMoving(open);
}

function testCommits(open: Open): void {
  it("accepts a commit only from the token that it holds", async () => {
    const store = await open();
    expect(await store.run("load", [ADA])).toEqual([{ token: ABSENT, version: 0, state: null }]);
    expect(await store.commit(commitOf("ada", ABSENT, 1), commitOf("bob", 7, 8))).toEqual([
      true,
      false,
    ]);
    expect(await store.commit(commitOf("ada", ABSENT, 2))).toEqual([false]);
    const large = Number.MAX_SAFE_INTEGER;
    expect(await store.commit(commitOf("ada", 1, large, { version: 3 }))).toEqual([true]);
    expect(await store.commit(commitOf("ada", 1, 4))).toEqual([false]);
    expect(await store.commit(commitOf("ada", large, large, { version: 3 }))).toEqual([true]);
    expect(await store.run("tokens", [BOB, ADA, ADA])).toEqual([ABSENT, large, large]);
    const [row] = await store.run("load", [ADA]);
    expect([row?.version, text(row?.state)]).toEqual([3, `${large}`]);
  });

  it("lets exactly one of many competing commits win", async () => {
    const store = await open();
    const racing = Array.from({ length: 12 }, (_, at) => {
      const both = [commitOf("ada", ABSENT, at + 1), commitOf("bob", ABSENT, at + 1)];
      return store.commit(...(at % 2 === 0 ? both : both.reverse()));
    });
    expect((await Promise.all(racing)).flat().filter(Boolean)).toHaveLength(2);
  });

  it("stores all effects of an accepted commit, and none of a refused one", async () => {
    const store = await open();
    const effects = {
      entries: [entry("a", "1")],
      sent: [messageTo("eve", "hi")],
      receipts: [receipt("r")],
    };
    await store.commit(commitOf("bob", 5, 6, effects), commitOf("ada", ABSENT, 1, effects));
    expect([await store.entries(), await store.methods("eve")]).toEqual([["a=1"], ["hi"]]);
    const found = await store.run("receipts", [
      { ...BOB, id: "r" },
      { ...ADA, id: "r" },
    ]);
    expect(
      found.map((each) => each && [each.id, text(each.fingerprint), text(each.result)]),
    ).toEqual([null, ["r", "print", ""]]);
    const consumed = (await store.inbox("eve")).map(({ id }) => id);
    await store.commit(
      commitOf("eve", 3, 4, { consumed }),
      commitOf("ada", 9, 2, { clears: true }),
    );
    expect([await store.entries(), await store.methods("eve")]).toEqual([["a=1"], ["hi"]]);
  });
}

function testText(open: Open): void {
  it("keeps any text apart, and treats it as text", async () => {
    const store = await open();
    const keys = [
      "",
      "a",
      "A",
      "a\0",
      "a\0b",
      "a ",
      "é😀",
      "'; DROP TABLE actors; --",
      "k".repeat(1_024),
    ];
    const effects = (key: string) => ({
      entries: [entry(key, "v", key.slice(0, 255))],
      sent: [messageTo(key, `m${key.slice(0, 99)}`, { name: key.slice(0, 255), atMs: 0 })],
      receipts: [receipt(key.slice(0, 255))],
    });
    await store.commit(...keys.map((key, at) => commitOf(key, ABSENT, at + 1, effects(key))));
    expect(await store.run("tokens", keys.map(cart))).toEqual(keys.map((_, at) => at + 1));
    for (const key of keys) expect(await store.methods(key)).toEqual([`m${key.slice(0, 99)}`]);
    expect((await store.all("entries")).map(({ key }) => key).sort()).toEqual(keys.toSorted());
  });
}

function testEntries(open: Open): void {
  it("reads ranges of entries in the order of their bytes", async () => {
    const store = await open();
    const entries = [
      entry("b", "2"),
      entry("", "0"),
      entry("a", "1"),
      entry("B", "3"),
      entry("a", "x", "other"),
    ];
    await store.commit(commitOf("ada", ABSENT, 1, { entries }));
    expect(await store.entries()).toEqual(["=0", "B=3", "a=1", "b=2"]);
    expect(await store.entries("a", "b")).toEqual(["a=1"]);
    expect(await store.entries("", "~", 2, true)).toEqual(["b=2", "a=1"]);
    await store.commit(commitOf("ada", 1, 2, { entries: [entry("a", null), entry("b", "4")] }));
    expect(await store.entries("a")).toEqual(["b=4"]);
    await store.commit(commitOf("ada", 2, 3, { clears: true, entries: [entry("b", "5")] }));
    expect([await store.entries(), (await store.all("entries")).length]).toEqual([["b=5"], 1]);
  });
}

function testMessages(open: Open): void {
  it("hands out messages in the order of their sending, until they are consumed", async () => {
    const store = await open();
    const names = Array.from({ length: INBOX_PAGE + 2 }, (_, at) => `m${at}`);
    const sent = [
      ...names.map((name) => messageTo("bob", name)),
      messageTo("bob", "due", { name: "r", atMs: 5 }),
    ];
    await store.commit(commitOf("ada", ABSENT, 1, { sent }));
    expect(await store.methods("bob")).toEqual([...names.slice(0, INBOX_PAGE), "due"]);
    const inbox = await store.inbox("bob");
    expect(inbox[0]).toMatchObject({
      ...BOB,
      nonce: 1,
      name: null,
      dueAtMs: 0,
      tries: 0,
      error: null,
    });
    await store.commit(commitOf("bob", ABSENT, 2, { consumed: inbox.map(({ id }) => id) }));
    expect([await store.methods("bob"), await store.methods("ada")]).toEqual([
      names.slice(INBOX_PAGE),
      [],
    ]);
  });

  it("postpones and parks a failed message, until it is retried", async () => {
    const store = await open();
    await store.commit(
      commitOf("ada", ABSENT, 1, { sent: ["a", "b", "c"].map((name) => messageTo("bob", name)) }),
    );
    const [a = 0, b = 0, c = 0] = (await store.inbox("bob")).map(({ id }) => id);
    const postponed = [
      { id: a, afterMs: HOUR_MS, error: "later" },
      { id: b, afterMs: null, error: "never\0" },
    ];
    await store.commit(commitOf("bob", ABSENT, 2, { postponed }));
    expect(await store.methods("bob")).toEqual(["c"]);
    expect(await store.run("page", { table: "messages", isParked: true, limit: 9 })).toMatchObject([
      { id: b, dueAtMs: null, tries: 1, error: "never\0" },
    ]);
    expect([
      await store.run("retry", c),
      await store.run("retry", null),
      await store.run("retry", a),
    ]).toEqual([0, 1, 1]);
    expect((await store.methods("bob")).sort()).toEqual(["a", "b", "c"]);
  });
}

function testReminders(open: Open): void {
  it("replaces, cancels and clears reminders, but not messages", async () => {
    const store = await open();
    const reminder = (name: string, method: string) =>
      messageTo("ada", method, { name, afterMs: 0, everyMs: 500 });
    await store.commit(
      commitOf("ada", ABSENT, 1, {
        sent: [messageTo("ada", "m"), reminder("x", "x1"), reminder("y", "y1")],
      }),
    );
    await store.commit(
      commitOf("ada", 1, 2, { canceled: ["x", "y", "z"], sent: [reminder("x", "x2")] }),
    );
    expect(await store.inbox("ada")).toMatchObject([
      { method: "m" },
      { method: "x2", name: "x", everyMs: 500 },
    ]);
    await store.commit(commitOf("ada", 2, 3, { clears: true, state: null }));
    expect(await store.methods("ada")).toEqual(["m"]);
  });

  it("gives each due receiver of the wanted types to one scan", async () => {
    const store = await open();
    const sent = [
      messageTo("ada", "m", { name: "a", atMs: 1 }),
      messageTo("ada", "m", { name: "b", atMs: 2 }),
      messageTo("bob", "m", { name: "a", atMs: 3 }),
      messageTo("eve", "m", { name: "a", afterMs: HOUR_MS }),
      messageTo("ada", "m", { name: "a", atMs: 1, type: "other" }),
    ];
    await store.commit(commitOf("ada", ABSENT, 1, { sent }));
    const take = () => store.run("takeDue", { types: [ADA.type], limit: 2, restMs: HOUR_MS });
    expect([await take(), await take(), await take()]).toEqual([[ADA], [BOB], []]);
    expect([await store.methods("bob"), await store.methods("eve")]).toEqual([["m"], []]);
  });
}

function testErasure(open: Open): void {
  it("tells the age of the oldest due message of each type", async () => {
    const store = await open();
    const ages = () => store.run("oldestDue", ["other", ADA.type]);
    const later = messageTo("ada", "m", { name: "later", afterMs: HOUR_MS });
    await store.commit(commitOf("ada", ABSENT, 1, { sent: [later] }));
    expect(await ages()).toEqual([0, 0]);
    const overdue = { ...(await store.all("messages"))[0], id: 7, name: "overdue" } as MessageRow;
    const sentAtMs = overdue.sentAtMs - 2 * HOUR_MS;
    await store.run("setStatus", { from: "active", to: "receiving", counterpart: "x" });
    const rows = [{ ...overdue, sentAtMs, dueAtMs: sentAtMs + HOUR_MS }];
    await store.run("receive", { table: "messages", rows });
    await store.run("setStatus", { from: "receiving", to: "active", counterpart: "x" });
    await store.run("takeDue", { types: [ADA.type], limit: 2, restMs: 2_000 });
    expect((await ages()).map((ageMs) => Math.round(ageMs / HOUR_MS))).toEqual([0, 1]);
  });

  it("erases one actor, and refuses the commits that were under way", async () => {
    const store = await open();
    const full = (key: string) =>
      commitOf(key, ABSENT, 1, {
        entries: [entry("a", "1")],
        sent: [messageTo(key, "m")],
        receipts: [receipt("r")],
      });
    await store.commit(full("ada"), full("bob"));
    await store.run("erase", { ...ADA, token: 9 });
    expect([await store.commit(commitOf("ada", 1, 2)), await store.commit(full("ada"))]).toEqual([
      [false],
      [false],
    ]);
    expect(await store.run("sweep", 100)).toBe(0);
    expect(await store.run("load", [ADA])).toMatchObject([{ token: 9, state: null }]);
    for (const table of ["entries", "messages", "receipts"] as const) {
      expect(await store.all(table)).toMatchObject([BOB]);
    }
  });

  it("sweeps what has expired, and nothing else", async () => {
    const store = await open();
    await store.run("setStatus", { from: "active", to: "receiving", counterpart: "" });
    const actors = [
      { ...ADA, token: 1, version: 1, state: null, expiresAtMs: 5 },
      { ...BOB, token: 2, version: 1, state: bytes("b"), expiresAtMs: null },
    ];
    await store.run("receive", { table: "actors", rows: actors });
    await store.run("receive", {
      table: "receipts",
      rows: [{ ...BOB, ...receipt("old"), expiresAtMs: 5 }],
    });
    await store.run("setStatus", { from: "receiving", to: "active", counterpart: "" });
    await store.commit(commitOf("bob", 2, 3, { receipts: [receipt("new")] }));
    expect(await store.run("sweep", 100)).toBe(2);
    expect([await store.all("actors"), await store.all("receipts")]).toMatchObject([
      [BOB],
      [{ id: "new" }],
    ]);
  });
}

function testTries(open: Open): void {
  it("notes a try once, keeps the message's place, and parks it", async () => {
    const store = await open();
    await store.commit(
      commitOf("bob", ABSENT, 1, { sent: [messageTo("ada", "a"), messageTo("ada", "b")] }),
    );
    const [{ id = 0 } = {}] = await store.inbox("ada");
    const first = {
      ...ADA,
      id,
      formerTries: 0,
      formerError: null,
      tries: 1,
      error: "one",
      dueAtMs: 0,
    };
    const note = (more: object) => store.run("noteTries", [{ ...first, ...more }]);
    expect([
      await note({}),
      await note({}),
      await note({ error: "late" }),
      await note({ id: 99 }),
    ]).toEqual([[true], [true], [false], [false]]);
    expect(await store.inbox("ada")).toMatchObject([
      { method: "a", tries: 1, error: "one" },
      { method: "b" },
    ]);
    await note({ formerTries: 1, formerError: "one", tries: 2, dueAtMs: null });
    expect([await store.methods("ada"), await store.run("retry", null)]).toEqual([["b"], 1]);
  });

  it("finds reminders by name, and the receivers behind a backlog", async () => {
    const store = await open();
    const remind = (key: string, name: string, atMs: number) =>
      messageTo(key, name, { name, atMs });
    const sent = [remind("ada", "a", 1), remind("ada", "b", 2), remind("ada", "c", 3)];
    await store.commit(commitOf("ada", ABSENT, 1, { sent }));
    await store.commit(commitOf("bob", ABSENT, 1, { sent: [remind("bob", "a", 4)] }));
    const wanted = [
      { ...BOB, name: "b" },
      { ...BOB, name: "a" },
    ];
    expect(await store.run("reminders", wanted)).toMatchObject([
      { messages: [] },
      { messages: [{ key: "bob", dueAtMs: 4 }] },
    ]);
    const types = [ADA.type];
    expect(await store.run("takeDue", { types, limit: 1, restMs: HOUR_MS })).toEqual([ADA]);
    expect(new Set(await store.run("dueActors", { types, limit: 2 }))).toEqual(new Set([ADA, BOB]));
  });
}

function testMoving(open: Open): void {
  it("neither reads nor writes for actors once it is sealed", async () => {
    const store = await open();
    const seal = { from: "active", to: "sealed", counterpart: "next" } as const;
    expect([await store.run("setStatus", seal), await store.run("setStatus", seal)]).toEqual([
      true,
      false,
    ]);
    expect(await store.run("describe", null)).toMatchObject({
      format: 1,
      status: "sealed",
      counterpart: "next",
    });
    const refusal = { short: "store_sealed", saved: "no", retryable: false };
    await expect(store.commit(commitOf("ada", ABSENT, 1))).rejects.toMatchObject(refusal);
    await expect(store.run("tokens", [ADA])).rejects.toMatchObject(refusal);
    await expect(store.run("load", [ADA])).rejects.toMatchObject(refusal);
    await expect(store.run("receive", { table: "actors", rows: null })).rejects.toMatchObject({
      short: "conflict",
    });
  });

  it("gives its rows, page by page, to a store that then goes on from there", async () => {
    const [source, target] = [await open(), await open()];
    for (const key of ["b", "", "a"]) {
      const effects = {
        entries: [entry("", "1"), entry("x", "2")],
        sent: [messageTo("ada", `from ${key}`)],
        receipts: [receipt("r")],
      };
      await source.commit(commitOf(key, ABSENT, 1, effects));
    }
    await target.run("setStatus", { from: "active", to: "receiving", counterpart: "" });
    for (const table of ["actors", "entries", "messages", "receipts"] as const) {
      let rows: Row[] = [];
      do {
        rows = await source.run("page", { table, after: rows.at(-1), limit: 2 });
        await target.run("receive", { table, rows });
      } while (rows.length > 0);
      expect(await target.all(table)).toEqual(await source.all(table));
    }
    await target.run("setStatus", { from: "receiving", to: "active", counterpart: "" });
    expect(await target.run("takeDue", { types: [ADA.type], limit: 9, restMs: 1 })).toEqual([ADA]);
    await target.commit(commitOf("a", 1, 2, { sent: [messageTo("ada", "later")] }));
    expect(await target.methods("ada")).toEqual(["from b", "from ", "from a", "later"]);
  });
}
