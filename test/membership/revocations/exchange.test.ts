import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Revocations, signRevocations } from "../../../core/trust/revocations.ts";
import type { NodeId } from "../../../core/types.ts";
import { RevocationExchange } from "../../../membership/revocations/exchange.ts";
import { idOf, realVerifier, signerOf } from "../../core/trust/authorities.ts";

const AUTHORITIES = [signerOf(idOf("A")), signerOf(idOf("B"))] as const;
const NOW = 5;
const trustDomain = "example.org";
const AGENTS = ["1", "2", "3", "4", "5"].map(idOf);
/**
 * Far more than any exchange needs; without a limit, agents that never stop would hang the test.
 */
const PACKETS_MAX = 2_000;

class Mesh {
  readonly exchanges = new Map<NodeId, RevocationExchange>();
  readonly known = new Map<NodeId, Revocations>();
  readonly changes = new Map<NodeId, number>();
  readonly #roots = new Map<NodeId, NodeId[]>();
  readonly #links = new Set<string>();
  readonly #packets: (readonly [from: NodeId, to: NodeId, packet: Uint8Array])[] = [];
  sent = 0;

  /** The last agent trusts only the first authority. */
  constructor() {
    for (const [at, agent] of AGENTS.entries()) {
      const trusted = AUTHORITIES.slice(0, at === AGENTS.length - 1 ? 1 : 2);
      const roots = trusted.map(({ id }) => id);
      this.#roots.set(agent, roots);
      const known = new Revocations(() => ({ trustDomain, roots, verifier: realVerifier }));
      this.known.set(agent, known);
      this.exchanges.set(agent, new RevocationExchange(known));
    }
  }

  connect(one: NodeId, other: NodeId): void {
    if (one === other || this.#links.has(`${one} ${other}`)) return;
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const) {
      this.#links.add(`${from} ${to}`);
      this.exchanges.get(from)?.onPeerUp(to, this.#output(from));
    }
    this.#deliver();
  }

  publish(agent: NodeId, authority: number, number: number): void {
    const entries = [{ serial: number.toString(16), revokedAt: 1, notAfter: 99 }];
    const signer = AUTHORITIES[authority] as (typeof AUTHORITIES)[0];
    const list = signRevocations({ trustDomain, number, entries }, signer);
    this.exchanges.get(agent)?.accept(list, NOW, this.#output(agent));
    this.#deliver();
  }

  trustBoth(agent: NodeId): void {
    this.#roots.get(agent)?.push(AUTHORITIES[1].id);
    this.exchanges.get(agent)?.onRootsChanged(this.#output(agent));
    this.#deliver();
  }

  numbers(agent: NodeId): readonly number[] {
    return AUTHORITIES.map(({ id }) => this.known.get(agent)?.numberOf(id) ?? 0);
  }

  #output(from: NodeId) {
    return {
      send: (to: NodeId, packet: Uint8Array) => this.#packets.push([from, to, packet]),
      changed: () => this.changes.set(from, (this.changes.get(from) ?? 0) + 1),
    };
  }

  #deliver(): void {
    for (let next = this.#packets.shift(); next !== undefined; next = this.#packets.shift()) {
      const [from, to, packet] = next;
      this.sent += 1;
      expect(this.sent).toBeLessThan(PACKETS_MAX);
      expect(this.exchanges.get(to)?.onPacket(from, packet, NOW, this.#output(to))).toBe("applied");
    }
  }
}

describe("lists of revoked certificates", () => {
  const agent = fc.integer({ min: 0, max: AGENTS.length - 1 });
  const step = fc.oneof(
    fc.record({ connect: fc.tuple(agent, agent) }),
    fc.record({ publish: fc.tuple(agent, fc.nat({ max: 1 }), fc.integer({ min: 1, max: 9 })) }),
  );

  it("reach every connected agent that trusts their authority, whatever the order of events", () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
        const mesh = new Mesh();
        const newest = [0, 0];
        const published: (readonly [authority: NodeId, serial: string])[] = [];
        const at = (index: number) => AGENTS[index] as NodeId;
        for (const each of steps) {
          if ("connect" in each) mesh.connect(at(each.connect[0]), at(each.connect[1]));
          else {
            const [where, authority, number] = each.publish;
            if (where === AGENTS.length - 1 && authority === 1) continue;
            mesh.publish(at(where), authority, number);
            published.push([AUTHORITIES[authority]?.id as NodeId, number.toString(16)]);
            newest[authority] = Math.max(newest[authority] as number, number);
          }
        }
        // In a ring without the agent that distrusts one authority, all other agents can reach each
        // other.
        for (let index = 0; index < AGENTS.length; index += 1) {
          mesh.connect(at(index), at((index + 1) % AGENTS.length));
        }
        mesh.connect(at(0), at(AGENTS.length - 2));
        for (const each of AGENTS.slice(0, -1)) expect(mesh.numbers(each)).toEqual(newest);
        for (const each of AGENTS.slice(0, -1)) {
          const known = mesh.known.get(each);
          expect(published.filter((entry) => !known?.has(...entry, NOW))).toEqual([]);
        }
        expect(mesh.numbers(at(AGENTS.length - 1))).toEqual([newest[0], 0]);
      }),
    );
  });

  it("reach an agent that learns of their root only later", () => {
    const mesh = new Mesh();
    const [first, last] = [AGENTS[0], AGENTS.at(-1)] as [NodeId, NodeId];
    mesh.connect(first, last);
    mesh.publish(first, 1, 7);
    mesh.trustBoth(last);
    expect(mesh.numbers(last)).toEqual([0, 7]);
  });

  it("cost nothing while there are none", () => {
    const mesh = new Mesh();
    for (const each of AGENTS) mesh.connect(AGENTS[0] as NodeId, each);
    expect(mesh.sent).toBe(0);
  });

  it("make an agent check its connections once", () => {
    const mesh = new Mesh();
    for (const each of AGENTS) mesh.connect(AGENTS[0] as NodeId, each);
    mesh.publish(AGENTS[0] as NodeId, 0, 1);
    mesh.publish(AGENTS[1] as NodeId, 0, 1);
    expect([...mesh.changes.values()]).toEqual([1, 1, 1, 1, 1]);
  });

  it("are refused if they are malformed", () => {
    const { exchanges } = new Mesh();
    const exchange = exchanges.get(AGENTS[0] as NodeId);
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 100 }), (noise) => {
        const output = { send: () => undefined, changed: () => expect.unreachable() };
        exchange?.onPacket(AGENTS[1] as NodeId, noise, NOW, output);
      }),
    );
  });
});
