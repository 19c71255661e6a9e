/**
 * A model of the epidemic broadcast (GossipSub), calibrated against the real class (bench/gossip/reference/). A
 * message is sent to the mesh immediately; each node validates it and, if it accepts, forwards it
 * to its own mesh. Nodes that still lack it learn of it from the heartbeat of a neighbour outside
 * the mesh (IHAVE) and request it. Messages use the nodes' connections and are subject to their
 * faults.
 *
 * The model is cheap because a message to a node that already has it is counted but not sent, and
 * heartbeats are evaluated only while a node lacks a message. IDONTWANT is omitted: it travels at
 * the same time as the message itself and arrives too late to matter. In addition, a plan may lose,
 * duplicate and delay messages.
 */
import type { NodeId } from "../../core/types.ts";
import { drawExponential, drawFloat, streamKey } from "../engine/draws.ts";
import type { World } from "../engine/world.ts";
import { digestOf } from "../network/digest.ts";
import type { Paths } from "../network/paths.ts";
import type { Half } from "../network/stream.ts";
import type { Broadcast, BroadcastClient } from "./broadcast.ts";
import { D, HEARTBEAT_US, MeshUpkeep, type Station } from "./gossip-mesh.ts";

/** Overhead of GossipSub and the multiplexer per message, and the size of a message id. */
const FRAME_BYTES = 48;
const ID_BYTES = 80;
/** A message is advertised for this many heartbeats, and kept for a few more. */
const ADVERTISED_BEATS = 3;
const KEPT_BEATS = 5;
/**
 * Of the neighbours outside the mesh, at least this many and this share receive an IHAVE per
 * heartbeat.
 */
const LAZY = 6;
const LAZY_SHARE = 0.25;
/** Interval at which nodes that still lack a message are looked for. */
const SWEEP_US = 100_000;

interface Rumour {
  readonly topic: string;
  readonly message: Uint8Array;
  readonly digest: number;
  readonly number: number;
  /** When each process received it, by lane. */
  readonly received: Map<number, number>;
  lastReceivedAt: number;
  nextSweepAt: number;
  missing: readonly Station[] | undefined;
}

export class Gossip implements Broadcast {
  readonly #world: World;
  readonly #paths: Paths;
  readonly #upkeep: MeshUpkeep;
  readonly #stations = new Map<BroadcastClient, Station>();
  /** The process at each end of a connection, and its peer once that end is up, too. */
  readonly #ends = new Map<Half, { readonly station: Station; peer: Station | undefined }>();
  #published = 0;
  delivered = 0;
  duplicates = 0;
  lost = 0;

  constructor(world: World, paths: Paths) {
    this.#world = world;
    this.#paths = paths;
    this.#upkeep = new MeshUpkeep(world);
  }

  join(client: BroadcastClient): void {
    this.#stations.set(client, this.#upkeep.start(client));
  }

