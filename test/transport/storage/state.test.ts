import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { GrapevineError } from "../../../core/errors.ts";
import type { NodeId } from "../../../core/types.ts";
import { openState } from "../../../transport/storage/state.ts";
import { until } from "../../support/polling.ts";
import { killChildren, startChild } from "./children.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "grapevine-state-"));
});
afterEach(() => {
  killChildren();
  rmSync(dir, { recursive: true, force: true });
});

const web = { namespace: "default", name: "web", id: "a-80" };
const peer = (text: string) => text as NodeId;

async function failure(run: () => unknown): Promise<GrapevineError> {
  try {
    await run();
  } catch (error) {
    if (error instanceof GrapevineError) return error;
    throw error;
  }
  throw new Error("nothing was thrown");
}

describe("the state of an agent", () => {
  it("survives a restart", async () => {
    const first = openState(dir);
    expect(first.nodeName()).toBeUndefined();
    first.setNodeName("a");
    await first.putRegistration(web, { port: 80 });
    await first.putRegistration(web, { port: 81, tags: { ö: "ü" } });
    await first.putRegistration({ ...web, id: "gone" }, {});
    expect(await first.deleteRegistration({ ...web, id: "gone" })).toBe(true);
    expect(await first.deleteRegistration({ ...web, id: "gone" })).toBe(false);
    await first.putForward("127.0.0.1:5000", { service: "db" });
    first.putKnownPeer({ id: peer("p1"), bind: "10.0.0.1:1", lastSeen: 1 });
    first.putKnownPeer({ id: peer("p2"), bind: "10.0.0.2:1", lastSeen: 2.5 });
    first.putDocument({ owner: peer("p1"), part: 0 }, new Uint8Array([1, 2, 3]));
    first.putDocument({ owner: peer("p2"), part: 1 }, new Uint8Array([4]));
    first.deleteDocument({ owner: peer("p2"), part: 1 });
    await first.close();
    await first.close();

    const second = openState(dir);
    expect(second.warnings).toEqual([]);
    expect(second.nodeName()).toBe("a");
    expect(second.registrations()).toEqual([{ ...web, document: { port: 81, tags: { ö: "ü" } } }]);
    expect(second.registration(web)).toMatchObject({ port: 81 });
    expect(second.registration({ ...web, id: "gone" })).toBeUndefined();
    expect(second.forwards()).toEqual([{ key: "127.0.0.1:5000", document: { service: "db" } }]);
    expect(await second.deleteForward("127.0.0.1:5000")).toBe(true);
    expect(second.knownPeers().map((known) => known.id)).toEqual(["p2", "p1"]);
    expect(second.documents()).toEqual([
      { owner: "p1", part: 0, bytes: new Uint8Array([1, 2, 3]) },
    ]);
    await second.close();
  });

  it("has an epoch that only increases, even if the clock goes back or the database is lost", async () => {
    const first = openState(dir);
    expect(first.nextEpoch(1_000.7)).toBe(1_000);
    expect(first.nextEpoch(500)).toBe(1_001);
    await first.close();
    for (const file of readdirSync(dir)) if (file.startsWith("state.db")) rmSync(join(dir, file));
    const second = openState(dir);
    expect(second.nextEpoch(10)).toBe(1_002);
    await second.close();
    writeFileSync(join(dir, "epoch"), "");
    const third = openState(dir);
    expect(third.nextEpoch(10)).toBe(1_003);
    await third.close();
  });

  it("is written without a close", async () => {
    const state = openState(dir);
    // The thread that writes has started.
    await state.putRegistration(web, { port: 80 });
    state.putKnownPeer({ id: peer("p1"), bind: "10.0.0.1:1", lastSeen: 1 });
    const other = new DatabaseSync(join(dir, "state.db"), { readOnly: true });
    await expect
      .poll(() => other.prepare("SELECT count(*) AS count FROM peers").get())
      .toEqual({ count: 1 });
    other.close();
    await state.close();
  });

  it("does not block the thread while the disk is busy", async () => {
    const state = openState(dir);
    const backup = new DatabaseSync(join(dir, "state.db"));
    backup.exec("BEGIN IMMEDIATE");
    let isStored = false;
    const stored = state.putRegistration(web, { port: 80 }).then(() => {
      isStored = true;
    });
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(isStored).toBe(false);
    backup.exec("COMMIT");
    backup.close();
    await stored;
    expect(state.registration(web)).toEqual({ port: 80 });
    await state.close();
  });

  it("changes nothing once it is closed, because another agent may have the directory", async () => {
    const state = openState(dir);
    await state.putRegistration(web, { port: 80 });
    await state.close();
    const late = await failure(() => state.putRegistration(web, { port: 81 }));
    expect(late.short).toBe("storage_failed");
    const next = openState(dir);
    expect(next.registration(web)).toEqual({ port: 80 });
    await next.close();
  });

  it("forgets the documents of an owner, but not those that arrive later", async () => {
    const first = openState(dir);
    const key = (owner: string, part: number) => ({ owner: peer(owner), part });
    for (const owner of ["a", "ab"]) {
      for (const part of [0, 12]) first.putDocument(key(owner, part), new Uint8Array([1]));
    }
    first.forgetOwner(peer("a"));
    first.putDocument(key("a", 0), new Uint8Array([2]));
    await first.close();
    const second = openState(dir);
    expect(second.documents()).toEqual([
      { ...key("a", 0), bytes: new Uint8Array([2]) },
      { ...key("ab", 0), bytes: new Uint8Array([1]) },
      { ...key("ab", 12), bytes: new Uint8Array([1]) },
    ]);
    await second.close();
  });

  it("is in a directory that other users cannot read", async () => {
    chmodSync(dir, 0o755);
    await openState(dir).close();
    expect(statSync(dir).mode & 0o777).toBe(0o700);
    expect(statSync(join(dir, "state.db")).mode & 0o777).toBe(0o600);
  });
});

