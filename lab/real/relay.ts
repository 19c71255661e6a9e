/**
 * The network between real agents. Each agent advertises two ports of this relay, one per plane. A
 * connection to them is forwarded to the agent's own port, and both directions pass through a
 * channel that applies the plan's paths between the two nodes. While an agent is down, its ports
 * are closed, so that connections are refused as they would be by its host.
 */

import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { streamKey } from "../../sim/engine/draws.ts";
import type { PathFault, Paths } from "../../sim/network/paths.ts";
import { resetSocket } from "../../transport/reset-socket.ts";
import { Channel } from "./channel.ts";
import type { Dialers } from "./dialers.ts";

const HOST = "127.0.0.1";
/**
 * Below the kernel's range for outgoing connections, because ports must be available again after a
 * crash.
 */
const PORTS_FROM = 20_000;
const PORTS = 10_000;
const TRIES_MAX = 200;
/** A gate that is shut does not hold its port, so no other gate of this process may find it free. */
const reserved = new Set<number>();
/** A connection appears among the descriptors of its process only after a moment. */
const IDENTIFY_MS = 50;

export class Relay {
  readonly #paths: Paths;
  readonly #dialers: Dialers;
  readonly #seed: number;
  readonly #gates: RelayGate[] = [];
  readonly #relayed = new Set<Relayed>();
  /** Accepted but not forwarded yet. */
  readonly #undecided = new Set<Socket>();
  /** Dials that wait for a path. */
  readonly #waiting = new Set<() => void>();
  #connections = 0;
  #isOver = false;

  constructor(paths: Paths, dialers: Dialers, seed: number) {
    this.#paths = paths;
    this.#dialers = dialers;
    this.#seed = seed;
  }

