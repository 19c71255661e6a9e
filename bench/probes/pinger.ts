/**
 * Pings agents like the failure detector of another member, and measures the latency of the
 * answers.
 */
import { CLUSTER_DEFAULT } from "../../agent/config/config.ts";
import type { ControlListener } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import { decodeMemberPacket, encodeMemberPacket } from "../../membership/detector/packets.ts";
import {
  createControlTransport,
  type RunningControlTransport,
} from "../../transport/control/control-transport.ts";
import { developmentIdentity } from "../../transport/identity/node-identity.ts";

/** The first byte of a packet for the failure detector. */
const MEMBERSHIP_PACKET = 1;

export class Pinger implements ControlListener, AsyncDisposable {
  readonly #transport: RunningControlTransport;
  readonly #sentAt = new Map<number, number>();
  readonly #connected = Promise.withResolvers<NodeId>();
  #seq = 0;
  #answeredMs: number[] = [];

  private constructor(transport: RunningControlTransport) {
    this.#transport = transport;
    transport.start(this);
  }

  static async start(dataDir: string): Promise<Pinger> {
    const { identity } = developmentIdentity({ dataDir, name: "pinger", cluster: CLUSTER_DEFAULT });
    const transport = await createControlTransport({
      identity,
      bind: "127.0.0.1:0",
      topics: [],
      check: () => ({ ok: true, expiresWallMs: Date.now() + 3_600_000 }),
      report: () => undefined,
    });
    return new Pinger(transport);
  }

  connect(address: string): Promise<NodeId> {
    this.#transport.dial(address, undefined);
    return this.#connected.promise;
  }

  /** Milliseconds until each answer; a missing one counts as the whole duration. */
  async measure(peer: NodeId, seconds: number, intervalMs: number): Promise<number[]> {
    this.#answeredMs = [];
    const end = performance.now() + seconds * 1_000;
    while (performance.now() < end) {
      this.#seq += 1;
      const packet = encodeMemberPacket({ kind: "ping", seq: this.#seq, records: [] });
      this.#sentAt.set(this.#seq, performance.now());
      this.#transport.send(peer, Uint8Array.of(MEMBERSHIP_PACKET, ...packet));
      await new Promise((resolve) => setTimeout(resolve, intervalMs));
    }
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    const lost = [...this.#sentAt.values()].map(() => seconds * 1_000);
    this.#sentAt.clear();
    return [...this.#answeredMs, ...lost];
  }

  onConnected(peer: NodeId): void {
    this.#connected.resolve(peer);
  }

  onPacket(_peer: NodeId, packet: Uint8Array): void {
    if (packet[0] !== MEMBERSHIP_PACKET) return;
    const answer = decodeMemberPacket(packet.subarray(1));
    const sentAt = answer?.kind === "ack" ? this.#sentAt.get(answer.seq) : undefined;
    if (answer?.kind !== "ack" || sentAt === undefined) return;
    this.#sentAt.delete(answer.seq);
    this.#answeredMs.push(performance.now() - sentAt);
  }

  onDialFailed(address: string): void {
    this.#connected.reject(new Error(`cannot connect to ${address}`));
  }

  onDisconnected(): void {}

  onPublished(): "ignore" {
    return "ignore";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#transport.stop();
  }
}
