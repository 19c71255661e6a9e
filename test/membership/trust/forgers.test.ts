import { expect, it } from "vitest";
import type { ControlListener } from "../../../core/seams.ts";
import type { NodeId } from "../../../core/types.ts";
import { Forgers } from "../../../membership/trust/forgers.ts";
import { interceptControl, type TrustListener } from "../../../membership/trust/transport.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const [FORGER, HONEST] = ["forger", "honest"] as [NodeId, NodeId];

it("a member that keeps forging gets about one signature check a second, and is named for five minutes", () => {
  const clock = new VirtualClock();
  const counts = { failures: 0, read: 0 };
  const forgers = new Forgers(() => counts.failures);
  const loop = {
    onPacket: (peer) => {
      counts[peer === FORGER ? "failures" : "read"] += 1;
    },
  } as Partial<ControlListener> as ControlListener;
  const paused = new Set<NodeId>();
  const trust = { onMuted: () => {} } as Partial<TrustListener> as TrustListener;
  const listener = interceptControl(loop, (peer) => paused.add(peer), trust, forgers, clock);
  for (let ms = 0; ms < 60_000; ms += 1) {
    clock.advance(1);
    for (const peer of [FORGER, HONEST]) listener.onPacket(peer, Uint8Array.of(1));
  }
  expect(counts.read).toBe(60_000);
  expect(counts.failures).toBeLessThan(90);
  expect([...paused]).toEqual([FORGER]);
  expect(forgers.named(clock.now())).toEqual([{ agent: FORGER, count: counts.failures }]);
  clock.advance(5 * 60_000);
  expect(forgers.named(clock.now())).toEqual([]);
});
