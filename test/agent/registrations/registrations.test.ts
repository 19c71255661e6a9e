import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { RunCheck } from "../../../agent/registrations/checks/run-check.ts";
import type { RegistrationsChange } from "../../../agent/registrations/registrations.ts";
import { Registrations } from "../../../agent/registrations/registrations.ts";
import { readRegistration } from "../../../agent/registrations/schema.ts";
import type { TargetLimits } from "../../../agent/registrations/target-limits.ts";
import { serviceKey } from "../../../core/names.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { InstanceEntry } from "../../../membership/directory/document.ts";
import { validateOwnContent } from "../../../membership/directory/document-codec.ts";
import { settle, VirtualClock } from "../../support/virtual-clock.ts";

/** A store whose writes complete on `flush`, and that survives the agent. */
class MemoryDisk {
  readonly rows = new Map<string, unknown>();
  held: (() => void)[] = [];
  hold = false;
  broken = false;

  async put(key: string, value: unknown): Promise<void> {
    if (this.broken) throw new Error("disk full");
    if (this.hold) await new Promise<void>((resolve) => this.held.push(resolve));
    this.rows.set(key, structuredClone(value));
  }

  async delete(key: string): Promise<void> {
    if (this.broken) throw new Error("disk full");
    this.rows.delete(key);
  }

  all(): Iterable<readonly [string, unknown]> {
    return [...this.rows];
  }

  release(): void {
    for (const resolve of this.held.splice(0)) resolve();
  }
}

function read(input: Record<string, unknown>) {
  const result = readRegistration({ name: "web", ports: [{ port: 8080 }], ...input });
  if (!result.ok) throw new Error(JSON.stringify(result.problems));
  return result.registration;
}

function setUp(disk = new MemoryDisk(), allowExecChecks = false, targetLimits?: TargetLimits) {
  const clock = new VirtualClock();
  const changes: RegistrationsChange[] = [];
  const events: string[] = [];
  const answers = { ok: true };
  let runs = 0;
  const runCheck: RunCheck = async () => {
    runs += 1;
    return { ok: answers.ok, message: answers.ok ? "up" : "down" };
  };
  const registrations = new Registrations({
    clock,
    random: new SeededRandom(1),
    store: disk,
    agentName: "a",
    allowExecChecks,
    targetLimits,
    onChange: (change) => changes.push(change),
    onEvent: (event) => events.push(`${event.type} ${event.key}`),
    runCheck,
  });
  return { clock, disk, changes, events, answers, registrations, runs: () => runs };
}

function faultOf(instances: readonly InstanceEntry[]): string | undefined {
  const place = { bind: "", link: "", zone: "", region: "", labels: {}, version: "" };
  return validateOwnContent({ name: "a", ...place, certificate: new Uint8Array(), instances });
}

const web = serviceKey("default", "web");

