import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterEach, beforeEach, expect, it } from "vitest";
import type { PolicyFormats } from "../../../transport/storage/policy-table.ts";
import { openState } from "../../../transport/storage/state.ts";

/** A policy consists of the format that it needs. */
const formats: PolicyFormats = {
  max: 2,
  of: (policies) => Math.max(1, ...policies.map(([format = 1]) => format)),
};
const ORDINARY = { hash: "a", bytes: Uint8Array.of(1) };
const PROTECTIVE = { hash: "b", bytes: Uint8Array.of(2) };

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "grapevine-format-"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function formatOnDisk(): unknown {
  using database = new DatabaseSync(join(dir, "state.db"), { readOnly: true });
  return database.prepare("PRAGMA user_version").get()?.["user_version"];
}

it("keeps an older version out while, and only while, a policy needs a newer format", async () => {
  const state = openState(dir, { formats });
  await state.putPolicies([ORDINARY]);
  expect(formatOnDisk()).toBe(1);
  await state.putPolicies([PROTECTIVE]);
  expect(formatOnDisk()).toBe(2);
  await state.close();
  expect(() => openState(dir)).toThrow(/format 2, supported 1.*delete those that its log names/);

  const again = openState(dir, { formats });
  again.keepPolicy(PROTECTIVE.hash, undefined);
  await again.close();
  const older = openState(dir);
  expect(older.policies()).toEqual([ORDINARY]);
  await older.close();
});

it("raises the format for what an older version stored without enforcing it", async () => {
  const older = openState(dir);
  older.keepPolicy(PROTECTIVE.hash, PROTECTIVE.bytes);
  await older.close();
  const state = openState(dir, { formats });
  expect(formatOnDisk()).toBe(2);
  await state.close();
});

it("does not lower the format before the deletion is on disk", async () => {
  const state = openState(dir, { formats });
  await Promise.all([state.putPolicies([PROTECTIVE]), state.putPolicies([ORDINARY])]);
  state.keepPolicy(PROTECTIVE.hash, undefined);
  await state.putPolicies([ORDINARY]);
  expect(formatOnDisk()).toBe(2);
  await state.close();
  expect(formatOnDisk()).toBe(1);
});

it("leaves the format alone if the write fails", async () => {
  const state = openState(dir, { formats });
  const unstorable = { hash: "c", bytes: [1] as unknown as Uint8Array };
  const failing = state.putPolicies([PROTECTIVE, unstorable]);
  await expect(failing).rejects.toThrow("cannot access policies");
  await state.putPolicies([ORDINARY]);
  expect(formatOnDisk()).toBe(1);
  await state.close();
});
