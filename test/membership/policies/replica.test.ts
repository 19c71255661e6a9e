import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { PolicyKey, PolicyObject } from "../../../core/policy.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { Millis, NodeId, WallMillis } from "../../../core/types.ts";
import { encodePolicyPacket } from "../../../membership/policies/packets.ts";
import { excessOf } from "../../../membership/policies/policy-limits.ts";
import { PolicyStore } from "../../../membership/policies/policy-store.ts";
import { type PolicyOutput, PolicyReplica } from "../../../membership/policies/replica.ts";
import {
  acceptPolicy,
  nextVersion,
  type PolicyStatement,
  readPolicy,
  signPolicy,
} from "../../../membership/policies/statement.ts";
import { fakeSigner, fakeVerifier, nodeId } from "../directory/directory-mesh.ts";

const KEY: PolicyKey = { group: "g", kind: "HTTPRoute", namespace: "shop", name: "orders" };
const DAY_MS = 86_400_000;

/** An agent whose store is accessed through packets alone. */
class Host {
  readonly id: NodeId;
  readonly replica: PolicyReplica;
  readonly sent: { readonly to: NodeId; readonly packet: Uint8Array }[] = [];
  readonly refused: string[] = [];
  readonly kept = new Map<string, Uint8Array>();
  readonly out: PolicyOutput;
  changes = 0;

  constructor(name: string, mayDecide = true) {
    this.id = nodeId(name);
    this.replica = new PolicyReplica({
      random: new SeededRandom(name.charCodeAt(0)),
      verifier: fakeVerifier,
      checkCertificate: () => {
        return { ok: true, mayOffer: () => true, mayDecide: () => mayDecide };
      },
      isReadable: (object) => !("telepathy" in object),
    });
    this.out = {
      send: (to, packet) => this.sent.push({ to, packet }),
      persist: (hash, message) => {
        if (message === undefined) this.kept.delete(hash);
        else this.kept.set(hash, message);
      },
      changed: () => {
        this.changes += 1;
      },
      refused: (reason) => this.refused.push(reason),
    };
  }

  edit(object: PolicyObject | null, wall = 1 as WallMillis): PolicyStatement {
    const statement = version(this, this.replica.store.versions(KEY), object, wall);
    this.replica.accept([statement], 0 as Millis, this.out);
    return statement;
  }

  get enforced(): unknown {
    return this.replica.enforced().map(({ object }) => object["v"]);
  }

  get current(): unknown {
    return this.replica.documents().map(({ object }) => object["v"]);
  }
}

function version(
  host: Host,
  previous: readonly PolicyStatement[],
  object: PolicyObject | null,
  wall: WallMillis,
  name = KEY.name,
): PolicyStatement {
  const draft = nextVersion(previous, { ...KEY, name }, object, wall);
  if (draft === undefined) throw new Error("nothing to change");
  const signer = fakeSigner(host.id);
  const none = new Uint8Array();
  const message = acceptPolicy(signPolicy(draft, none, signer), wall, none, signer);
  const statement = readPolicy(message);
  if (typeof statement === "string") throw new Error(statement);
  return statement;
}

/** Delivers packets until none is left. */
function settle(hosts: readonly Host[], wall = 1 as WallMillis): number {
  let packets = 0;
  for (;;) {
    const batch = hosts.flatMap((from) => from.sent.splice(0).map((each) => ({ from, ...each })));
    if (batch.length === 0) return packets;
    packets += batch.length;
    expect(packets).toBeLessThan(10_000);
    for (const { from, to, packet } of batch) {
      const host = hosts.find(({ id }) => id === to);
      host?.replica.onPacket(from.id, packet, 0 as Millis, wall, host.out);
    }
  }
}

function connect(hosts: readonly Host[]): void {
  for (const host of hosts) {
    for (const peer of hosts) {
      if (peer !== host) host.replica.onPeerUp(peer.id, 0 as Millis, host.out);
    }
  }
}