describe("Registrations", () => {
  it("are acknowledged only once stored and published", async () => {
    const { disk, changes, registrations } = setUp();
    disk.hold = true;
    let acknowledged = false;
    const pending = registrations.register(read({})).then(() => {
      acknowledged = true;
    });
    await settle();
    expect([acknowledged, changes.length]).toEqual([false, 0]);
    expect(registrations.target(web, "a-8080", 80)).toBeUndefined();
    disk.release();
    await pending;
    expect(disk.rows.has("default/web/a-8080")).toBe(true);
    expect(changes.at(-1)?.entries.map((entry) => entry.id)).toEqual(["a-8080"]);
    expect(registrations.target(web, "a-8080", 80)).toEqual({ host: "127.0.0.1", port: 8080 });
    expect(registrations.target(web, "a-8080", 81)).toBeUndefined();
  });

  it("of a platform replace each other, beside those of others, and are refused one by one", async () => {
    const { disk, changes, registrations } = setUp();
    await registrations.declare([read({ id: "declared" })]);
    const [one, two, taken] = [read({ id: "one" }), read({ id: "two" }), read({ id: "declared" })];
    const refused = await registrations.offer([taken, one]);
    expect([...refused]).toEqual([
      [taken, "default/web/declared is registered with this agent already"],
    ]);
    await registrations.offer([two]);
    await registrations.declare([read({ id: "declared" })]);
    expect(changes.at(-1)?.entries.map(({ id }) => id)).toEqual(["declared", "two"]);
    const published = changes.length;
    await registrations.offer([two]);
    expect([changes.length, disk.rows.size]).toEqual([published, 0]);
    await expect(registrations.deregister(web, "two")).rejects.toThrow("is a container or a pod");
  });

  it("do not change if the disk fails", async () => {
    const { disk, changes, registrations } = setUp();
    disk.broken = true;
    await expect(registrations.register(read({}))).rejects.toThrow("disk full");
    expect([registrations.list().length, changes.length]).toEqual([0, 0]);
    disk.broken = false;
    await registrations.register(read({}));
    disk.broken = true;
    await expect(registrations.deregister(web, "a-8080")).rejects.toThrow("disk full");
    expect(registrations.get(web, "a-8080")).toBeDefined();
  });

  it("survive a restart if acknowledged", async () => {
    const first = setUp();
    const check = { type: "http", path: "/up", intervalMs: 700 };
    await first.registrations.register(read({ id: "one", check, tags: { a: "1" }, weight: 3 }));
    await first.registrations.register(read({ id: "two", unix: "/run/x.sock", ports: undefined }));
    const before = first.registrations.list().map((instance) => instance.entry);
    await first.registrations.close();

    const second = setUp(first.disk);
    second.disk.rows.set("default/web/torn", { name: "web", ports: "garbage" });
    expect(await second.registrations.restore()).toEqual(["default/web/torn"]);
    expect(second.registrations.list().map((instance) => instance.entry)).toEqual(before);
    expect(second.changes.at(-1)?.failing).toEqual(["default/web/one"]);
    await second.clock.pass(0);
    expect(second.changes.at(-1)?.failing).toEqual([]);
  });

  it("are published in batches, before they are acknowledged", async () => {
    const { changes, registrations } = setUp();
    const seen = await Promise.all(
      Array.from({ length: 50 }, async (_, at) => {
        await registrations.register(read({ id: `i${at}` }));
        return changes.at(-1)?.entries.some((entry) => entry.id === `i${at}`);
      }),
    );
    expect(seen.every(Boolean)).toBe(true);
    expect(changes.length).toBeLessThan(10);
  });

  it("are updated by the same id without resetting the check", async () => {
    const { clock, registrations, events, runs } = setUp();
    const check = { type: "tcp" };
    const first = await registrations.register(read({ id: "one", check }));
    expect([first.created, first.instance.health]).toEqual([true, "failing"]);
    await clock.pass(0);
    const second = await registrations.register(read({ id: "one", check, weight: 9 }));
    expect([second.created, second.instance.health]).toEqual([false, "passing"]);
    expect(runs()).toBe(1);
    const moved = await registrations.register(read({ id: "one", check, ports: [{ port: 9 }] }));
    expect(moved.instance.health).toBe("failing");
    expect(events).toEqual([
      "registered default/web/one",
      "health default/web/one",
      "updated default/web/one",
      "updated default/web/one",
    ]);
  });

  it("keep the order of operations on an instance even if the disk is slow", async () => {
    const { disk, registrations } = setUp();
    disk.hold = true;
    const first = registrations.register(read({ id: "one", weight: 1 }));
    const second = registrations.register(read({ id: "one", weight: 2 }));
    const gone = registrations.deregister(web, "one");
    const last = registrations.register(read({ id: "one", weight: 3 }));
    for (let turn = 0; turn < 5; turn += 1) {
      disk.release();
      await settle();
    }
    await Promise.all([first, second, gone, last]);
    expect((await last).created).toBe(true);
    expect(registrations.get(web, "one")?.entry.weight).toBe(3);
    expect(disk.rows.get("default/web/one")).toMatchObject({ weight: 3 });
  });

  it("expire if their lease is not renewed, even across a restart", async () => {
    const { clock, disk, events, changes, registrations } = setUp();
    await registrations.register(read({ id: "one", leaseMs: 5_000 }));
    expect(disk.rows.size).toBe(0);
    await clock.pass(4_000);
    registrations.report(web, "one", true);
    await clock.pass(4_000);
    await registrations.register(read({ id: "one", leaseMs: 5_000 }));
    await clock.pass(4_999);
    expect(registrations.get(web, "one")).toBeDefined();
    await clock.pass(1);
    await settle();
    expect(events.at(-1)).toBe("expired default/web/one");
    expect(changes.at(-1)?.entries).toEqual([]);
  });

  it("can switch between a lease and storage with an update", async () => {
    const { clock, disk, registrations } = setUp();
    await registrations.register(read({ id: "one" }));
    await registrations.register(read({ id: "one", leaseMs: 5_000 }));
    expect(disk.rows.size).toBe(0);
    await registrations.register(read({ id: "one" }));
    expect(disk.rows.size).toBe(1);
    await clock.pass(60_000);
    expect(registrations.get(web, "one")).toBeDefined();
  });

  it("follow the application's reports with a ttl check", async () => {
    const { clock, changes, registrations } = setUp();
    await registrations.register(read({ id: "one", check: { type: "ttl", ttlMs: 1_000 } }));
    expect(registrations.report(web, "one", true, "fine").health).toBe("passing");
    expect(registrations.report(web, "one", false, "out of disk").checkStatus).toMatchObject({
      health: "failing",
      message: "out of disk",
    });
    registrations.report(web, "one", true);
    await settle();
    expect(changes.at(-1)?.failing).toEqual([]);
    await clock.pass(1_000);
    await settle();
    expect(changes.at(-1)?.failing).toEqual(["default/web/one"]);
  });

  it("explain what a report requires", async () => {
    const { registrations } = setUp();
    await registrations.register(read({ id: "one" }));
    expect(() => registrations.report(web, "one", true)).toThrow("a ttl check or a lease");
    expect(() => registrations.report(web, "two", true)).toThrow('no instance "two"');
    await expect(registrations.deregister(web, "two")).rejects.toMatchObject({
      short: "not_found",
    });
  });

  it("may have exec checks over the local API only if enabled", async () => {
    const check = { type: "exec", command: "true" };
    const refused = setUp().registrations.register(read({ check }));
    await expect(refused).rejects.toMatchObject({ short: "forbidden" });
    const allowed = setUp(new MemoryDisk(), true);
    await allowed.registrations.register(read({ check }));

    const restarted = setUp(allowed.disk);
    await restarted.registrations.restore();
    await restarted.clock.pass(60_000);
    expect(restarted.runs()).toBe(0);
    const [instance] = restarted.registrations.list();
    expect(instance?.health).toBe("failing");
    expect(instance?.checkStatus?.message).toContain("--enable-exec-checks");
  });

  it("are refused beyond the directory's limits, even if concurrent", async () => {
    const { changes, registrations } = setUp();
    const tags = Object.fromEntries(
      Array.from({ length: 32 }, (_, at) => [`tag${at}`, "x".repeat(255)]),
    );
    const results = await Promise.allSettled(
      Array.from({ length: 130 }, (_, at) => registrations.register(read({ id: `i${at}`, tags }))),
    );
    const accepted = results.filter((result) => result.status === "fulfilled").length;
    expect(accepted).toBeGreaterThan(20);
    expect(accepted).toBeLessThan(110);
    expect(registrations.list()).toHaveLength(accepted);
    const refusals = results.filter((result) => result.status === "rejected");
    expect(refusals[0]?.reason).toMatchObject({ short: "too_large" });
    expect(faultOf(changes.at(-1)?.entries ?? [])).toBeUndefined();
    await registrations.register(read({ id: "i0" }));
    await registrations.register(read({ id: "small" }));
  });

  it("are never acknowledged if the directory would refuse them", async () => {
    const label = fc.stringMatching(/^[a-z][a-z0-9-]{0,61}[a-z0-9]$/);
    const text = fc.string({ unit: "binary", maxLength: 300 });
    const port = fc.integer({ min: 1, max: 65_535 });
    const input = fc.record({
      name: label,
      id: label,
      ports: fc.array(fc.record({ port, servicePort: port }), { minLength: 1, maxLength: 16 }),
      version: text,
      weight: fc.integer({ min: 0, max: 2_000 }),
      tags: fc.dictionary(label, text),
    });
    await fc.assert(
      fc.asyncProperty(input, async (given) => {
        const result = readRegistration(given);
        if (!result.ok) return;
        const { changes, registrations } = setUp();
        await registrations.register(result.registration);
        expect(faultOf(changes.at(-1)?.entries ?? [])).toBeUndefined();
      }),
    );
  });

  it("in the configuration cannot be changed over the local API", async () => {
    const { disk, events, registrations } = setUp();
    await registrations.register(read({ id: "one" }));
    await registrations.declare([read({ id: "one", weight: 5 }), read({ id: "two" })]);
    expect(disk.rows.size).toBe(0);
    const update = registrations.register(read({ id: "one" }));
    await expect(update).rejects.toMatchObject({ short: "conflict" });
    await expect(registrations.deregister(web, "two")).rejects.toThrow("reload");

    events.length = 0;
    await registrations.declare([read({ id: "two" })]);
    expect(events).toEqual(["deregistered default/web/one"]);
    expect(registrations.list().map(({ id, origin }) => [id, origin])).toEqual([["two", "config"]]);
    const twice = registrations.declare([read({ id: "x" }), read({ id: "x" })]);
    await expect(twice).rejects.toMatchObject({ short: "config_invalid" });
  });

  it("in the configuration may always have exec checks", async () => {
    const { clock, registrations, runs } = setUp();
    await registrations.declare([read({ check: { type: "exec", command: "true" } })]);
    await clock.pass(0);
    expect(runs()).toBe(1);
  });

  describe("if other users may register", () => {
    const limits = { folder: "/run/targets" };
    const inside = { id: "in", unix: "/run/targets/shop/web.sock", ports: undefined };

    it("accept loopback ports, and sockets in the configured directory", async () => {
      const { registrations } = setUp(undefined, false, limits);
      await registrations.register(read({}));
      await registrations.register(read({ id: "v6", address: "[::1]:1", ports: undefined }));
      await registrations.register(read(inside));
      expect(registrations.target(web, "in", 80)).toEqual({
        unix: inside.unix,
        within: limits.folder,
      });
    });

    it.each([
      { unix: "/run/docker.sock" },
      { unix: "/run/targets/../docker.sock" },
      { unix: "/run/targets-of-others/x.sock" },
      { address: "10.0.0.1:80" },
      { address: "0.0.0.0:80" },
      { address: "db.localhost:80" },
      { address: "metadata.internal:80" },
    ])("refuse %j, unless declared in the configuration", async (place) => {
      const { disk, registrations } = setUp(undefined, false, limits);
      const registration = read({ ...place, ports: undefined, id: "one" });
      const refusal = { short: "forbidden", message: expect.stringContaining("--socket-group") };
      await expect(registrations.register(registration)).rejects.toMatchObject(refusal);
      expect([disk.rows.size, registrations.list().length]).toEqual([0, 0]);
      await registrations.declare([registration]);
      expect(registrations.list()).toHaveLength(1);
    });

    /** A row as releases without limits have stored it. */
    function storedWithoutLimits(place: object): MemoryDisk {
      const disk = new MemoryDisk();
      const rest = { protocol: "http", version: "", weight: 1, tags: {}, servicePort: 80 };
      disk.rows.set("default/web/in", {
        namespace: "default",
        name: "web",
        id: "in",
        ...rest,
        ...place,
      });
      return disk;
    }

    it.each([
      [{ unix: "/run/web.sock" }, undefined, { unix: "/run/web.sock" }],
      [{ unix: "/run/web.sock" }, limits.folder, { unix: "/run/web.sock" }],
      [{ address: "10.0.0.1:80" }, undefined, { host: "10.0.0.1", port: 80 }],
    ])("keep %j in use if it was stored without limits", async (place, folder, target) => {
      const { registrations } = setUp(storedWithoutLimits(place), false, { folder });
      expect(await registrations.restore()).toEqual([]);
      expect(registrations.target(web, "in", 80)).toEqual(target);
      const another = read({ ...place, ports: undefined, id: "new" });
      await expect(registrations.register(another)).rejects.toMatchObject({ short: "forbidden" });
    });

    it.each(["this release", "a release that did not store the directory"])(
      "never follow links out of the directory for a socket that %s admitted",
      async (release) => {
        const isOld = release !== "this release";
        const disk = isOld ? storedWithoutLimits({ unix: inside.unix }) : new MemoryDisk();
        if (!isOld) await setUp(disk, false, limits).registrations.register(read(inside));
        const guarded = { unix: inside.unix, within: limits.folder };
        for (const later of [limits, undefined]) {
          const { registrations } = setUp(disk, false, later);
          await registrations.restore();
          expect(registrations.target(web, "in", 80)).toEqual(guarded);
        }
        for (const folder of [undefined, "/run/elsewhere"]) {
          const { registrations, events } = setUp(disk, false, { folder });
          expect(await registrations.restore()).toEqual(["default/web/in"]);
          expect([events, disk.rows.size]).toEqual([["refused default/web/in"], 1]);
        }
      },
    );
  });

  it("leave no timer behind", async () => {
    const { clock, registrations } = setUp();
    await registrations.register(read({ id: "one", leaseMs: 5_000, check: { type: "tcp" } }));
    await registrations.register(read({ id: "two", check: { type: "ttl" } }));
    registrations.report(web, "two", true);
    await clock.pass(0);
    await registrations.close();
    await settle();
    expect(clock.pending).toBe(0);
  });
});