describe("a crash", () => {
  it("loses no acknowledged data, and leaves no lock behind", async () => {
    const child = await startChild(`
      import { openState } from "./state.ts";
      const state = openState(${JSON.stringify(dir)});
      console.log("epoch " + state.nextEpoch(5));
      for (let index = 0; ; index += 1) {
        await state.putRegistration({ namespace: "default", name: "web", id: "i" + index }, { index, pad: "x".repeat(2000) });
        state.putDocument({ owner: "p" + index, part: 0 }, new Uint8Array(3000));
        process.stdout.write("i" + index + "\\n");
      }
    `);
    await until(() => child.lines.length >= 120, 60_000);
    expect((await failure(() => openState(dir))).message).toContain(`(pid ${child.pid})`);
    await child.kill();
    const state = openState(dir);
    expect(state.warnings).toEqual([]);
    const kept = new Set(state.registrations().map((registration) => registration.id));
    const lost = child.lines.filter((line) => line.startsWith("i") && !kept.has(line));
    expect(lost).toEqual([]);
    expect(state.nextEpoch(5)).toBe(6);
    await state.close();
  });
});

describe("a damaged database", () => {
  async function filled(): Promise<string> {
    const state = openState(dir);
    for (let index = 0; index < 300; index += 1) {
      await state.putRegistration({ ...web, id: `i${index}` }, { pad: "y".repeat(500) });
    }
    state.nextEpoch(9_000);
    await state.close();
    return join(dir, "state.db");
  }

  it.each([
    ["overwritten from the start", (bytes: Buffer) => bytes.fill(0x5a, 0, 4_096)],
    [
      "cut in half",
      (bytes: Buffer) => bytes.subarray(0, Math.floor(bytes.length / 8192) * 4096 - 100),
    ],
    ["overwritten in the middle", (bytes: Buffer) => bytes.fill(0xa5, 8_192, bytes.length)],
    ["another kind of file", () => Buffer.from("hello, this is not a database at all".repeat(200))],
  ])("%s, is replaced, and the agent starts", async (_, damage) => {
    const path = await filled();
    writeFileSync(path, damage(readFileSync(path)));
    const state = openState(dir);
    expect(state.warnings.join()).toMatch(/state\.db was damaged .* moved to .*corrupt-/);
    expect(readdirSync(dir).some((file) => file.startsWith("state.db.corrupt-"))).toBe(true);
    expect(state.registrations()).toEqual([]);
    expect(state.nextEpoch(1)).toBe(9_001);
    await state.putRegistration(web, { port: 1 });
    await state.close();
    const again = openState(dir);
    expect(again.warnings).toEqual([]);
    expect(again.registrations().length).toBe(1);
    await again.close();
  });

  it("of a newer version is not changed", async () => {
    const path = await filled();
    const database = new DatabaseSync(path);
    database.exec("PRAGMA user_version = 99");
    database.close();
    expect((await failure(() => openState(dir))).message).toMatch(
      /written by a newer version of Grapevine \(format 99/,
    );
    expect(existsSync(path)).toBe(true);
  });
});

describe("an unusable directory", () => {
  it("is in use by this or another process, which the error names", async () => {
    const state = openState(dir);
    const error = await failure(() => openState(dir));
    expect(error.short).toBe("data_dir_in_use");
    expect(error.message).toContain(dir);
    expect(error.message).toContain(`pid ${process.pid}`);
    await state.close();
    await openState(dir).close();
  });

  it("is a file, or inside one", async () => {
    writeFileSync(join(dir, "file"), "");
    expect((await failure(() => openState(join(dir, "file")))).short).toBe("data_dir_invalid");
    const below = await failure(() => openState(join(dir, "file", "below")));
    expect(below.short).toBe("data_dir_invalid");
    expect(below.message).toMatch(/--data-dir/);
  });

  it("is detected before data is lost: a full disk, a deleted database", async () => {
    const state = openState(dir, { checkIntervalMs: 5 });
    expect(state.fault()).toBeUndefined();
    const other = new DatabaseSync(join(dir, "state.db"), { timeout: 1_000 });
    const words = "database or disk is full";
    other.exec(
      `CREATE TRIGGER full BEFORE INSERT ON facts BEGIN SELECT RAISE(FAIL, '${words}'); END`,
    );
    await expect.poll(() => state.fault()).toContain(words);
    other.exec("DROP TRIGGER full");
    await expect.poll(() => state.fault()).toBeUndefined();
    other.close();
    rmSync(join(dir, "state.db"));
    expect(state.fault()).toMatch(/state\.db was deleted/);
    await state.close();
  });

  it("has a full disk: the call fails without changing anything", async () => {
    const state = openState(dir);
    await state.putRegistration(web, { port: 1 });
    await state.close();
    // Fails with SQLite's error message for a full disk.
    const database = new DatabaseSync(join(dir, "state.db"));
    database.exec(
      "CREATE TRIGGER full BEFORE INSERT ON registrations BEGIN SELECT RAISE(FAIL, 'database or disk is full'); END",
    );
    database.close();
    const again = openState(dir);
    const error = await failure(() => again.putRegistration({ ...web, id: "b" }, { pad: "z" }));
    expect(error.short).toBe("storage_failed");
    expect(error.message).toMatch(/registration default\/web\/b .*disk is full.*free space/);
    expect(again.registrations().length).toBe(1);
    await again.close();
  });
});
