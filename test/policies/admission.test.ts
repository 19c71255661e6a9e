/** Limits configured by a ServicePolicy. For automatic limits, see load/overload.test.ts. */
import { expect, it } from "vitest";
import { createSharedMemory, MemoryNumbers } from "../../agent/threads/shared-memory.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { InboundRequest, ServedAttempt } from "../../core/inbound/inbound-policy.ts";
import type { AdmissionSettings } from "../../core/router/service-settings.ts";
import type { Millis, NodeId, ServiceKey } from "../../core/types.ts";
import { Admission } from "../../policies/admission.ts";

const service = "shop/orders" as ServiceKey;
const at = (ms: number) => ms as Millis;

function arrival(instance = "one", fields: Record<string, string> = {}): InboundRequest {
  const field = (name: string) => fields[name];
  const head = { kind: "http", method: "GET", path: "/", field } as const;
  return { service, instance, port: 80, peer: "peer" as NodeId, caller: "", head };
}

function admit(settings: Partial<AdmissionSettings>, arrivals: readonly InboundRequest[]) {
  const defaults = { mode: "off", concurrentMax: 10, isSheddable: undefined } as const;
  const admission = new Admission(() => ({ ...defaults, ...settings }));
  return { admission, verdicts: arrivals.map((each) => admission.check(each, at(0))?.short) };
}

function ended(status: number, error?: GrapevineError): ServedAttempt {
  return { service, instance: "one", kind: "http", startedAt: at(0), status, error };
}

it("lets as many requests at an instance as its policy says, and the next one after an answer", () => {
  const { admission, verdicts } = admit(
    {},
    Array.from({ length: 11 }, () => arrival()),
  );
  expect(verdicts.slice(0, 10)).toEqual(Array(10).fill(undefined));
  expect(verdicts[10]).toBe("overloaded");
  expect(admission.check(arrival("two"), at(1))).toBeUndefined();
  expect(admission.snapshot()).toMatchObject([{ instance: "one", refused: 1 }, { refused: 0 }]);
  admission.onAnswered(ended(200), at(5));
  admission.onEnd(ended(200), at(9));
  expect(admission.check(arrival(), at(9))).toBeUndefined();
  expect(admission.check(arrival(), at(9))?.executed).toBe("no");
  admission.onEnd(ended(0, new GrapevineError("canceled", "")), at(10));
  expect(admission.check(arrival(), at(10))).toBeUndefined();
});

it("refuses requests that can wait first", () => {
  const batch = arrival("one", { "x-priority": "batch" });
  const isSheddable: AdmissionSettings["isSheddable"] = (header) =>
    header("x-priority") === "batch";
  const { verdicts } = admit({ isSheddable }, [...Array(7).fill(batch), batch, arrival()]);
  expect(verdicts.slice(0, 7)).toEqual(Array(7).fill(undefined));
  expect(verdicts.slice(7)).toEqual(["overloaded", undefined]);
});

it("concerns no service whose policy switches it off, and no connections", () => {
  const off = new Admission(() => ({
    mode: "off",
    concurrentMax: Number.POSITIVE_INFINITY,
    isSheddable: undefined,
  }));
  expect(off.selects(service)).toBe(false);
  const tcp = { ...arrival(), head: { ...arrival().head, kind: "tcp" as const } };
  expect(admit({ concurrentMax: 1 }, [tcp, tcp, tcp]).verdicts).toEqual(Array(3).fill(undefined));
});

it("counts the requests of all threads, but only until they are answered", () => {
  const memory = createSharedMemory();
  const settings = { mode: "off", concurrentMax: 1, isSheddable: undefined } as const;
  const ofThread = (thread: number) =>
    new Admission(() => settings, new MemoryNumbers(memory, thread));
  const [one, other] = [ofThread(0), ofThread(1)];
  expect(one.check(arrival(), at(0))).toBeUndefined();
  expect(other.check(arrival(), at(0))?.short).toBe("overloaded");
  one.onAnswered(ended(101), at(1));
  expect(other.check(arrival(), at(1))).toBeUndefined();
});
