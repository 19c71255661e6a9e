/** An agent that stalls, as in a long collection or on a host that swaps, while requests arrive. */
import { Agent } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { INSPECTED, Inspector } from "../integration/inspector.ts";
import { Fleet, request } from "../support/fleet.ts";

/** Longer than Node keeps an idle connection. */
const STALL = "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 7_000)";

it("answers on connections of its API and admin listener that it took for idle", async () => {
  await using fleet = new Fleet();
  const stalling = await fleet.agent("a", { env: INSPECTED });
  using inspector = await Inspector.attach(stalling);
  const [host, port] = stalling.admin.split(":");
  const agent = new Agent({ keepAlive: true });
  const ask = () =>
    Promise.all(
      [
        { socketPath: stalling.socket, path: "/v1/members" },
        { host, port, path: "/healthz" },
      ].map((to) => request({ ...to, agent }).then(({ status }) => status, String)),
    );
  expect(await ask()).toEqual([200, 200]);
  const stall = inspector.run(`setImmediate(() => ${STALL})`);
  await sleep(1_000);
  expect(await ask()).toEqual([200, 200]);
  await stall;
  await expect.poll(() => Object.keys(agent.freeSockets), { timeout: 60_000 }).toEqual([]);
});
