/**
 * Configures libp2p for the control plane. It only listens, performs handshakes and carries
 * streams. It never dials on its own, stores no addresses, and neither pings nor closes
 * connections, because the failure detector does. Its limits allow many agents on one address.
 */

import type { LookupFunction } from "node:net";
import type { GossipSub } from "@libp2p/gossipsub";
import { identify } from "@libp2p/identify";
import type {
  Connection,
  ConnectionEncrypter,
  ConnectionProtector,
  PeerId,
  PrivateKey,
  StreamHandler,
} from "@libp2p/interface";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { type Multiaddr, multiaddr } from "@multiformats/multiaddr";
import { createLibp2p, type Libp2pOptions } from "libp2p";
import { GrapevineError, messageOf } from "../../core/errors.ts";
import { HANDSHAKES_MAX, MEMBERS_MAX } from "../../core/limits.ts";
import {
  formatHostPort,
  fromMultiaddrText,
  type HostPort,
  parseHostPort,
  toMultiaddrText,
} from "../addresses.ts";
import { coalesceWrites } from "./coalesce.ts";
import { forgetDepartedPeers } from "./departed-peers.ts";
import { gossipService } from "./gossip.ts";
import { GossipRepair } from "./gossip-repair.ts";
import { Guests } from "./guests.ts";
import { quietLogger } from "./quiet-logger.ts";
import { type SecureChannelOptions, secureChannel } from "./secure-channel.ts";

const HANDSHAKE_MS_MAX = 5_000;
/** GossipSub opens its streams sequentially, so a silent peer must not block the others. */
const STREAM_NEGOTIATION_MS_MAX = 3_000;
const STREAMS_PER_CONNECTION_MAX = 64;
/** Larger than the packet limit, because a paused stream is reset when its buffer is full. */
const STREAM_WINDOW_BYTES_MAX = 1024 * 1024;
const READ_BUFFER_BYTES_MAX = 4 * 1024 * 1024;
const WRITE_BUFFER_BYTES_MAX = 16 * 1024 * 1024;

/** An agent bound to [::] also accepts IPv4. */
const LISTEN_OPTIONS = { noDelay: true, ipv6Only: false };

/** The components that libp2p passes to services. */
type Components = Parameters<NonNullable<Libp2pOptions["services"]>[string]>[0];

export interface ControlNodeOptions {
  readonly privateKey: PrivateKey;
  readonly bind: HostPort;
  readonly topics: readonly string[];
  readonly secure: SecureChannelOptions;
  /** Serves hosts that have no certificate. */
  readonly exchange?: () => ConnectionEncrypter;
  readonly lookup?: LookupFunction | undefined;
  /** Called for each raw connection, before its handshake. */
  readonly onRawConnection: (connection: Parameters<typeof coalesceWrites>[0]) => void;
}

export interface ControlNode {
  readonly gossip: GossipSub;
  /** The actual port. */
  readonly port: number;
  /** Dials once. The signal aborts the attempt; it must not fire afterwards. */
  dial(address: HostPort, signal: AbortSignal): Promise<Connection>;
  handle(protocol: string, handler: StreamHandler): Promise<void>;
  connections(): Connection[];
  readonly repair: GossipRepair<PeerId, Connection>;
  stop(): Promise<void>;
}

/** Resolves once it is listening. Throws `address_in_use` or `config_invalid`. */
export async function createControlNode(options: ControlNodeOptions): Promise<ControlNode> {
  let captured: Components | undefined;
  const guests = new Guests();
  const capture = (components: Components) => {
    captured = components;
    return {};
  };
  const node = await createLibp2p({
    start: false,
    privateKey: options.privateKey,
    logger: quietLogger,
    nodeInfo: { name: "grapevine", version: "1", userAgent: "grapevine" },
    addresses: { listen: [toMultiaddrText(options.bind)] },
    ...connectionStack(options, guests),
    connectionMonitor: { enabled: false },
    connectionManager: {
      maxConnections: MEMBERS_MAX,
      inboundConnectionThreshold: MEMBERS_MAX,
      // Guests applies a stricter limit.
      maxIncomingPendingConnections: 2 * HANDSHAKES_MAX,
      reconnectRetries: 0,
      inboundUpgradeTimeout: HANDSHAKE_MS_MAX,
      inboundStreamProtocolNegotiationTimeout: STREAM_NEGOTIATION_MS_MAX,
      outboundStreamProtocolNegotiationTimeout: STREAM_NEGOTIATION_MS_MAX,
    },
    // Without known addresses, libp2p cannot dial on its own. It would also expire such a peer while
    // it is connected, and then not tell gossipsub when it disconnects.
    peerStore: { addressFilter: () => false, maxPeerAge: Number.POSITIVE_INFINITY },
    services: {
      identify: identify({ maxObservedAddresses: 1, timeout: STREAM_NEGOTIATION_MS_MAX }),
      gossip: gossipService(options.topics),
      capture,
    },
  });
  const components = captured;
  if (components === undefined) throw new Error("libp2p did not provide its components");
  try {
    await node.start();
  } catch (cause) {
    await stopped(node);
    forgetAddressUpdate(components);
    throw listenError(options.bind, cause);
  }
  forgetDepartedPeers(node);
  const { gossip } = node.services;
  return {
    gossip,
    port: listeningPort(components, options.bind),
    dial: (address, signal) => dialOnce(components, multiaddr(toMultiaddrText(address)), signal),
    handle: (protocol, handler) => node.handle(protocol, handler, { maxInboundStreams: 1 }),
    connections: () => node.getConnections(),
    repair: new GossipRepair(gossip, options.topics, () =>
      gossip.protocols.flatMap((protocol) => components.registrar.getTopologies(protocol)),
    ),
    stop: async () => {
      guests.close();
      await node.stop();
      forgetAddressUpdate(components);
    },
  };
}

