/** Format 1 is in users' stores. These bytes must stay readable, whatever else changes. */
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, it, onTestFinished } from "vitest";
import { defineActor } from "../../../core/actors/definition.ts";
import { openStore } from "../../../transport/actor-store/open.ts";
import { SCHEMA } from "../../../transport/actor-store/postgres-schema.ts";
import { HostFixture } from "../../core/actors/fixture.ts";

const STATE = {
  plain: [null, undefined, true, -1.5, "é", new Date(5), Buffer.of(1)],
  tagged: [-0, 2n ** 70n, "\ud800", new URL("http://a/"), Int16Array.of(-2), new ArrayBuffer(1)],
  nested: [new Map([[1, new Set(["a"])]]), { $kind: 1 }, new RangeError("no")],
};

it("a file of format 1 opens with its state, entries, receipts, messages and reminders", async () => {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-format-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "actors.db");
  writeFileSync(path, gunzipSync(readFileSync(new URL("format-1.db.gz", import.meta.url))));
  await using store = await openStore(path);
  const notes: unknown[] = [];
  const Box = defineActor(
    "box",
    (ctx) => ({
      fill: async (_value: bigint) => "ran again",
      read: async () => [ctx.state, await ctx.collection("items").list()],
      note: async (text: string) => notes.push(text),
    }),
    { state: () => ({}) },
  );
  const fixture = new HostFixture([Box], { store });
  expect(await fixture.call("box", "k", "read")).toEqual([STATE, [["tea", 2n]]]);
  expect(await fixture.start("box", "k", "fill", [1n], 5_000, "first").result).toBe("filled");
  fixture.clock.advance(250);
  await expect.poll(() => notes.toSorted()).toEqual(["message", "reminder"]);
  fixture.host.stop();
});

// Databases keep the functions that they were created with, so a change needs a new format.
it("the schema for PostgreSQL is that of format 1", () => {
  const digest = createHash("sha256").update(SCHEMA.replaceAll(/\s+/g, " ")).digest("hex");
  expect(digest.slice(0, 16)).toBe("534b5ba85b9b2ede");
});
