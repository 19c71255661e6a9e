import { expect, it } from "vitest";
import { ServedRequests } from "../../../agent/telemetry/served-requests.ts";
import { SCRATCH, writeText } from "../../../core/bytes/arena.ts";
import { head } from "../../../core/http/head.ts";
import { ARRIVED_REQUEST } from "../../../core/inbound/arrived-head.ts";
import { Gate } from "../../../core/inbound/gate.ts";
import type { InboundAttempt } from "../../../core/inbound/inbound-attempt.ts";
import type { Clock } from "../../../core/seams.ts";
import type { NodeId, ServiceKey } from "../../../core/types.ts";
import type { LocalInstance } from "../../../core/view.ts";

const web: LocalInstance = {
  service: "default/web" as ServiceKey,
  id: "web-1",
  protocol: "http",
  ports: [80],
};

it("reports how long the requests of a trace took, as long as they are remembered", () => {
  let now = 5;
  const times: number[] = [];
  const served = new ServedRequests((_instance, ms) => times.push(ms));
  const clock = { now: () => now } as Clock;
  const gate = new Gate({ self: "self" as NodeId, clock, find: () => web, onIdle: () => {} });
  gate.watch({ onEnd: (visit) => served.add(visit, now - visit.startedAt) });
  const serve = (trace: string | undefined) => {
    head.traceparent = trace === undefined ? 0 : SCRATCH;
    if (trace !== undefined) writeText(`00-${trace}-00f067aa0ba902b7-01`, SCRATCH);
    return gate.admit("peer" as NodeId, web, 80, ARRIVED_REQUEST, "") as InboundAttempt;
  };
  const [first, second] = ["0af7651916cd43dd8448eb211c80319c", "f".repeat(32)];
  const visits = [serve(first), serve(second), serve(undefined)];
  expect(served.of(first)).toEqual([]);
  now = 12;
  for (const visit of visits) visit.end();
  const row = { peer: "peer", instance: "web-1", startedMs: 5, ms: 7 };
  expect([served.of(first), served.of(second)]).toEqual([[row], [row]]);
  expect(times).toEqual([7, 7, 7]);

  for (let request = 0; request < 8_000; request += 1) serve(second).end();
  // Its row has served a traced request before.
  serve(undefined).end();
  expect(served.of(first)).toEqual([]);
  expect(served.of(second)).toHaveLength(8_000);
});
