import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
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

it("lets both slots replace one file at the same time", async () => {
  const slots = [new NodeFiles(folder, 0), new NodeFiles(folder, 1)];
  const contents = ["a".repeat(500_000), "b"];
  const texts = contents.map((content) => `{"version":1,"content":"${content}"}`);
  for (let round = 0; round < 10; round += 1) {
    for (const [slot, files] of slots.entries()) files.write("services", contents[slot]);
    await Promise.all(slots.map((files) => files.flush()));
    expect(slots.map(({ problem }) => problem)).toEqual(["", ""]);
    expect(texts.includes(readFileSync(join(folder, "services.json"), "utf8"))).toBe(true);
  }
});

it("reports a failed write until the next flush has repeated it", async () => {
  const files = new NodeFiles(folder, 0);
  mkdirSync(join(folder, "boot.json"));
  expect([files.read("boot"), files.problem]).toEqual([undefined, ""]);
  files.write("boot", "first");
  await files.flush();
  expect(files.problem).toContain("EISDIR");
  rmSync(join(folder, "boot.json"), { recursive: true });
  await files.flush();
  expect([new NodeFiles(folder, 1).read("boot"), files.problem]).toEqual(["first", ""]);
});
