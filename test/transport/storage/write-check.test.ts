import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { openDatabase } from "../../../transport/storage/database.ts";
import { WriteCheck } from "../../../transport/storage/write-check.ts";
import { Writer } from "../../../transport/storage/writer.ts";

it.each([
  ["nothing", undefined],
  ["a write", "broken"],
  ["the plain file", "broken"],
])("if %s has failed, the next check reports %s", async (failed, fault) => {
  const dir = mkdtempSync(join(tmpdir(), "grapevine-check-"));
  const { database } = openDatabase(join(dir, "state.db"));
  const writer = new Writer(join(dir, "state.db"), database);
  onTestFinished(async () => {
    vi.useRealTimers();
    await writer.close();
    database.close();
    rmSync(dir, { recursive: true });
  });
  database.exec(
    "CREATE TRIGGER bad BEFORE INSERT ON facts BEGIN SELECT RAISE(FAIL, 'broken'); END",
  );
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const check = new WriteCheck(dir, writer, 10);
  if (failed === "a write") check.suspect();
  if (failed === "the plain file") mkdirSync(join(dir, "write-check"));
  vi.advanceTimersByTime(10);
  await check.stop();
  expect(check.fault).toBe(fault);
});
