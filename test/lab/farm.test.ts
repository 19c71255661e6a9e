import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { runFarm } from "../../lab/farm/farm.ts";

const directory = mkdtempSync(join(tmpdir(), "grapevine-farm-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe("a farm that runs until a failure", () => {
  it("does not wait for the other runs", async () => {
    const choice = { profile: "crash", seed: 1 };
    const endless = { ...choice, nodes: 12, minutes: 10_000 };
    const failing = { ...choice, nodes: 0, minutes: 1 };
    const { seeds, failures } = await runFarm({
      choices: [endless, failing],
      workers: 2,
      limitMs: 60_000,
      directory,
      untilFailure: true,
      isStopped: () => false,
      onResult: () => {},
    });
    expect(seeds).toBe(1);
    expect(failures).toMatchObject([{ signature: "crash", seed: 1 }]);
  });
});
