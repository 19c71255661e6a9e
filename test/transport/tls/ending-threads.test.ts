import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";

const PROGRAM = fileURLToPath(new URL("ending-threads.ts", import.meta.url));

it.runIf(process.platform === "linux")(
  "threads with open sessions end without harm to the others",
  async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM]);
    expect(JSON.parse(stdout)).toEqual(["epoll", "epoll", "epoll", "epoll"]);
  },
);
