/**
 * Sits between the control transport and the control loop. It takes the packets about certificates and
 * roots, and keeps those of forgers from being read at all.
 */

import { tagged } from "../../core/collections/byte-arrays.ts";
import type { Clock, CloseReason, ControlListener, ControlTransport } from "../../core/seams.ts";
import { readKeptCertificate } from "../../core/trust/certificate.ts";
import type { NodeId } from "../../core/types.ts";
import type { Forgers } from "./forgers.ts";

/** The first byte of these packets; the control loop numbers its own from 1. */
const TRUST_PACKET = 16;

/**
 * Stops reading from a peer for a while. Dropped packets would still cost their decryption, and hanging up
 * would cost a handshake each time that it dials again.
 */
export type Pause = (peer: NodeId, forMs: number) => void;

export interface TrustListener {
  onPeerUp(peer: NodeId): void;
  onPeerDown(peer: NodeId): void;
  onPacket(peer: NodeId, packet: Uint8Array): void;
  /** A handshake has failed on a certificate, that of either side. */
  onRejected(address: string, reason: CloseReason): void;
  onMuted(peer: NodeId, name: string): void;
}

export function sendTrustPacket(
  transport: ControlTransport,
  peer: NodeId,
  packet: Uint8Array,
): void {
  transport.send(peer, tagged(TRUST_PACKET, packet));
}

/** Returns the listener for the transport, which passes the rest on to `loop`. */
export function interceptControl(
  loop: ControlListener,
  pause: Pause,
  trust: TrustListener,
  forgers: Forgers,
  clock: Clock,
): ControlListener {
  // From handshakes, because a forger need not publish a document.
  const certificates = new Map<NodeId, Uint8Array>();
  const isHeard = (peer: NodeId) => {
    const mutedMs = forgers.mutedForMs(peer, clock.now());
    if (mutedMs > 0) pause(peer, mutedMs);
    return mutedMs === 0;
  };
  const blame = (peer: NodeId, failuresBefore: number) => {
    const count = forgers.failures() - failuresBefore;
    if (count === 0) return;
    const name = readKeptCertificate(certificates.get(peer))?.name ?? peer;
    if (forgers.blame(peer, name, count, clock.now())) trust.onMuted(peer, name);
  };
  return {
    onConnected: (peer, certificate, address) => {
      certificates.set(peer, certificate);
      loop.onConnected(peer, certificate, address);
      trust.onPeerUp(peer);
    },
    onDisconnected: (peer, reason) => {
      certificates.delete(peer);
      trust.onPeerDown(peer);
      loop.onDisconnected(peer, reason);
    },
    onDialFailed: (address, expected, reason) => {
      loop.onDialFailed(address, expected, reason);
      if (reason.kind === "rejected") trust.onRejected(address, reason);
    },
    onPacket: (peer, packet) => {
      if (!isHeard(peer)) return;
      const failures = forgers.failures();
      if (packet[0] === TRUST_PACKET) trust.onPacket(peer, packet.subarray(1));
      else loop.onPacket(peer, packet);
      blame(peer, failures);
    },
    onPublished: (topic, from, message) => {
      if (!isHeard(from)) return "ignore";
      const failures = forgers.failures();
      const verdict = loop.onPublished(topic, from, message);
      blame(from, failures);
      return verdict;
    },
  };
}