/** The layers of a connection, from the socket upwards. */
function connectionStack(options: ControlNodeOptions, guests: Guests) {
  const { secure, lookup } = options;
  // libp2p passes these on to net.connect.
  const dialOpts = { noDelay: true, lookup };
  return {
    transports: [
      tcp({
        inboundSocketInactivityTimeout: 0,
        outboundSocketInactivityTimeout: 0,
        backlog: 511,
        listenOpts: LISTEN_OPTIONS,
        dialOpts,
      }),
    ],
    connectionProtector: (): ConnectionProtector => ({
      protect: async (connection, protection) => {
        options.onRawConnection(connection);
        await guests.admit(connection, protection);
        coalesceWrites(connection);
        return connection;
      },
    }),
    connectionEncrypters: [
      secureChannel({
        ...secure,
        onProved: (connection, proved) => {
          guests.onProved(connection);
          secure.onProved(connection, proved);
        },
      }),
      ...(options.exchange === undefined ? [] : [options.exchange]),
    ],
    streamMuxers: [
      yamux({
        enableKeepAlive: false,
        maxInboundStreams: STREAMS_PER_CONNECTION_MAX,
        maxOutboundStreams: STREAMS_PER_CONNECTION_MAX,
        streamOptions: {
          maxStreamWindowSize: STREAM_WINDOW_BYTES_MAX,
          maxReadBufferLength: READ_BUFFER_BYTES_MAX,
          maxWriteBufferLength: WRITE_BUFFER_BYTES_MAX,
        },
      }),
    ],
  };
}

/**
 * Aborts a connection. libp2p's abort() throws and leaves the socket open if the encrypted stream
 * has just closed; a second call skips the failed step.
 */
export function abortConnection(connection: Connection, error: Error): void {
  try {
    connection.abort(error);
  } catch {
    connection.abort(error);
  }
}

/** Bypasses libp2p's dial queue, which would merge unrelated dials and store addresses. */
async function dialOnce(
  components: Components,
  address: Multiaddr,
  signal: AbortSignal,
): Promise<Connection> {
  return await components.transportManager.dial(address, { signal });
}

/** Cancels libp2p's delayed address update, which would keep a stopped node alive for a second. */
function forgetAddressUpdate({ addressManager }: Components): void {
  const update: unknown = Reflect.get(addressManager, "_updatePeerStoreAddresses");
  const stop: unknown = typeof update === "function" ? Reflect.get(update, "stop") : undefined;
  if (typeof stop === "function") stop();
}

/** Ignores errors of stop() after a failed start. */
async function stopped(node: { stop(): Promise<void> | void }): Promise<void> {
  try {
    await node.stop();
  } catch {}
}

function listeningPort(components: Components, bind: HostPort): number {
  const [first] = components.transportManager.getAddrs();
  const address = first === undefined ? undefined : fromMultiaddrText(first.toString());
  return (address === undefined ? undefined : parseHostPort(address)?.port) ?? bind.port;
}

function listenError(bind: HostPort, cause: unknown): GrapevineError {
  const text = messageOf(cause);
  const address = formatHostPort(bind.host, bind.port);
  if (text.includes("EADDRINUSE")) {
    return new GrapevineError(
      "address_in_use",
      `--bind ${address}: the address is in use by another process; stop it or choose another port`,
      { cause },
    );
  }
  const [why = text] =
    /\b(?:EADDRNOTAVAIL|EACCES|EINVAL|ENOTFOUND|EAFNOSUPPORT)[^\n]*/.exec(text) ?? [];
  return new GrapevineError("config_invalid", `--bind ${address}: cannot listen: ${why}`, {
    cause,
  });
}
