import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { GROWTH_FLAG, SAVER_FLAG } from "../../agent/save-memory.ts";
import { V8_FLAGS } from "../../agent/v8-flags.ts";

it("V8 knows the flags that the agent sets", () => {
  const { status, stderr } = spawnSync(process.execPath, [
    ...V8_FLAGS,
    GROWTH_FLAG,
    `--${SAVER_FLAG}`,
    "-e",
    "",
  ]);
  expect(String(stderr)).toBe("");
  expect(status).toBe(0);
});
