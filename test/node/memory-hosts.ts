/** Complete nodes that reach each other through memory, each with a wall clock of its own. */

import { openExchange } from "../../core/memory/memory-client.ts";
import { acceptInMemory } from "../../core/memory/memory-instance.ts";
import { SeededRandom } from "../../core/random.ts";
import type {
  CloseReason,
  ControlListener,
  ControlTransport,
  LinkChannel,
  LinkListener,
  LinkTransport,
} from "../../core/seams.ts";
import { checkCertificate, issueCertificate, mayOffer } from "../../core/trust/certificate.ts";
import type { Millis, NodeId, ServiceKey, WallMillis } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import { MEMBERSHIP_PRESETS } from "../../membership/detector/config.ts";
import { MeshNode } from "../../node/mesh-node.ts";
import { echo, Notes, REQUEST } from "../core/link/world.ts";
import {
  AUTHORITY,
  fakeSigner,
  fakeVerifier,
  instance,
  nodeId,
} from "../membership/directory/directory-mesh.ts";
import { VirtualClock } from "../support/virtual-clock.ts";

export const YEAR_MS = 365 * 86_400_000;
const UPKEEP_MS = 5_000;
export const NOTHING_STORED = { policies: [], documents: [], peers: [] };
export const SERVICE = "default/web" as ServiceKey;

/** The clock of one host: monotonic time is shared, wall-clock time may be wrong. */
class HostClock {
  wrongByMs = 0;
  readonly #clock: VirtualClock;

  constructor(clock: VirtualClock) {
    this.#clock = clock;
  }

  now = (): Millis => this.#clock.now();
  at = (when: Millis, callback: () => void) => this.#clock.at(when, callback);
  wall = (): WallMillis => (this.#clock.wall() + this.wrongByMs) as WallMillis;
}

/** Both transports of one host; hosts reach each other by name within a millisecond. */
export class Host implements ControlTransport {
  readonly id: NodeId;
  readonly clock: HostClock;
  readonly certificate: Uint8Array;
  readonly node: MeshNode<LocalInstance>;
  readonly refusals = new Set<string>();
  readonly deaths: string[] = [];
  readonly linkEnds: string[] = [];
  readonly #hosts: Map<string, Host>;
  readonly #peers = new Set<Host>();
  #control!: ControlListener;
  #links!: LinkListener;

  constructor(name: string, clock: VirtualClock, hosts: Map<string, Host>) {
    this.id = nodeId(name);
    this.clock = new HostClock(clock);
    this.#hosts = hosts;
    hosts.set(`${name}:1`, this);
    const now = clock.wall();
    const names = { trustDomain: "test", peer: this.id, name, zone: "", region: "" };
    const times = { notBefore: now - 3_600_000, notAfter: now + YEAR_MS / 4, serial: "01" };
    this.certificate = issueCertificate(
      { ...names, ...times, services: ["*/*"] },
      fakeSigner(AUTHORITY),
    );
    this.node = this.#assemble(name);
    this.#upkeep();
  }

  /** Why this host currently refuses another. */
  judge(peer: NodeId, certificate: Uint8Array) {
    const wall = this.clock.wall();
    const expectation = { trustDomain: "test", roots: [AUTHORITY], verifier: fakeVerifier, wall };
    const verdict = checkCertificate(certificate, { peer, ...expectation });
    if (!verdict.ok) this.refusals.add(verdict.reason);
    return verdict;
  }

  start(listener: ControlListener): void {
    this.#control = listener;
  }