describe("policies", () => {
  it("reach all agents, including those that join later or missed a packet", () => {
    const hosts = ["a", "b", "c"].map((name) => new Host(name));
    connect(hosts);
    expect(settle(hosts)).toBe(0);
    hosts[0]?.edit({ v: 1 });
    settle(hosts);
    expect(hosts.map(({ current }) => current)).toEqual([[1], [1], [1]]);
    expect(hosts.map(({ replica }) => replica.behind.size)).toEqual([0, 0, 0]);
    hosts[1]?.edit({ v: 2 });
    for (const host of hosts) host.sent.length = 0;
    const all = [...hosts, new Host("d")];
    connect(all);
    settle(all);
    expect(all.map(({ current }) => current)).toEqual([[2], [2], [2], [2]]);
    expect(new Set(all.map(({ replica }) => replica.store.root())).size).toBe(1);
  });

  it("are awaited by a starting agent while a peer has more of them", () => {
    const [old, started] = [new Host("a"), new Host("b")];
    old.edit({ v: 1 });
    connect([old, started]);
    expect(started.replica.isCatchingUp).toBe(false);
    const [root] = old.sent.splice(0);
    const { packet } = root as { packet: Uint8Array };
    started.replica.onPacket(old.id, packet, 0 as Millis, 1 as WallMillis, started.out);
    expect(started.replica.isCatchingUp).toBe(true);
    settle([old, started]);
    expect([started.replica.isCatchingUp, started.current]).toEqual([false, [1]]);
  });

  it("are compared periodically, because a push may be lost", () => {
    const [a, b] = [new Host("a"), new Host("b")];
    connect([a, b]);
    a.edit({ v: 1 });
    a.sent.length = 0;
    const deadline = a.replica.nextDeadline() as Millis;
    expect(deadline).toBeLessThan(10_000);
    a.replica.onDeadline(deadline, 1 as WallMillis, a.out);
    settle([a, b]);
    expect(b.current).toEqual([1]);
  });

  it("from two concurrent edits are both kept, and the same one is in force everywhere", () => {
    const [a, b] = [new Host("a"), new Host("b")];
    a.edit({ v: 1 });
    connect([a, b]);
    settle([a, b]);
    a.edit({ v: "a" });
    b.edit({ v: "b" });
    settle([a, b]);
    expect(a.current).toEqual(b.current);
    expect(a.replica.store.versions(KEY)).toHaveLength(2);
    b.edit({ v: "both" });
    settle([a, b]);
    expect(a.current).toEqual(["both"]);
    expect(a.replica.store.versions(KEY)).toHaveLength(1);
  });

  it("survive a deletion concurrent with an edit, but no other", () => {
    const [a, b] = [new Host("a"), new Host("b")];
    connect([a, b]);
    a.edit({ v: 1 });
    settle([a, b]);
    a.edit(null);
    b.edit({ v: 2 });
    settle([a, b]);
    expect([a.current, b.current]).toEqual([[2], [2]]);
    a.edit(null);
    settle([a, b]);
    expect([a.current, b.current]).toEqual([[], []]);
  });

  it("are refused without the permission to sign them, and not requested again", () => {
    const [a, b] = [new Host("a"), new Host("b", false)];
    connect([a, b]);
    a.edit({ v: 1 });
    settle([a, b]);
    expect(b.refused).toEqual([
      expect.stringContaining("permits policies for nothing, not for shop/orders"),
    ]);
    connect([a, b]);
    settle([a, b]);
    expect([b.current, b.refused.length]).toEqual([[], 1]);
  });

  it("with a forged signature or a future receipt are refused", () => {
    const [a, b] = [new Host("a"), new Host("b")];
    connect([a, b]);
    a.edit({ v: 1 }, DAY_MS as WallMillis);
    settle([a, b]);
    expect(b.refused).toEqual(["it was accepted in the future"]);
    const statement = a.edit({ v: 2 });
    const forged = new Uint8Array(statement.message);
    forged[10] = (forged[10] as number) ^ 1;
    const read = readPolicy(forged);
    expect(typeof read === "string" ? read : b.replica.validate(read)).toMatch(/receipt is not/);
  });

  it("that a newer version wrote leave the last readable one in effect, after a restart too", () => {
    const a = new Host("a");
    for (const v of [1, 2]) a.edit({ v });
    for (const v of [3, 4]) a.edit({ v, telepathy: true });
    expect([a.current, a.enforced, a.kept.size]).toEqual([[4], [2], 2]);
    for (const messages of [[...a.kept.values()], [...a.kept.values()].reverse()]) {
      const b = new Host("b");
      expect(messages.map((message) => b.replica.restore(message))).toEqual([true, true]);
      expect([b.current, b.enforced]).toEqual([[4], [2]]);
      expect(b.replica.store.root()).toBe(a.replica.store.root());
    }
    a.edit({ v: 5 });
    expect([a.current, a.enforced, a.kept.size]).toEqual([[5], [5], 1]);
    a.edit({ v: 6, telepathy: true });
    a.edit(null);
    a.edit({ v: 7, telepathy: true });
    expect([a.enforced, a.kept.size]).toEqual([[7], 1]);
  });

  it("are restored from disk, without replaced versions", () => {
    const a = new Host("a");
    a.edit({ v: 1 });
    a.edit({ v: 2 });
    expect(a.kept.size).toBe(1);
    const again = new Host("a");
    for (const message of a.kept.values()) expect(again.replica.restore(message)).toBe(true);
    expect(again.current).toEqual([2]);
  });

  it("withstand arbitrary packets", () => {
    const a = new Host("a");
    a.replica.onPeerUp(nodeId("x"), 0 as Millis, a.out);
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
        a.replica.onPacket(nodeId("x"), bytes, 0 as Millis, 1 as WallMillis, a.out);
      }),
    );
  });
});

