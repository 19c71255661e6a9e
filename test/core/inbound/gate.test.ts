import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { GrapevineError } from "../../../core/errors.ts";
import { ARRIVED_CONNECTION } from "../../../core/inbound/arrived-head.ts";
import { Gate, type Wanted } from "../../../core/inbound/gate.ts";
import type { InboundAttempt } from "../../../core/inbound/inbound-attempt.ts";
import type { NodeId } from "../../../core/types.ts";
import type { InstanceView } from "../../../core/view.ts";
import { instance, VirtualClock } from "../router/fakes.ts";

const SELF = "self" as NodeId;
const PEER = "n2" as NodeId;
const REGISTERED = [
  instance("a", "n1"),
  instance("b", "n1"),
  instance("db", "n1", { protocol: "tcp" }),
  instance("rpc", "n1", { protocol: "grpc" }),
];

class Fixture {
  readonly clock = new VirtualClock();
  idle = 0;
  readonly gate = new Gate<InstanceView>({
    self: SELF,
    clock: this.clock,
    find: (service, id) => REGISTERED.find((each) => each.service === service && each.id === id),
    onIdle: () => {
      this.idle += 1;
    },
    inFlightMax: 6,
    perInstanceMax: 4,
  });

  find(more: Partial<Wanted> = {}, from = PEER): InstanceView | GrapevineError {
    const web = { service: "default/web", instance: "a", port: 80 };
    const wanted = { ...web, workload: "", deadlineLeftMs: undefined };
    return this.gate.find(from, { ...wanted, ...more }, "http");
  }

  admit(more: Partial<Wanted> = {}, from = PEER): InboundAttempt | GrapevineError {
    const found = this.find(more, from);
    if (found instanceof GrapevineError) return found;
    return this.gate.admit(from, found, 80, ARRIVED_CONNECTION, "");
  }

  /** Admits an attempt, and returns a function that ends it. */
  enter(more: Partial<Wanted> = {}, from = PEER): () => void {
    const visit = this.admit(more, from);
    if (visit instanceof GrapevineError) throw visit;
    return () => visit.end();
  }

  refusal(more: Partial<Wanted> = {}): GrapevineError {
    const error = this.admit(more);
    expect(error).toMatchObject({ executed: "no" });
    return error as GrapevineError;
  }
}

describe("the gate to an agent's instances", () => {
  it("refuses requests that it cannot serve before anything runs", () => {
    const here = new Fixture();
    expect(here.find()).toBe(REGISTERED[0]);
    expect(here.refusal({ instance: "gone" }).short).toBe("not_owner");
    expect(here.refusal({ service: "shop/web" }).short).toBe("not_owner");
    expect(here.refusal({ service: "not a name" }).short).toBe("not_owner");
    expect(here.refusal({ port: 81 }).message).toContain("offers 80");
    expect(here.refusal({ instance: "db" }).short).toBe("unsupported");
    expect(here.find({ instance: "rpc" })).toBe(REGISTERED[3]);
    expect(here.refusal({ deadlineLeftMs: 0 }).short).toBe("deadline_exceeded");
    expect(here.gate.inFlight).toBe(0);
  });

  it("sheds load beyond its limits, per instance and in total", () => {
    const here = new Fixture();
    for (let each = 0; each < 4; each += 1) here.enter();
    expect(here.refusal()).toMatchObject({ short: "overloaded", overloaded: true });
    here.enter({ instance: "b" });
    const leave = here.enter({ instance: "b" });
    expect(here.refusal({ instance: "b" }).short).toBe("overloaded");
    leave();
    here.enter({ instance: "b" });
    expect(here.gate.inFlight).toBe(6);
  });

  it("drains: refuses new requests, waits for running ones, and reports once", () => {
    const here = new Fixture();
    const running = [here.enter(), here.enter()];
    here.gate.drain();
    here.gate.drain();
    expect(here.refusal().short).toBe("draining");
    running[0]?.();
    expect(here.idle).toBe(0);
    running[1]?.();
    expect(here.idle).toBe(1);
    here.clock.advance(1_000);
    expect(here.idle).toBe(1);
  });

  it("still admits its own node's requests while it drains, without waiting for them", () => {
    const here = new Fixture();
    const leave = here.enter();
    here.gate.drain();
    here.enter({}, SELF);
    leave();
    expect([here.idle, here.gate.inFlight]).toEqual([1, 1]);
  });

  it("reports immediately that it is idle if nothing runs", () => {
    const here = new Fixture();
    here.gate.drain();
    expect(here.idle).toBe(0);
    here.clock.advance(0);
    expect(here.idle).toBe(1);
  });

  it("goes on counting at an instance that is registered again", () => {
    const here = new Fixture();
    const leave = here.enter();
    const again = instance("a", "n1");
    expect(here.gate.admit(PEER, again, 80, ARRIVED_CONNECTION, "")).toBeDefined();
    expect(here.gate.inFlightOf(again)).toBe(2);
    leave();
    expect(here.gate.inFlightAt(again.service, again.id)).toBe(1);
  });

  it("counts correctly, whatever the order of inboundPolicies and ends", () => {
    fc.assert(
      fc.property(fc.array(fc.nat(9)), (steps) => {
        const here = new Fixture();
        const running: (() => void)[] = [];
        for (const step of steps) {
          const leave =
            step < 4 ? running.splice(step % Math.max(1, running.length), 1)[0] : undefined;
          if (step < 4) leave?.();
          else {
            const visit = here.admit({ instance: step % 2 ? "a" : "b" });
            if (!(visit instanceof GrapevineError)) running.push(() => visit.end());
          }
          expect(here.gate.inFlight).toBe(running.length);
        }
        here.gate.drain();
        for (const leave of running) leave();
        here.clock.advance(0);
        expect(here.idle).toBe(1);
      }),
    );
  });
});
