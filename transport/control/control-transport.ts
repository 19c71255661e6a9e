/**
 * Implements ControlTransport with libp2p. Every dial leads to exactly one onConnected (with the
 * dialled address) or onDialFailed, even if the peer was already connected. onDisconnected is
 * called once, when the last connection to a peer has closed.
 */
import { lookup } from "node:dns/promises";
import type { Connection, Stream } from "@libp2p/interface";
import { assert } from "../../core/assert.ts";
import { GrapevineError, messageOf } from "../../core/errors.ts";
import { CONTROL_PACKET_BYTES_MAX } from "../../core/limits.ts";
import type { CloseReason, ControlListener, ControlTransport } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import {
  formatHostPort,
  isBoundTo,
  isLoopback,
  parseHostPort,
  reachableHost,
} from "../addresses.ts";
import { noiseCrypto } from "../crypto/noise-crypto.ts";
import { HostAddresses } from "../host-addresses.ts";
import { REFUSED_CERTIFICATES_MAX } from "../identity/peer-check.ts";
import { type ChannelListener, ControlChannel } from "./channel.ts";
import type { ControlSnapshot, ControlTransportOptions } from "./contract.ts";
import { DialBacks, type WantedDial } from "./dial-backs.ts";
import { Dials } from "./dials.ts";
import { type Answerer, exchangeServer } from "./exchange.ts";
import { bridgeTopics } from "./gossip.ts";
import { UPKEEP_MS } from "./gossip-settings.ts";
import { Handshakes, remoteOf } from "./handshakes.ts";
import { ListenerQueue } from "./listener-queue.ts";
import { abortConnection, type ControlNode, createControlNode } from "./node.ts";
import { PeerTable } from "./peers.ts";

const PROTOCOL = "/grapevine/control/1";
const ITSELF: CloseReason = { kind: "unreachable", detail: "it is this agent itself" };
/** A connection without a control stream is closed after this time. */
const IDLE_CONNECTION_MS_MAX = 10_000;
/** After this time on a new connection, a peer is no longer expected on one to another address. */
const ABANDONED_MS = 1_000;

/** Resolves once it is listening. Throws `config_invalid` or `address_in_use`. */
export async function createControlTransport(
  options: ControlTransportOptions,
): Promise<RunningControlTransport> {
  const transport = new RunningControlTransport(options);
  await transport.listen();
  return transport;
}

export class RunningControlTransport implements ControlTransport, ChannelListener {
  /** HOST:PORT of the listener, with the actual port. */
  address = "";
  /** HOST:PORT for other members, as far as it is known before the first connection. */
  advertised = "";
  readonly #options: ControlTransportOptions;
  readonly #events = new ListenerQueue();
  readonly #peers = new PeerTable();
  readonly #dials: Dials;
  readonly #handshakes: Handshakes;
  readonly #dialBacks = new DialBacks((peer, dial) => this.#dialBack(peer, dial));
  readonly #hosts = new HostAddresses((host) => this.#onAddressLost(host));
  readonly #started = Promise.withResolvers<void>();
  readonly #answerer = Promise.withResolvers<Answerer>();
  #node: ControlNode | undefined;
  #certificate: Uint8Array;
  #upkeep: NodeJS.Timeout | undefined;
  #wrap = (listener: ControlListener) => listener;
  #stopped = false;

