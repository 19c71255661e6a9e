import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Gate } from "../../../core/inbound/gate.ts";
import { openExchange } from "../../../core/memory/memory-client.ts";
import { acceptInMemory } from "../../../core/memory/memory-instance.ts";
import { SeededRandom } from "../../../core/random.ts";
import { Requests } from "../../../core/router/requests.ts";
import { Services } from "../../../core/router/services.ts";
import { Loopback } from "../../../core/stream/loopback.ts";
import type { NodeId } from "../../../core/types.ts";
import type { LocalInstance } from "../../../core/view.ts";
import { type Accept, lonePolicies } from "../link/lone-attempts.ts";
import { Notes, OK, REQUEST } from "../link/world.ts";
import { front, instance, meshView, NO_ROUTES, VirtualClock } from "../router/fakes.ts";

const SELF = "self" as NodeId;

/** A client and an instance in one process. */
function path(serve: Accept) {
  const clock = new VirtualClock();
  const policies = lonePolicies();
  const view = meshView([instance("one", SELF)]);
  const gate = new Gate<LocalInstance>({
    self: SELF,
    clock,
    find: (service, id) => ({ service, id, protocol: "http", ports: [80] }),
    onIdle() {},
  });
  const turnEnd = (callback: () => void) => clock.at(clock.now(), callback);
  const loopback = new Loopback(SELF, turnEnd, acceptInMemory(gate, serve));
  const requests = new Requests({
    self: SELF,
    clock,
    random: new SeededRandom(1),
    policies,
    services: new Services(policies),
    view: () => view,
    routing: () => NO_ROUTES,
    namespace: "default",
    egress: () => "deny",
    sampledShare: 1,
    carrierTo: () => loopback,
    stopWaiting() {},
    onRecord() {},
  });
  return { clock, requests, gate, loopback };
}

/** Sends `bytes` in chunks as long as `write` accepts them. Call it again to continue. */
function feeder(bytes: Buffer, write: (chunk: Buffer) => boolean, end: () => void): () => void {
  let at = 0;
  return () => {
    while (at < bytes.length) {
      const chunk = bytes.subarray(at, at + 9_001);
      at += chunk.length;
      if (!write(chunk)) return;
    }
    if (at === bytes.length) end();
    at = Number.POSITIVE_INFINITY;
  };
}

describe("exchanges between code in memory", () => {
  it("carry both bodies whole and in order, however often either side pauses", () => {
    const size = fc.nat(400_000);
    fc.assert(
      fc.property(size, size, fc.integer(), (asked, answered, seed) => {
        const random = new SeededRandom(seed);
        const [request, answer] = [asked, answered].map((length, at) =>
          Buffer.from(random.fork(`${at}`).bytes(length)),
        ) as [Buffer, Buffer];
        const got: Buffer[] = [];
        const { clock, requests, gate, loopback } = path((_instance, _context, _head, observer) => {
          let isPaused = false;
          const send = feeder(
            answer,
            (chunk) => {
              observer.onBody(chunk);
              return !isPaused;
            },
            () => observer.onEnd(["x-end", "2"]),
          );
          return {
            writeBody: (chunk) => {
              got.push(Buffer.from(chunk));
              if (random.below(3) > 0) return true;
              clock.at(clock.now(), () => observer.onRequestDrain());
              return false;
            },
            endBody: () => {
              observer.onHead(OK);
              send();
            },
            cancel() {},
            pause: () => {
              isPaused = true;
            },
            resume: () => {
              isPaused = false;
              send();
            },
          };
        });
        const notes = new Notes();
        const { exchange } = openExchange(requests, front({ ...REQUEST }), notes);
        const take = notes.onBody.bind(notes);
        notes.onBody = (chunk) => {
          take(chunk);
          if (random.below(3) > 0) return;
          exchange.pause();
          clock.at(clock.now(), () => exchange.resume());
        };
        notes.onDrain = feeder(
          request,
          (chunk) => exchange.writeBody(chunk),
          () => exchange.endBody(["x-end", "1"]),
        );
        notes.onDrain();
        clock.advance(1_000);
        expect(notes.words).toEqual(["head 200", "end x-end:2"]);
        expect(Buffer.concat(got).equals(request)).toBe(true);
        expect(Buffer.concat(notes.chunks).equals(answer)).toBe(true);
        expect([gate.inFlight, requests.inFlight, loopback.size]).toEqual([0, 0, 0]);
      }),
      { numRuns: 50 },
    );
  });
});