  onOpened(client: BroadcastClient, _peer: NodeId, half: Half): void {
    const end = { station: this.#station(client), peer: undefined as Station | undefined };
    this.#ends.set(half, end);
    const far = this.#ends.get(half.far);
    if (far === undefined) return;
    end.peer = far.station;
    far.peer = end.station;
    const key = streamKey(this.#world.seed, client.lane.id, far.station.client.lane.id);
    const trip = this.#paths.transitUs(half.host, half.farHost, ID_BYTES, key, 0);
    if (half.isDialler) this.#upkeep.join(end.station, far.station, half, trip);
    else this.#upkeep.join(far.station, end.station, half.far, trip);
  }

  onClosed(client: BroadcastClient, _peer: NodeId, half: Half): void {
    const peer = this.#ends.get(half)?.peer;
    this.#ends.delete(half);
    if (peer === undefined) return;
    this.#upkeep.part(this.#station(client), peer, half);
    if (peer.client.lane.isOver) this.#ends.delete(half.far);
  }

  publish(client: BroadcastClient, topic: string, message: Uint8Array): void {
    this.#published += 1;
    const from = this.#station(client);
    const rumour: Rumour = {
      topic,
      digest: digestOf(message),
      number: this.#published,
      message: new Uint8Array(message),
      received: new Map([[client.lane.id, this.#world.now]]),
      lastReceivedAt: this.#world.now,
      nextSweepAt: 0,
      missing: undefined,
    };
    const mesh = from.meshOf(topic);
    for (const peer of mesh) this.#send(from, peer, rumour);
    if (mesh.size < D) {
      const key = streamKey(this.#world.seed, 0x9b1, rumour.number);
      const others = from
        .others(topic)
        .map((peer, at) => ({ peer, rank: drawFloat(key, at) }))
        .sort((one, other) => one.rank - other.rank);
      for (const { peer } of others.slice(0, D - mesh.size)) this.#send(from, peer, rumour);
    }
    this.#sweepLater(rumour);
    this.#beatSoon(from, rumour);
  }

  #station(client: BroadcastClient): Station {
    const station = this.#stations.get(client);
    if (station === undefined) throw new Error("assertion failed: the process takes part");
    return station;
  }

  #send(from: Station, to: Station, rumour: Rumour): void {
    const half = from.halfTo(to);
    if (half === undefined || from.client.isSuppressing) return;
    if (rumour.received.has(to.client.lane.id)) {
      this.duplicates += 1;
      return;
    }
    const key = streamKey(this.#world.seed, from.client.lane.id, to.client.lane.id, rumour.number);
    if (drawFloat(key, 100) < this.#paths.shape.gossipLoss) {
      this.lost += 1;
      return;
    }
    const twice = this.#paths.duplicatesOf(half.host, half.farHost);
    const copies = drawFloat(key, 101) < twice ? 2 : 1;
    const bytes = rumour.message.length + FRAME_BYTES;
    for (let copy = 0; copy < copies; copy += 1) {
      half.carry("gossip", bytes, rumour.digest, () => this.#land(from, to, rumour, key, copy > 0));
    }
  }

  /** Delivers a message, after a further delay if the plan says so. */
  #land(from: Station, to: Station, rumour: Rumour, key: number, isCopy: boolean): void {
    const late = drawExponential(key, 102, this.#paths.shape.gossipLateMs * 1_000);
    if (late === 0) {
      this.#arrive(from, to, rumour, isCopy);
      return;
    }
    const at = this.#world.now + late * (isCopy ? 2 : 1);
    const { lane } = to.client;
    this.#world.plan(at, lane, "gossip", () => this.#arrive(from, to, rumour, isCopy));
  }

  #arrive(from: Station, to: Station, rumour: Rumour, isCopy: boolean): void {
    const lane = to.client.lane.id;
    if (rumour.received.has(lane)) {
      this.duplicates += 1;
      if (!isCopy) return;
    } else {
      this.delivered += 1;
      rumour.received.set(lane, this.#world.now);
      rumour.lastReceivedAt = this.#world.now;
    }
    const verdict = to.client.onGossip(rumour.topic, from.client.id, rumour.message);
    if (verdict !== "accept" || isCopy) return;
    this.#beatSoon(to, rumour);
    for (const peer of to.meshOf(rumour.topic)) {
      if (peer !== from) this.#send(to, peer, rumour);
    }
  }

  #sweepLater(rumour: Rumour): void {
    const at = this.#world.now + SWEEP_US;
    rumour.nextSweepAt = at;
    this.#world.plan(at, undefined, "gossip", () => this.#sweep(rumour));
  }

  /** Schedules a heartbeat that comes before the next sweep. */
  #beatSoon(sender: Station, rumour: Rumour): void {
    const beat = sender.beatAfter(this.#world.now);
    if (beat > rumour.nextSweepAt) return;
    this.#world.plan(beat, sender.client.lane, "gossip", () => {
      for (const peer of sender.lines.keys()) {
        const isMissing =
          !rumour.received.has(peer.client.lane.id) && peer.meshes.has(rumour.topic);
        if (isMissing && this.#isChosen(sender, peer, rumour, beat)) {
          this.#advertise(sender, peer, rumour);
        }
      }
    });
  }

  #running(topic: string): Station[] {
    const found: Station[] = [];
    for (const [client, station] of this.#stations) {
      if (client.lane.isOver) this.#stations.delete(client);
      else if (station.meshes.has(topic)) found.push(station);
    }
    return found;
  }

  /** Schedules the upcoming heartbeats that advertise the message to nodes that lack it. */
  #sweep(rumour: Rumour): void {
    const { now } = this.#world;
    const missing = (rumour.missing ?? this.#running(rumour.topic)).filter(
      ({ client }) => !client.lane.isOver && !rumour.received.has(client.lane.id),
    );
    rumour.missing = missing;
    if (missing.length === 0) return;
    if (now > rumour.lastReceivedAt + (ADVERTISED_BEATS + 1) * HEARTBEAT_US) return;
    for (const station of missing) {
      for (const sender of station.lines.keys()) this.#maybeAdvertise(sender, station, rumour);
    }
    this.#sweepLater(rumour);
  }

  #maybeAdvertise(sender: Station, to: Station, rumour: Rumour): void {
    const receivedAt = rumour.received.get(sender.client.lane.id);
    if (receivedAt === undefined) return;
    const { now } = this.#world;
    const beat = sender.beatAfter(now);
    if (beat > now + SWEEP_US || beat > receivedAt + ADVERTISED_BEATS * HEARTBEAT_US) return;
    if (!this.#isChosen(sender, to, rumour, beat)) return;
    this.#world.plan(beat, sender.client.lane, "gossip", () => this.#advertise(sender, to, rumour));
  }

  /** Whether a heartbeat advertises the message to this neighbour outside the mesh. */
  #isChosen(sender: Station, to: Station, rumour: Rumour, beat: number): boolean {
    const mesh = sender.meshOf(rumour.topic);
    if (mesh.has(to)) return false;
    const others = sender.lines.size - mesh.size;
    const share = Math.max(LAZY, LAZY_SHARE * others) / others;
    const { id } = sender.client.lane;
    const key = streamKey(this.#world.seed, id, to.client.lane.id, rumour.number);
    return drawFloat(key, beat) < share;
  }

  /** Sends IHAVE, receives IWANT, then sends the message. */
  #advertise(sender: Station, to: Station, rumour: Rumour): void {
    const lane = to.client.lane.id;
    const { digest } = rumour;
    sender.halfTo(to)?.carry("gossip", ID_BYTES, digest, () => {
      if (rumour.received.has(lane)) return;
      to.halfTo(sender)?.carry("gossip", ID_BYTES, digest, () => {
        const receivedAt = rumour.received.get(sender.client.lane.id) ?? 0;
        const isKept = this.#world.now <= receivedAt + KEPT_BEATS * HEARTBEAT_US;
        if (isKept) this.#send(sender, to, rumour);
      });
    });
  }
}