  dial(address: string, expect: NodeId | undefined): void {
    this.#soon(() => {
      const peer = this.#hosts.get(address);
      const fault = peer === undefined ? "nothing listens" : this.#faultWith(peer);
      if (peer === undefined || fault !== undefined) {
        const kind = peer === undefined ? "refused" : "rejected";
        this.#control.onDialFailed(address, expect, { kind, detail: fault ?? "" });
        return;
      }
      peer.#peers.add(this);
      this.#peers.add(peer);
      this.#control.onConnected(peer.id, peer.certificate, address);
      peer.#control.onConnected(this.id, this.certificate, undefined);
    });
  }

  isConnected(peer: NodeId): boolean {
    return [...this.#peers].some(({ id }) => id === peer);
  }

  send(peer: NodeId, packet: Uint8Array): void {
    const to = [...this.#peers].find(({ id }) => id === peer);
    this.#soon(() => {
      if (to !== undefined && this.#peers.has(to)) to.#control.onPacket(this.id, packet);
    });
  }

  hangUp(peer: NodeId): void {
    for (const other of [...this.#peers]) if (other.id === peer) this.#part(other, "hung up");
  }

  publish(): void {}

  /** The link plane of the same host. */
  readonly links: LinkTransport = {
    start: (listener) => {
      this.#links = listener;
    },
    dial: (attempt, peer, address) =>
      this.#soon(() => {
        const other = this.#hosts.get(address);
        const fault = other === undefined ? "nothing listens" : this.#faultWith(other);
        if (other === undefined || fault !== undefined) {
          const reason: CloseReason = { kind: "rejected", detail: fault ?? "" };
          this.#links.onDialFailed(attempt, peer, reason);
          return;
        }
        const [here, there] = [this.#channel(other, true), other.#channel(this, false)];
        here.other = there;
        there.other = here;
        other.#links.onOpened(there, undefined);
        this.#links.onOpened(here, attempt);
      }),
  };

  #channel(remote: Host, dialer: boolean) {
    let isOver = false;
    const end = (reason: CloseReason) => {
      if (isOver) return;
      isOver = true;
      this.#soon(() => this.#links.onClosed(channel, reason));
    };
    const channel: LinkChannel & { other?: typeof channel; end: typeof end; get over(): boolean } =
      {
        peer: remote.id,
        dialer,
        end,
        certificate: remote.certificate,
        expiresWallMs: this.judge(remote.id, remote.certificate).ok ? expiryOf(remote) : 0,
        get over() {
          return isOver;
        },
        write: (batch) => {
          const { other } = channel;
          const sent = new Uint8Array(batch);
          this.#soon(() => {
            if (other !== undefined && !other.over) remote.#links.onBatch(other, sent);
          });
          return true;
        },
        close: () => {
          end({ kind: "closed", detail: "closed" });
          channel.other?.end({ kind: "closed", detail: "closed by the peer" });
        },
        destroy: () => channel.close(),
      };
    return channel;
  }

  #faultWith(peer: Host): string | undefined {
    const [ours, theirs] = [
      this.judge(peer.id, peer.certificate),
      peer.judge(this.id, this.certificate),
    ];
    if (!ours.ok) return ours.reason;
    return theirs.ok ? undefined : theirs.reason;
  }

  #part(peer: Host, detail: string): void {
    this.#peers.delete(peer);
    peer.#peers.delete(this);
    const reason: CloseReason = { kind: "closed", detail };
    this.#soon(() => this.#control.onDisconnected(peer.id, reason));
    this.#soon(() => peer.#control.onDisconnected(this.id, reason));
  }

  /** Checks open connections again, like the real transport. */
  #upkeep(): void {
    this.clock.at((this.clock.now() + UPKEEP_MS) as Millis, () => {
      for (const peer of [...this.#peers]) {
        const verdict = this.judge(peer.id, peer.certificate);
        if (!verdict.ok && this.clock.wall() >= expiryOf(peer)) this.#part(peer, verdict.reason);
      }
      this.#upkeep();
    });
  }

  #soon(callback: () => void): void {
    this.clock.at((this.clock.now() + 1) as Millis, callback);
  }

  #assemble(name: string): MeshNode<LocalInstance> {
    const ignore = () => undefined;
    const random = new SeededRandom(name.charCodeAt(0));
    const local = { service: SERVICE, id: `${name}-80`, protocol: "http", ports: [80] } as const;
    return new MeshNode<LocalInstance>(
      {
        clock: this.clock,
        random,
        signer: fakeSigner(this.id),
        verifier: fakeVerifier,
        control: this,
        links: this.links,
        flushSoon: (callback) => this.clock.at(this.clock.now(), callback),
        findInstance: (_service, id) => (id === local.id ? local : undefined),
        serve: (gate) => acceptInMemory(gate, echo),
      },
      {
        self: this.id,
        epoch: 1,
        nonce: name.charCodeAt(0),
        certificate: this.certificate,
        name,
        zone: "",
        region: "",
        labels: {},
        version: "1",
        bind: `${name}:1`,
        link: `${name}:1`,
        membership: MEMBERSHIP_PRESETS.lan,
        directory: { pushEnabled: false },
        egress: () => "deny",
        checkCertificate: (peer, certificate) => {
          const verdict = this.judge(peer, certificate);
          if (!verdict.ok) return { ...verdict, mayOffer: () => false };
          return {
            ok: true,
            mayOffer: (ns, service) => mayOffer(verdict.certificate, ns, service),
          };
        },
      },
      {
        onView: ignore,
        onDocument: ignore,
        onRefused: ignore,
        onDirectoryReport: ignore,
        onDialed: ignore,
        onRecord: ignore,
        onMemberEvent: (event) => {
          if (event.kind === "dead") this.deaths.push(event.peer);
        },
        onLinkEvent: (event) => {
          if (event.kind !== "link_up") this.linkEnds.push(event.reason.detail);
        },
      },
    );
  }
}

function expiryOf(host: Host): number {
  const verdict = checkCertificate(host.certificate, {
    peer: host.id,
    trustDomain: "test",
    roots: [AUTHORITY],
    verifier: fakeVerifier,
    wall: new VirtualClock().wall(),
  });
  return verdict.ok ? verdict.certificate.notAfter : 0;
}

export async function mesh() {
  const clock = new VirtualClock();
  const hosts = new Map<string, Host>();
  const [a, b, c] = ["a", "b", "c"].map((name) => new Host(name, clock, hosts));
  if (a === undefined || b === undefined || c === undefined) throw new Error("no hosts");
  for (const host of [a, b, c])
    host.node.boot(NOTHING_STORED, host === a ? [] : ["a:1"], 2_000, () => {});
  b.node.setInstances([instance("web", "b-80")], []);
  await clock.pass(8_000);
  return { clock, a, b, c };
}

/** The outcome of a request from `host` to web. */
export async function ask(host: Host, clock: VirtualClock): Promise<string> {
  const notes = new Notes();
  const destination = { kind: "mesh", service: SERVICE, instance: undefined, port: 80 } as const;
  const { exchange } = openExchange(
    host.node.requests,
    { head: { ...REQUEST, body: 0 }, destination, key: undefined, listener: "test", remote: "" },
    notes,
  );
  exchange.endBody([]);
  await clock.pass(3_000);
  return notes.words.join();
}
