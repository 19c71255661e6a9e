import { expect, it } from "vitest";
import type { SocketOwners } from "../../../agent/observe/socket-owners.ts";
import { Traffic } from "../../../agent/observe/traffic.ts";
import type { Recorded } from "../../../core/records.ts";
import { CLIENTS, History } from "../../../observe/history.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { decisionRecord } from "../telemetry/record.ts";

/** Finds the service on port 50000 after `lookMs`. */
function slowOwners(clock: VirtualClock, lookMs: number): SocketOwners {
  const known = new Map<number, { service: string | undefined }>();
  const owners = {
    restUntil: 0,
    ownerOf: (port: number) => known.get(port),
    look: async (ports: ReadonlySet<number>) => {
      await new Promise<void>((resolve) => clock.at((clock.now() + lookMs) as never, resolve));
      for (const port of ports) {
        known.set(port, { service: port === 50_000 ? "default/shop" : undefined });
      }
    },
  };
  return owners as unknown as SocketOwners;
}

it.each([
  { lookMs: 500, callers: ["default/shop", CLIENTS] },
  { lookMs: 60_000, callers: [CLIENTS] },
])("counts requests in time, although callers are found after $lookMs ms", async (given) => {
  const clock = new VirtualClock();
  const history = new History();
  const traffic = new Traffic(history, slowOwners(clock, given.lookMs), clock, () => undefined);
  for (const port of [50_000, 50_001]) {
    const record = decisionRecord({ remote: `127.0.0.1:${port}` });
    traffic.onRecord({ record } as Recorded);
  }
  await clock.pass(9_000);
  const callers = new Set(history.flowsAfter(0).map(({ from }) => from));
  expect([...callers].sort()).toEqual([...given.callers].sort());
  traffic.stop();
});
