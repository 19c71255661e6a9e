import { expect, it } from "vitest";
import { createSharedMemory, MemoryNumbers } from "../../agent/threads/shared-memory.ts";
import { ARRIVED_CONNECTION } from "../../core/inbound/arrived-head.ts";
import { Gate } from "../../core/inbound/gate.ts";
import type { InboundAttemptRow } from "../../core/inbound/inbound-attempt.ts";
import type { SharedNumbers } from "../../core/rate/shared-numbers.ts";
import type { Stream } from "../../core/stream/stream.ts";
import type { NodeId } from "../../core/types.ts";
import type { InstanceView } from "../../core/view.ts";
import { InFlight } from "../../node/in-flight.ts";
import { instance, VirtualClock } from "../core/router/fakes.ts";

const SELF = "self" as NodeId;
const WEB = instance("a", "n1");

function thread(shared?: SharedNumbers) {
  const clock = new VirtualClock();
  const gate = new Gate<InstanceView>({ self: SELF, clock, find: () => WEB, onIdle: () => {} });
  const inFlight = new InFlight(gate, shared, () => false);
  return {
    admit: () =>
      gate.admit(SELF, WEB, 80, ARRIVED_CONNECTION, "") as InboundAttemptRow<InstanceView>,
    counts: () => [inFlight.at(WEB.service, WEB.id), inFlight.activeAt(WEB.service, WEB.id)],
  };
}

it.each(["the same", "another"])("tells requests from idle streams in %s thread", (where) => {
  const memory = createSharedMemory();
  const serving = where === "another" ? thread(new MemoryNumbers(memory, 1)) : thread();
  const { counts } = where === "another" ? thread(new MemoryNumbers(memory, 0)) : serving;
  const request = serving.admit();
  const stream = serving.admit();
  expect(counts()).toEqual([2, 2]);
  stream.onIdle({ hasGotEnd: true } as Stream);
  expect(counts()).toEqual([2, 1]);
  stream.end();
  expect(counts()).toEqual([1, 1]);
  request.end();
  expect(counts()).toEqual([0, 0]);
});
