import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { registrationStore } from "../../../agent/daemon/durable.ts";
import { openState } from "../../../transport/storage/state.ts";

it("keeps the guard of a Unix socket out of the registration, which older releases read", async () => {
  const folder = mkdtempSync(join(tmpdir(), "grapevine-guards-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const registration = { name: "web", ports: [{ unix: "/run/apps/web.sock" }] };
  const guarded = { ...registration, within: "/run/apps" };
  const first = openState(folder);
  await registrationStore(first).put("default/web/one", guarded);
  await first.close();
  const second = openState(folder);
  expect(second.registrations().map(({ document }) => document)).toEqual([registration]);
  const store = registrationStore(second);
  expect([...store.all()]).toEqual([["default/web/one", guarded]]);
  await store.delete("default/web/one");
  expect(second.socketGuards()).toEqual({});
  await second.close();
});