  constructor(options: ControlTransportOptions) {
    this.#options = options;
    this.#certificate = options.identity.certificate;
    this.#handshakes = new Handshakes(options.report);
    this.#dials = new Dials(options.identity.dev, async () => {
      await this.#started.promise;
      return this.#stopped ? undefined : this.#node;
    });
  }

  async listen(): Promise<void> {
    const { identity, topics, check } = this.#options;
    const bind = parseHostPort(this.#options.bind);
    if (bind === undefined) throw notAnAddress("--bind", this.#options.bind);
    const advertise = parseHostPort(this.#options.advertise ?? this.#options.bind);
    if (advertise === undefined) throw notAnAddress("--advertise", this.#options.advertise ?? "");
    if (identity.dev && !(isLoopback(bind.host) && isLoopback(advertise.host))) {
      throw new GrapevineError(
        "config_invalid",
        `--dev refuses ${formatHostPort(bind.host, bind.port)}: the key of the development ` +
          "authority is public, so the address must be loopback. Use --identity for other " +
          "addresses",
      );
    }
    const node = await createControlNode({
      privateKey: identity.privateKey,
      bind: { host: await resolved(bind.host), port: bind.port },
      topics,
      lookup: this.#options.lookup,
      secure: {
        self: identity.id,
        trustDomain: identity.trustDomain,
        crypto: noiseCrypto(),
        certificate: () => this.#certificate,
        check,
        expected: (signal) => this.#dials.expected(signal),
        isTest: (signal) => this.#dials.isTest(signal),
        onProved: (connection, proved) => this.#handshakes.onProved(connection, proved),
        onFailed: (connection, peer, failure, signal) => {
          this.#handshakes.onFailed(connection, peer, failure.reason);
          this.#dials.onFailed(signal, peer, failure);
        },
      },
      exchange: exchangeServer(
        (question, done) => void this.#answerer.promise.then((answer) => answer(question, done)),
        (connection) => this.#handshakes.onAnswered(connection),
      ),
      onRawConnection: (connection) => this.#handshakes.watch(connection),
    });
    this.#node = node;
    this.#hosts.watchFor(bind.host);
    this.address = formatHostPort(bind.host, node.port);
    const port = this.#options.advertise === undefined ? 0 : advertise.port;
    this.advertised = formatHostPort(reachableHost(advertise.host), port === 0 ? node.port : port);
    await node.handle(PROTOCOL, (stream, connection) => this.#accept(stream, connection));
    bridgeTopics(
      node.gossip,
      topics,
      (topic, from, message) =>
        this.#events.ask((listener) => listener.onPublished(topic, from, message)) ?? "ignore",
    );
    this.#upkeep = setInterval(() => this.#runUpkeep(), this.#options.upkeepMs ?? UPKEEP_MS);
    this.#upkeep.unref();
  }

  start(listener: ControlListener): void {
    this.#events.start(this.#wrap(listener));
    this.#started.resolve();
  }

  /** Puts another listener in front of the one that `start` will be given. */
  intercept(wrap: (listener: ControlListener) => ControlListener): void {
    this.#wrap = wrap;
  }

  dial(address: string, expect: NodeId | undefined): void {
    this.#events.during(() => {
      const connected = expect === undefined ? undefined : this.#peers.lastHeard(expect);
      if (connected !== undefined) {
        this.#notifyConnected(connected, address);
        return;
      }
      void this.#dial(address, expect);
    });
  }

  isConnected(peer: NodeId): boolean {
    return this.#peers.lastHeard(peer) !== undefined;
  }

  send(peer: NodeId, packet: Uint8Array): void {
    assert(packet.length <= CONTROL_PACKET_BYTES_MAX, "a control packet within its limit");
    this.#events.during(() => this.#peers.lastHeard(peer)?.send(packet));
  }

  hangUp(peer: NodeId): void {
    this.#events.during(() => {
      for (const channel of this.#peers.of(peer)) void channel.close("hung up");
    });
  }

  publish(topic: string, message: Uint8Array): void {
    if (this.#stopped) return;
    assert(this.#options.topics.includes(topic), `a topic that was named at the start: ${topic}`);
    this.#events.during(() => {
      this.#node?.gossip.publish(topic, message).catch((error: unknown) => {
        const detail = messageOf(error);
        this.#options.report({ kind: "publish_failed", topic, detail });
      });
    });
  }

  /** Uses a renewed certificate in new handshakes, and sends it to connected peers. */
  renewCertificate(certificate: Uint8Array): void {
    this.#certificate = certificate;
    for (const channel of this.#peers.all()) channel.sendCertificate(certificate);
  }

  /** Reads nothing from the present connections of a peer for this time, unless they are paused already. */
  pause(peer: NodeId, forMs: number): void {
    for (const { connection } of this.#peers.of(peer)) {
      const socket = this.#handshakes.socketOf(connection);
      if (socket === undefined || socket.isPaused()) continue;
      socket.pause();
      setTimeout(() => socket.resume(), forMs).unref();
    }
  }

  /** Sets who answers hosts without a certificate; until then, their questions wait. */
  answerWith(answerer: Answerer): void {
    this.#answerer.resolve(answerer);
  }

  /** Checks the certificates of all connections again, after roots or revocations have changed. */
  recheck(): void {
    this.#events.during(() => {
      for (const channel of this.#peers.all()) this.#judgeAgain(channel);
    });
  }

  /** Tests a handshake without notifying the listener; returns the failure, if any. */
  async tryHandshake(address: string): Promise<CloseReason | undefined> {
    this.#started.resolve();
    return await this.#dials.reach(address, undefined, (connection) => connection.close());
  }

  /** This host's addresses beyond loopback, the most likely first. */
  hosts(): readonly string[] {
    return this.#hosts.list();
  }

  /** The connected peers, with the hosts at both ends of the connection in use. */
  localEnds() {
    return this.#peers.peers().map((peer) => {
      const { ends } = this.#peers.lastHeard(peer) as ControlChannel;
      return { peer, ...ends };
    });
  }

  /** Asks a peer to dial this agent. Resolves with each failure or "", or with undefined for no answer. */
  async askToDial(peer: NodeId, dials: readonly WantedDial[]) {
    const channel = this.#peers.lastHeard(peer);
    return channel === undefined ? undefined : await this.#dialBacks.ask(channel, dials);
  }

  snapshot(): ControlSnapshot {
    const gossip = this.#node?.gossip;
    return {
      address: this.address,
      advertised: this.advertised,
      dialing: this.#dials.size,
      connections: this.#peers.all().map((channel) => ({
        peer: channel.peer,
        dialer: channel.address !== undefined,
        remote: channel.address ?? remoteOf(channel.connection),
        queuedBytes: channel.queuedBytes(),
        expiresWallMs: channel.expiresWallMs,
      })),
      subscribers: Object.fromEntries(
        this.#options.topics.map((topic) => [topic, gossip?.getSubscribers(topic).length ?? 0]),
      ),
    };
  }

  /** Disconnects from all peers gracefully and stops listening, without notifying the listener. */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    clearInterval(this.#upkeep);
    this.#hosts.stop();
    this.#started.resolve();
    this.#handshakes.stop();
    this.#dials.stop();
    await Promise.all(this.#peers.all().map((channel) => channel.close("the agent stops")));
    await this.#node?.stop();
  }

  onChannelPacket(channel: ControlChannel, packet: Uint8Array): void {
    this.#peers.onHeard(channel);
    this.#notify((listener) => listener.onPacket(channel.peer, packet));
  }

  onChannelCertificate(channel: ControlChannel, certificate: Uint8Array): void {
    const verdict = this.#options.check(channel.peer, certificate);
    if (!verdict.ok) {
      const { peer } = channel;
      this.#options.report({ kind: "certificate_refused", peer, detail: verdict.reason });
      channel.refusedCertificates += 1;
      if (channel.refusedCertificates >= REFUSED_CERTIFICATES_MAX) {
        channel.abort({ kind: "rejected", detail: "too many of its certificates were refused" });
      }
      return;
    }
    channel.certificate = certificate;
    channel.expiresWallMs = verdict.expiresWallMs;
  }

  onChannelFrame(channel: ControlChannel, type: number, payload: Uint8Array): void {
    this.#dialBacks.onFrame(channel, type, payload);
  }

  onChannelClosed(channel: ControlChannel, reason: CloseReason): void {
    if (!this.#peers.remove(channel)) return;
    this.#notify((listener) => listener.onDisconnected(channel.peer, reason));
  }

  async #dial(address: string, expect: NodeId | undefined): Promise<void> {
    const open = (connection: Connection, signal: AbortSignal) =>
      this.#openChannel(connection, address, signal);
    // Hosts that share a configuration have themselves among their seeds, which is no refusal.
    const isOwnSeed = expect === undefined && this.#isOwn(address);
    const failure = await (isOwnSeed ? ITSELF : this.#dials.reach(address, expect, open));
    if (failure === undefined) return;
    this.#notify((listener) => listener.onDialFailed(address, expect, failure));
  }

  #isOwn(address: string): boolean {
    const [target, own] = [parseHostPort(address), parseHostPort(this.address)];
    return own !== undefined && target?.port === own.port && isBoundTo(target.host, own.host);
  }

  async #dialBack(peer: NodeId, { plane, address }: WantedDial): Promise<string> {
    const { identity, testLink } = this.#options;
    if (identity.dev && !isLoopback(parseHostPort(address)?.host ?? "")) {
      return `--dev refuses ${address}: it is not loopback`;
    }
    if (plane === "bind") return describe(await this.#dials.test(address, peer));
    if (plane === "link" && testLink !== undefined) return describe(await testLink(address, peer));
    return "the peer cannot test this port";
  }

  #onAddressLost(host: string): void {
    const reason: CloseReason = { kind: "unreachable", detail: `this host no longer has ${host}` };
    for (const channel of this.#peers.all()) if (channel.ends.local === host) channel.abort(reason);
  }

  async #openChannel(connection: Connection, address: string, signal: AbortSignal): Promise<void> {
    try {
      const stream = await connection.newStream([PROTOCOL], { signal });
      this.#addChannel(connection, stream, address);
    } catch (error) {
      abortConnection(connection, error instanceof Error ? error : new Error(String(error)));
      throw error;
    }
  }

  async #accept(stream: Stream, connection: Connection): Promise<void> {
    await this.#started.promise;
    if (this.#stopped) stream.abort(new Error("the agent stops"));
    else this.#addChannel(connection, stream, undefined);
  }

  #addChannel(connection: Connection, stream: Stream, address: string | undefined): void {
    const proved = this.#handshakes.provedBy(connection);
    assert(proved !== undefined, "an upgraded connection has passed the handshake");
    const channel = new ControlChannel(connection, stream, proved, address, this);
    this.#hosts.watchFor(channel.ends.local);
    const { first, surplus } = this.#peers.add(channel);
    if (first || address !== undefined) this.#notifyConnected(channel, address);
    if (surplus !== undefined) void surplus.close("a newer connection has taken over");
    channel.open();
    // The handshake may have begun before a renewal.
    const isRenewed = this.#certificate !== this.#options.identity.certificate;
    if (isRenewed) channel.sendCertificate(this.#certificate);
    this.#node?.repair.introduce(connection);
  }

  #notifyConnected(channel: ControlChannel, address: string | undefined): void {
    const { peer, certificate } = channel;
    this.#notify((listener) => listener.onConnected(peer, certificate, address));
  }

  #notify(event: (listener: ControlListener) => void): void {
    if (!this.#stopped) this.#events.deliver(event);
  }

  #runUpkeep(): void {
    this.#events.during(() => {
      const now = Date.now();
      for (const channel of this.#peers.all()) {
        const { peer } = channel;
        const count = channel.takeDropped();
        if (count > 0) this.#options.report({ kind: "packets_dropped", peer, count });
        if (channel.expiresWallMs <= now) this.#judgeAgain(channel);
      }
      for (const channel of this.#peers.abandoned(ABANDONED_MS)) {
        void channel.close("a connection from another address has taken over");
      }
      this.#repairGossip();
      this.#closeUnused(now);
    });
    this.#handshakes.reportRest();
  }

  /** The check decides about an expired certificate and provides the reason. */
  #judgeAgain(channel: ControlChannel): void {
    const verdict = this.#options.check(channel.peer, channel.certificate);
    if (verdict.ok) channel.expiresWallMs = verdict.expiresWallMs;
    else void channel.close(`certificate refused: ${verdict.reason}`);
  }

  #repairGossip(): void {
    const peers = this.#peers.peers().map((peer) => {
      const connections = this.#peers.of(peer).map((channel) => channel.connection);
      return [peer, connections] as const;
    });
    this.#node?.repair.round(new Map(peers));
  }

  #closeUnused(now: number): void {
    const used = new Set(this.#peers.all().map((channel) => channel.connection));
    for (const connection of this.#node?.connections() ?? []) {
      if (used.has(connection) || connection.timeline.open > now - IDLE_CONNECTION_MS_MAX) continue;
      abortConnection(connection, new Error("no control stream was opened"));
    }
  }
}

function describe(failure: CloseReason | undefined): string {
  if (failure === undefined) return "";
  if (failure.kind === "refused") return "connection refused";
  return failure.kind === "timeout" ? "no answer" : failure.detail || failure.kind;
}

function notAnAddress(flag: string, text: string): GrapevineError {
  return new GrapevineError("config_invalid", `${flag} ${text}: not HOST:PORT or [IPv6]:PORT`);
}

/** libp2p can listen only on IP addresses. */
async function resolved(host: string): Promise<string> {
  try {
    return (await lookup(host)).address;
  } catch (cause) {
    throw new GrapevineError("config_invalid", `--bind: "${host}" has no address`, { cause });
  }
}
