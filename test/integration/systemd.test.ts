import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import * as http from "node:http";
import * as net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { CLI } from "../support/fleet.ts";

/** Like systemd, sets the variables for the process that inherits the listener. */
const LAUNCH =
  'LISTEN_PID=$$ LISTEN_FDS=1 LISTEN_FDNAMES=http-proxy exec "$0" "$@" --dns off --admin off';

let folder: string;
let listener: net.Server;
let agent: ChildProcess | undefined;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "grapevine-systemd-"));
  listener = net.createServer();
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
});
afterEach(() => {
  agent?.kill("SIGKILL");
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
});

/** Starts an agent with the listener as descriptor 3, and closes it here. */
function startWithListener(proxy: string, ...more: readonly string[]): ChildProcess {
  const { fd } = (listener as unknown as { readonly _handle: { readonly fd: number } })._handle;
  const args = ["agent", "--dev", "--data-dir", folder, "--socket", join(folder, "s")];
  const command = [process.execPath, CLI, ...args, "--http-proxy", proxy, ...more];
  agent = spawn("sh", ["-c", LAUNCH, ...command], {
    stdio: ["ignore", "pipe", "pipe", fd],
  });
  listener.close();
  return agent;
}

describe("an agent that inherits its proxy listener from systemd", () => {
  it.each(["0", "2"])("uses it with %s data threads", async (threads) => {
    const { port } = listener.address() as net.AddressInfo;
    const { stdout } = startWithListener(`127.0.0.1:${port}`, "--data-threads", threads);
    await new Promise((resolve) => stdout?.once("data", resolve));
    const headers = { host: "absent.mesh" };
    const error = await new Promise((resolve, reject) => {
      const request = http.get({ host: "127.0.0.1", port, headers }, (response) => {
        response.resume();
        resolve(response.headers["grapevine-error"]);
      });
      request.on("error", reject);
    });
    expect(error).toMatch(/^unknown_service/);
  });

  it("refuses to start if its configuration has another address", async () => {
    const { port } = listener.address() as net.AddressInfo;
    const message = await refusalOf(startWithListener("127.0.0.1:1"));
    expect(message).toContain(`the service manager listens at 127.0.0.1:${port}`);
  });

  it("refuses another address with data threads, too", async () => {
    const message = await refusalOf(startWithListener("127.0.0.1:1", "--data-threads", "2"));
    expect(message).toContain("the service manager listens at 127.0.0.1:");
  });
});

async function refusalOf(child: ChildProcess): Promise<string> {
  let message = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    message += text;
  });
  expect(await new Promise((resolve) => child.once("close", resolve))).toBe(2);
  return message;
}