describe("versions of one object", () => {
  it("increase the generation for changes of the spec, not of the labels", () => {
    const a = new Host("a");
    const generations = [
      { spec: 1 },
      { spec: 1, metadata: { labels: {} } },
      { metadata: {}, spec: 2 },
      null,
      { spec: 3 },
    ].map((object) => a.edit(object).generation);
    expect(generations).toEqual([1, 1, 2, 3, 1]);
    expect(nextVersion(a.replica.store.versions(KEY), KEY, { spec: 3 }, 1 as WallMillis)).toBe(
      undefined,
    );
  });

  it("converge in whatever order they arrive", () => {
    const step = fc.record({
      host: fc.nat(2),
      object: fc.option(fc.nat(3).map((v) => ({ v }))),
      exchange: fc.option(fc.nat(2)),
    });
    fc.assert(
      fc.property(
        fc.array(step, { maxLength: 12 }),
        fc.infiniteStream(fc.nat()),
        (steps, draws) => {
          const hosts = ["a", "b", "c"].map((name) => new Host(name));
          const all: PolicyStatement[] = [];
          for (const { host, object, exchange } of steps) {
            const editor = hosts[host] as Host;
            const previous = editor.replica.store.versions(KEY);
            if (nextVersion(previous, KEY, object, 1 as WallMillis) !== undefined) {
              all.push(editor.edit(object));
            }
            const other = exchange === null ? undefined : hosts[exchange];
            for (const statement of previous) other?.replica.restore(statement.message);
          }
          const store = (statements: readonly PolicyStatement[]) => {
            const into = new PolicyStore();
            for (const each of statements) if (into.noveltyOf(each) === "new") into.put(each);
            return into.versions(KEY).map(({ hash }) => hash);
          };
          const shuffled = all
            .map((statement) => ({ statement, draw: draws.next().value as number }))
            .sort((one, other) => one.draw - other.draw)
            .map(({ statement }) => statement);
          expect(store(shuffled)).toEqual(store(all));
        },
      ),
    );
  });

  it("drop a deletion after some months", () => {
    const a = new Host("a");
    a.edit({ v: 1 });
    a.edit(null);
    expect(a.replica.store.expire((80 * DAY_MS) as WallMillis)).toHaveLength(0);
    expect(a.replica.store.expire((100 * DAY_MS) as WallMillis)).toHaveLength(1);
    expect(a.replica.store.size).toBe(0);
  });
});

