/** Opens connections to instances and to servers outside the mesh, for the data path. */
import { isIP, type Socket } from "node:net";
import { SMALL_BYTES } from "../../core/link/held-bytes.ts";
import type { Dialer } from "../../core/sockets.ts";
import { FollowedNames } from "../dns/followed-names.ts";
import { ATTEMPT_EVENT } from "../http/address-race.ts";
import {
  dial,
  type Network,
  SYSTEM_NETWORK,
  targetKey,
  targetName,
  type UpstreamTarget,
} from "../http/dial.ts";
import { LocalEnds } from "../http/local-ends.ts";
import type { AcceptedSocket } from "./bare-socket.ts";
import { dialConn } from "./net-conn.ts";

export interface NetDialer extends Dialer<UpstreamTarget> {
  /** Whether a socket that a listener accepted is the other end of one of these connections. */
  owns(accepted: AcceptedSocket): boolean;
}

const KEEP_ALIVE_PROBE_MS = 30_000;
/** Less than this may wait in a socket without being counted as held. Node's default is a whole window. */
const BUFFERING = { writableHighWaterMark: SMALL_BYTES };

export function createNetDialer(network = SYSTEM_NETWORK): NetDialer {
  const ends = new LocalEnds();
  /** A listener may accept an attempt before it has won its race. */
  const attempts = new LocalEnds();
  const onAttempt = (socket: Socket) => attempts.add(socket);
  /** An instance has the same target object until its registration changes. */
  const keys = new WeakMap<UpstreamTarget, string>();
  const names = new FollowedNames(
    (host) => network.lookup(host),
    () => performance.now(),
  );
  const followed: Network = {
    lookup: (host) => names.lookup(host),
    connect: (options, tls) => network.connect(options, tls),
    openCallerSocket: network.openCallerSocket,
  };
  return {
    nameOf: targetName,
    follow: (target) => {
      if ("unix" in target || isIP(target.host) !== 0) return undefined;
      return (address) => (address === "" ? "current" : names.standingOf(target.host, address));
    },
    keyOf: (target) => {
      const key = keys.get(target) ?? targetKey(target);
      keys.set(target, key);
      return key;
    },
    owns: (accepted) => ends.has(accepted) || attempts.has(accepted),
    dial: (target, handler) =>
      dialConn((options) => {
        const socket = dial(
          target,
          {
            ...options,
            ...BUFFERING,
            noDelay: true,
            keepAlive: true,
            keepAliveInitialDelay: KEEP_ALIVE_PROBE_MS,
          },
          followed,
        );
        ends.add(socket);
        return socket.on(ATTEMPT_EVENT, onAttempt);
      }, handler),
  };
}
