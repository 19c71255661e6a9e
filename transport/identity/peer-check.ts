/** Checks the certificate that a peer presents; shared by both planes. */
import type { NodeId } from "../../core/types.ts";

/** Renewed certificates that may be refused on one connection; each costs a signature check. */
export const REFUSED_CERTIFICATES_MAX = 16;

export type PeerVerdict =
  | { readonly ok: true; readonly expiresWallMs: number }
  | { readonly ok: false; readonly reason: string };

export type PeerCheck = (peer: NodeId, certificate: Uint8Array) => PeerVerdict;
