/**
 * Complete nodes whose wall clocks jump by a year. While a clock is wrong, certificates are refused
 * with a clear reason, but membership and existing documents are unaffected. Everything recovers
 * once the clock is correct.
 */
import { describe, expect, it } from "vitest";
import type { ServiceKey } from "../../core/types.ts";
import { instance } from "../membership/directory/directory-mesh.ts";
import { ask, type Host, mesh, SERVICE, YEAR_MS } from "./memory-hosts.ts";

const statesOf = (host: Host) => [...host.node.view().members.values()].map(({ state }) => state);
const ALIVE = ["alive", "alive", "alive"];

describe("a wall clock that jumps", () => {
  it("a year ahead on one host makes it refuse its peers, until the clock is corrected", async () => {
    const { clock, a, b, c } = await mesh();
    expect(await ask(a, clock)).toBe("head 200,end");
    a.clock.wrongByMs = YEAR_MS;
    await clock.pass(20_000);
    expect([...a.refusals].join()).toMatch(/certificate of "b" expired at \d{4}-\d\d-\d\d/);
    expect(a.linkEnds.join()).toContain("certificate has expired");
    expect(await ask(a, clock)).toMatch(/^error /);
    expect(await ask(c, clock)).toBe("head 200,end");
    b.node.setInstances([instance("web", "b-80"), instance("api", "b-81")], []);
    await clock.pass(60_000);
    a.clock.wrongByMs = 0;
    await clock.pass(90_000);
    for (const host of [a, b, c]) expect(statesOf(host)).toEqual(ALIVE);
    expect(await ask(a, clock)).toBe("head 200,end");
    expect(a.node.view().services.has("default/api" as ServiceKey)).toBe(true);
  });

  it("back, or ahead within the validity of certificates, affects neither links nor membership", async () => {
    const { clock, a, b, c } = await mesh();
    expect(await ask(a, clock)).toBe("head 200,end");
    for (const jump of [-YEAR_MS, YEAR_MS / 8]) {
      for (const host of [a, b, c]) host.clock.wrongByMs = jump;
      await clock.pass(30_000);
      for (const host of [a, b, c]) {
        expect(statesOf(host)).toEqual(ALIVE);
        expect(host.deaths).toEqual([]);
      }
      expect(await ask(a, clock)).toBe("head 200,end");
      b.node.setInstances([instance("web", "b-80", { version: String(jump) })], []);
      await clock.pass(30_000);
    }
    for (const host of [a, b, c]) host.clock.wrongByMs = 0;
    await clock.pass(90_000);
    expect(await ask(c, clock)).toBe("head 200,end");
    const seen = [...(c.node.view().services.get(SERVICE)?.instances.values() ?? [])];
    expect(seen.map(({ version }) => version)).toEqual([String(YEAR_MS / 8)]);
  });
});
