import { describe, expect, it } from "vitest";
import { Maintenance } from "../../../agent/registrations/maintenance.ts";
import { serviceKey } from "../../../core/names.ts";
import type { InstanceEntry } from "../../../membership/directory/document.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const WEB = serviceKey("default", "web");
const entry = (id: string, tags: Readonly<Record<string, string>> = {}): InstanceEntry => ({
  namespace: "default",
  name: "web",
  id,
  protocol: "http",
  ports: [80],
  address: "127.0.0.1:8080",
  version: "",
  weight: 1,
  tags,
});
const place = (instance: string) => ({ service: WEB, instance });
const HOST = { service: null, instance: null };

function start(disk: { reasons: Readonly<Record<string, string>> } = { reasons: {} }) {
  const clock = new VirtualClock();
  const offers: { marks: (string | undefined)[]; failing: readonly string[]; host?: string }[] = [];
  const running = { count: 0, idle: 0 };
  const maintenance = new Maintenance({
    clock,
    state: {
      maintenance: () => disk.reasons,
      putMaintenance: async (reasons) => {
        disk.reasons = reasons;
      },
    },
    offer: (entries, failing, host) => {
      const marks = entries.map(({ maintenance: mark }) => mark);
      offers.push({ marks, failing, ...(host === undefined ? {} : { host }) });
    },
    settled: async () => {},
    inFlight: () => running.count,
    active: () => running.count - running.idle,
  });
  return { clock, disk, maintenance, offers, running };
}

describe("maintenance", () => {
  it("is published before the instance is listed as failing", async () => {
    const { maintenance, offers } = start();
    maintenance.onRegistrations({
      entries: [entry("one"), entry("two")],
      failing: ["default/web/two"],
    });
    await maintenance.begin(place("one"), "disk");
    await maintenance.end(place("one"));
    const two = "default/web/two";
    expect(offers).toEqual([
      { marks: [undefined, undefined], failing: [two] },
      { marks: ["disk", undefined], failing: [two] },
      { marks: ["disk", undefined], failing: [two, "default/web/one"] },
      { marks: [undefined, undefined], failing: [two] },
    ]);
  });

  it("of the host covers all current and later registrations", async () => {
    const { maintenance, offers } = start();
    await maintenance.begin(HOST, "");
    maintenance.onRegistrations({ entries: [entry("one")], failing: [] });
    expect(offers.at(-1)).toEqual({ marks: [undefined], failing: ["default/web/one"], host: "" });
    expect(maintenance.covers(WEB, "one")).toBe(true);
    await maintenance.end(HOST);
    expect(offers.at(-1)).toEqual({ marks: [undefined], failing: [] });
    expect(maintenance.covers(WEB, "one")).toBe(false);
  });

  it("survives restarts of the agent and new registrations", async () => {
    const first = start();
    await first.maintenance.begin(place("one"), "disk");
    await first.maintenance.begin(HOST, "kernel");
    const { maintenance, offers } = start(first.disk);
    expect(maintenance.list()).toEqual([
      { ...place("one"), reason: "disk" },
      { ...HOST, reason: "kernel" },
    ]);
    await maintenance.end(HOST);
    maintenance.onRegistrations({ entries: [], failing: [] });
    maintenance.onRegistrations({ entries: [entry("one")], failing: [] });
    expect(offers.at(-1)).toEqual({ marks: ["disk"], failing: ["default/web/one"] });
  });

  it("of several places at once forgets none of them", async () => {
    const { disk, maintenance } = start();
    await Promise.all(["one", "two"].map((id) => maintenance.begin(place(id), id)));
    expect(Object.values(disk.reasons)).toEqual(["one", "two"]);
    expect(maintenance.list().length).toBe(2);
  });

  it("omits its reasons if the agent's documents are full", () => {
    const tags = Object.fromEntries(
      Array.from({ length: 3 }, (_, at) => [`${at}`, "x".repeat(255)]),
    );
    const entries = Array.from({ length: 400 }, (_, at) => entry(`i${at}`, tags));
    const offerWith = (count: number) => {
      const marked = entries.slice(0, count).map(({ id }) => [`${WEB}/${id}`, "y".repeat(256)]);
      const { maintenance, offers } = start({ reasons: Object.fromEntries(marked) });
      maintenance.onRegistrations({ entries, failing: [] });
      const marks = offers.at(-1)?.marks.filter((mark) => mark !== undefined);
      return { failing: offers.at(-1)?.failing.length, marks: marks?.length };
    };
    expect(offerWith(1)).toEqual({ failing: 1, marks: 1 });
    expect(offerWith(200)).toEqual({ failing: 200, marks: 0 });
  });

  it("waits for requests in flight, but not forever", async () => {
    const { clock, maintenance, running } = start();
    running.count = 2;
    const done = maintenance.drained(HOST, 1_000);
    await clock.pass(500);
    running.count = 0;
    await clock.pass(500);
    expect(await done).toBe(0);
    running.count = 1;
    const late = maintenance.drained(HOST, 1_000);
    await clock.pass(1_100);
    expect(await late).toBe(1);
  });
});

describe("a deregistered instance", () => {
  it.each([
    { what: "nothing", count: 0, idle: 0, waitMs: 0 },
    { what: "idle streams", count: 2, idle: 2, waitMs: 1_000 },
    { what: "a request that never ends", count: 2, idle: 1, waitMs: 5_000 },
  ])("with $what in flight is released after $waitMs ms", async ({ count, idle, waitMs }) => {
    const { clock, maintenance, running } = start();
    Object.assign(running, { count, idle });
    const startedAt = clock.now();
    const releasedAt = maintenance.released(WEB, "one").then(() => clock.now());
    await clock.pass(10_000);
    expect((await releasedAt) - startedAt).toBe(waitMs);
  });
});