  /** Reserves a port for one plane of a node; it refuses connections until it is opened. */
  async gate(node: number): Promise<RelayGate> {
    const gate = new RelayGate(node, (socket, of) => this.#accept(socket, of));
    await gate.reserve();
    this.#gates.push(gate);
    return gate;
  }

  addFault(fault: PathFault): void {
    this.#paths.add(fault);
    this.#onPaths();
  }

  removeFault(fault: PathFault): void {
    this.#paths.remove(fault);
    this.#onPaths();
  }

  /** Resets every connection between two nodes and returns their number. */
  resetBetween(one: number, other: number): number {
    let count = 0;
    for (const relayed of [...this.#relayed]) {
      const { from, to } = relayed;
      const isBetween = (from === one && to === other) || (from === other && to === one);
      if (!isBetween) continue;
      count += 1;
      relayed.reset();
    }
    return count;
  }

  close(): void {
    this.#isOver = true;
    for (const gate of this.#gates) {
      gate.shut();
      reserved.delete(gate.port);
    }
    for (const socket of this.#undecided) socket.destroy();
    for (const relayed of [...this.#relayed]) relayed.reset();
  }

  #onPaths(): void {
    for (const relayed of this.#relayed) relayed.onPaths();
    for (const retry of [...this.#waiting]) retry();
  }

  #accept(socket: Socket, gate: RelayGate, isSecondTry = false): void {
    socket.pause();
    if (!isSecondTry) {
      socket.on("error", () => undefined);
      this.#undecided.add(socket);
      socket.once("close", () => this.#undecided.delete(socket));
    }
    const from = this.#dialers.find(socket.remotePort ?? 0, gate.port);
    if (from !== undefined) this.#passOn(socket, from, gate);
    else if (isSecondTry) resetSocket(socket);
    else setTimeout(() => this.#accept(socket, gate, true), IDENTIFY_MS);
  }

  /** Both directions must be open, because a handshake takes a round trip. */
  #passOn(socket: Socket, from: number, gate: RelayGate): void {
    const { node: to } = gate;
    const isBlocked = () =>
      this.#paths.blocked(from, to) !== undefined || this.#paths.blocked(to, from) !== undefined;
    const attempt = () => {
      if (!socket.destroyed && isBlocked()) return;
      this.#waiting.delete(attempt);
      if (socket.destroyed) return;
      this.#connections += 1;
      const key = streamKey(this.#seed, from, to, this.#connections);
      const us =
        this.#paths.transitUs(from, to, 0, key, 0) + this.#paths.transitUs(to, from, 0, key, 1);
      if (us < 4_000) this.#connect(socket, from, gate, key);
      else setTimeout(() => this.#connect(socket, from, gate, key), us / 1_000);
    };
    socket.once("close", attempt);
    this.#waiting.add(attempt);
    attempt();
  }

  #connect(socket: Socket, from: number, gate: RelayGate, key: number): void {
    const { target, node: to } = gate;
    if (socket.destroyed) return;
    if (target === undefined || this.#isOver) {
      resetSocket(socket);
      return;
    }
    const far = connect({
      host: gate.targetHost,
      port: target,
      noDelay: true,
      allowHalfOpen: true,
    });
    far.on("error", () => {
      if (far.connecting) resetSocket(socket);
    });
    socket.once("close", () => {
      if (far.connecting) far.destroy();
    });
    far.once("connect", () => {
      this.#undecided.delete(socket);
      const relayed = new Relayed(this.#paths, { from, to, key }, socket, far, () =>
        this.#relayed.delete(relayed),
      );
      this.#relayed.add(relayed);
      socket.resume();
    });
  }
}

/** One port of one node. */
export class RelayGate {
  readonly node: number;
  /** The agent's own port; undefined while it is down. */
  target: number | undefined;
  targetHost = HOST;
  readonly #onSocket: (socket: Socket, gate: RelayGate) => void;
  #server: Server | undefined;
  #port = 0;

  constructor(node: number, onSocket: (socket: Socket, gate: RelayGate) => void) {
    this.node = node;
    this.#onSocket = onSocket;
  }

  get port(): number {
    return this.#port;
  }

  get address(): string {
    return `${HOST}:${this.#port}`;
  }

  async reserve(): Promise<void> {
    for (let tries = 1; ; tries += 1) {
      this.#port = PORTS_FROM + Math.floor(Math.random() * PORTS);
      if (reserved.has(this.#port) && tries < TRIES_MAX) continue;
      reserved.add(this.#port);
      try {
        await this.#listen();
        break;
      } catch (error) {
        if (tries >= TRIES_MAX) throw error;
      }
    }
    this.shut();
  }

  async open(target: number, host = HOST): Promise<void> {
    this.targetHost = host;
    this.target = target;
    if (this.#server === undefined) await this.#listen();
  }

  /** Refuses new connections from now on; open ones stay. */
  shut(): void {
    this.target = undefined;
    const server = this.#server;
    this.#server = undefined;
    // Completes only with the last connection, which does not matter here.
    server?.close();
  }

  async #listen(): Promise<void> {
    const options = { noDelay: true, allowHalfOpen: true, pauseOnConnect: true };
    const server = createServer(options, (socket) => this.#onSocket(socket, this));
    await once(server.listen({ host: HOST, port: this.#port, exclusive: true }), "listening");
    this.#server = server;
  }
}

/** A forwarded connection. */
class Relayed {
  readonly from: number;
  readonly to: number;
  readonly #sockets: readonly Socket[];
  readonly #channels: readonly Channel[];

  constructor(
    paths: Paths,
    { from, to, key }: { readonly from: number; readonly to: number; readonly key: number },
    near: Socket,
    far: Socket,
    onOver: () => void,
  ) {
    this.from = from;
    this.to = to;
    this.#sockets = [near, far];
    this.#channels = [
      new Channel(paths, { from, to, key }, near, far),
      new Channel(paths, { from: to, to: from, key: streamKey(key, 1) }, far, near),
    ];
    let open = 2;
    for (const socket of this.#sockets) {
      socket.once("close", () => {
        open -= 1;
        if (open > 0) return;
        for (const channel of this.#channels) channel.end();
        onOver();
      });
    }
  }

  onPaths(): void {
    for (const channel of this.#channels) channel.onPaths();
  }

  reset(): void {
    for (const channel of this.#channels) channel.end();
    for (const socket of this.#sockets) resetSocket(socket);
  }
}
