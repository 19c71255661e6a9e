import { describe, expect, it } from "vitest";
import { Expiry } from "../../../agent/identity/expiry.ts";
import { Log } from "../../../agent/telemetry/log.ts";
import { MetricsRegistry } from "../../../agent/telemetry/metrics.ts";
import { issueCertificate } from "../../../core/trust/certificate.ts";
import type { NodeIdentity } from "../../../transport/identity/node-identity.ts";
import { KeySigner, newSeed } from "../../../transport/identity/signing.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const DAY_MS = 86_400_000;
const signer = new KeySigner(newSeed());

function identity(notBefore: number, lifeMs: number, dev = false): NodeIdentity {
  const certificate = issueCertificate(
    {
      trustDomain: "example.org",
      peer: signer.id,
      name: "a",
      zone: "",
      region: "",
      services: [],
      notBefore,
      notAfter: notBefore + lifeMs,
      serial: "1",
    },
    signer,
  );
  return { certificate, dev } as NodeIdentity;
}

function setUp(lifeMs: number, dev = false) {
  const clock = new VirtualClock();
  const start = clock.wall();
  const told: { readonly day: number; readonly level: string; readonly text: string }[] = [];
  const write = (line: string) => {
    const { level, msg } = JSON.parse(line);
    told.push({ day: (clock.wall() - start) / DAY_MS, level, text: msg });
  };
  const sink = { write, flush: async () => undefined };
  const logger = new Log({ level: "info", sink, readable: false }).root;
  const registry = new MetricsRegistry();
  const expiry = new Expiry(identity(start, lifeMs, dev), { clock, logger, registry });
  return { clock, start, told, registry, expiry };
}

describe("an agent's own certificate", () => {
  it("causes warnings after two thirds of its validity, and at each half of the remaining time", async () => {
    const { clock, told, expiry } = setUp(90 * DAY_MS);
    await clock.pass(90 * DAY_MS - 1);
    expect(told.slice(0, 4).map(({ day }) => day)).toEqual([60, 75, 82.5, 86.25]);
    expect(told.every(({ level }) => level === "warn")).toBe(true);
    expect(told[0]?.text).toMatch(/expires at 2024-.*ca issue --renew.*grapevine reload/);
    expect(expiry.isOver).toBe(false);
    const before = told.length;
    await clock.pass(10 * DAY_MS);
    expect(expiry.isOver).toBe(true);
    expect(told.slice(before)).toMatchObject([{ level: "error", day: 90 }]);
  });

  it("is checked against the wall clock, which includes time asleep", async () => {
    const { clock, told } = setUp(90 * DAY_MS);
    clock.sleep(70 * DAY_MS);
    await clock.pass(3_600_000);
    expect(told).toHaveLength(1);
  });

  it("causes no warnings after a renewal until the new one is about to expire", async () => {
    const { clock, start, told, registry, expiry } = setUp(30 * DAY_MS);
    await clock.pass(21 * DAY_MS);
    expect(told).toHaveLength(1);
    expiry.watch(identity(clock.wall(), 90 * DAY_MS));
    await clock.pass(59 * DAY_MS);
    expect([told.length, expiry.isOver]).toEqual([1, false]);
    const metric = /^grapevine_certificate_expiry_timestamp_seconds (.*)$/m;
    expect(Number(metric.exec(registry.expose())?.[1])).toBe((start + 111 * DAY_MS) / 1_000);
    await clock.pass(2 * DAY_MS);
    expect(told).toHaveLength(2);
    expiry.stop();
    expect(clock.pending).toBe(0);
  });

  it("of a development agent is renewed by a restart", async () => {
    const { clock, told } = setUp(DAY_MS, true);
    await clock.pass(0.7 * DAY_MS);
    expect(told[0]?.text).toContain("restart the agent");
  });
});