describe("many policies", () => {
  const NOW = 0 as Millis;
  const WALL = 1 as WallMillis;
  const create = (host: Host, name: string) => version(host, [], { v: 1 }, WALL, name);

  /** Fills the store with copies of one statement, which nobody verifies there. */
  function fill({ replica }: Host, count: number, object: PolicyObject | null): void {
    const model = create(new Host("z"), "model");
    for (let at = 0; at < count; at += 1) {
      replica.store.put({ ...model, name: `p${at}`, hash: `${at}`.padStart(32, "0"), object });
    }
  }

  it("leave room for new ones once they are deleted", () => {
    const host = new Host("a");
    fill(host, 8_192, null);
    expect(host.replica.excessOf([create(host, "new")])).toBeUndefined();
    host.edit({ v: 1 });
    expect(host.current).toEqual([1]);
  });

  it("are refused as a batch that would exceed the limit, but may still change", () => {
    const host = new Host("a");
    fill(host, 8_191, { v: 0 });
    const [one, other] = [create(host, "one"), create(host, "other")];
    expect(host.replica.excessOf([one])).toBeUndefined();
    expect(host.replica.excessOf([one, other])?.message).toContain("8193, and the limit is 8192");
    const deletion = { ...one, name: "p0", object: null };
    expect(host.replica.excessOf([one, other, deletion])).toBeUndefined();
  });

  it("converge if two agents reach the limit at once", () => {
    const [a, b] = [new Host("a"), new Host("b")];
    for (const host of [a, b]) fill(host, 8_191, { v: 0 });
    for (const host of [a, b])
      host.replica.accept([create(host, `of-${host.id.toLowerCase()}`)], NOW, host.out);
    connect([a, b]);
    settle([a, b]);
    expect([a, b].map(({ replica }) => replica.documents().length)).toEqual([8_193, 8_193]);
    expect(a.replica.excessOf([create(a, "p1")])).toBeUndefined();
  });

  it("get no new name while an older agent has no room for it, or deletions abound", () => {
    const [host, older] = [new Host("a"), nodeId("b")];
    fill(host, 8_192, null);
    host.replica.onPeerUp(older, NOW, host.out);
    const root = encodePolicyPacket({ kind: "root", root: "0".repeat(32), isRoomy: false });
    host.replica.onPacket(older, root, NOW, WALL, host.out);
    expect(host.replica.excessOf([create(host, "new")])?.agents).toEqual([older]);
    expect(host.replica.excessOf([create(host, "p1")])).toBeUndefined();
    const after = { objects: 1, names: 49_153, bytes: 0 };
    expect(excessOf({ ...after, names: 49_152 }, after, [])?.message).toContain("reuse the names");
  });

  it("that a peer does not take are reported", () => {
    const [a, b] = [new Host("a"), new Host("b")];
    a.edit({ v: 1 });
    connect([a, b]);
    const have = encodePolicyPacket({ kind: "have", hashes: [] });
    for (const now of [0, 20_000, 40_000, 60_000]) {
      a.replica.onPacket(b.id, have, now as Millis, WALL, a.out);
    }
    expect(a.refused).toEqual([expect.stringContaining(`agent ${b.id} does not take 1 of`)]);
  });

  it("are fetched and put in force in a few steps, for which a starting agent waits", () => {
    const [a, b] = [new Host("a"), new Host("b")];
    const many = Array.from({ length: 400 }, (_, at) =>
      version(a, [], { v: "x".repeat(5_000) }, WALL, `p${at}`),
    );
    a.replica.accept(many, NOW, a.out);
    connect([a, b]);
    for (let now = 0; b.replica.store.size < many.length || b.replica.isCatchingUp; now += 1) {
      for (const [from, to] of [
        [a, b],
        [b, a],
      ] as const) {
        for (const { packet } of from.sent.splice(0)) {
          to.replica.onPacket(from.id, packet, now as Millis, WALL, to.out);
        }
      }
      const { size } = b.replica.store;
      if (size > 0 && size < many.length) expect(b.replica.isCatchingUp).toBe(true);
      b.replica.onDeadline(now as Millis, WALL, b.out);
      expect(now).toBeLessThan(100);
    }
    expect(b.changes).toBeLessThan(14);
  });
});
