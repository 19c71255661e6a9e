import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { NodeFiles } from "../../../../agent/kubernetes/node/node-files.ts";
import { takeSlot } from "../../../../agent/kubernetes/node/slots.ts";

const folder = mkdtempSync(join(tmpdir(), "grapevine-slots-"));
afterAll(() => rmSync(folder, { recursive: true }));

it.runIf(process.platform === "linux")(
  "gives a successor the other slot, and a restart the same",
  async () => {
    const waiting = Promise.withResolvers<void>();
    const take = () => takeSlot(folder, waiting.resolve, basename(folder));
    const first = await take();
    expect(await first.hasNeighbour()).toBe(false);
    const second = await take();
    expect([first.number, second.number, await second.hasNeighbour()]).toEqual([0, 1, true]);
    const third = take();
    await waiting.promise;
    second.release();
    (await third).release();
    first.release();
    const restarted = await take();
    restarted.release();
    expect(restarted.number).toBe(1);
  },
);

it("shares files between slots, and takes a damaged or newer one for absent", async () => {
  const files = new NodeFiles(folder, 0);
  files.write("pods", [1]);
  await files.flush();
  expect(new NodeFiles(folder, 1).read("pods")).toEqual([1]);
  for (const text of ['{"version":1,"cont', '{"version":2,"content":[]}', "null"]) {
    writeFileSync(join(folder, "pods.json"), text);
    expect(files.read("pods")).toBeUndefined();
  }
});
