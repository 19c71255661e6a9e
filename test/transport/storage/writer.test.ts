import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { openDatabase } from "../../../transport/storage/database.ts";
import { Writer } from "../../../transport/storage/writer.ts";

function open(fileOfThread: string) {
  const dir = mkdtempSync(join(tmpdir(), "grapevine-writer-"));
  const { database } = openDatabase(join(dir, "state.db"));
  const writer = new Writer(join(dir, fileOfThread), database);
  onTestFinished(async () => {
    vi.useRealTimers();
    await writer.close();
    database.close();
    rmSync(dir, { recursive: true });
  });
  return {
    put: (key: string) =>
      writer.write([{ query: "INSERT INTO facts VALUES (?, '')", values: [key] }], true),
    keys: () =>
      database
        .prepare("SELECT key FROM facts")
        .all()
        .map((row) => row["key"]),
  };
}

it("the thread ends when it is idle, and a write meanwhile starts another", async () => {
  const { put, keys } = open("state.db");
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const [[thread]] = await Promise.all([once(process, "worker"), put("a")]);
  vi.advanceTimersByTime(10_000);
  await Promise.all([once(thread, "exit"), put("b")]);
  expect(keys()).toEqual(["a", "b"]);
});

it("writes succeed even if the thread cannot start", async () => {
  const { put, keys } = open("missing.db");
  await Promise.all([put("a"), put("b")]);
  expect(keys()).toEqual(["a", "b"]);
});
