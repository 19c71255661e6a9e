import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { expect, it } from "vitest";
import { connectSecurely } from "../../../transport/http/client-tls.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";

const KEEP_ALIVE_TIMER = "02";

/** When the kernel will probe the connection from this port; undefined while another of its timers runs. */
function secondsToProbe(port: number): number | undefined {
  const local = `0100007F:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const rows = readFileSync("/proc/net/tcp", "utf8").split("\n");
  const timers = rows.map((row) => row.trim().split(/\s+/)).filter((row) => row[1] === local);
  const timer = timers.map((row) => row[5]).find((each) => each?.startsWith(KEEP_ALIVE_TIMER));
  return timer === undefined ? undefined : Number.parseInt(timer.slice(3), 16) / 100;
}

it.runIf(process.platform === "linux")(
  "probes a silent server as early as without TLS",
  async () => {
    const server = createServer({ cert: EXAMPLE_CERT, key: EXAMPLE_KEY }, (socket) =>
      socket.on("error", () => {}),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    const socket = connectSecurely(
      { host: "127.0.0.1", port, keepAlive: true, keepAliveInitialDelay: 30_000 },
      { id: "", serverName: "example.org", authorities: [EXAMPLE_CERT], protocols: [] },
    );
    try {
      await once(socket, "secureConnect");
      await expect.poll(() => secondsToProbe(socket.localPort ?? 0)).toBeLessThanOrEqual(30);
    } finally {
      socket.destroy();
      server.close();
    }
  },
);
