/** What the control transport is given, and what it offers beyond the seam ControlTransport. */
import type { LookupFunction } from "node:net";
import type { CloseReason } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import type { NodeIdentity } from "../identity/node-identity.ts";
import type { PeerCheck } from "../identity/peer-check.ts";

export type ControlEvent =
  /** An inbound connection failed: garbage, another trust domain, or a refusal. */
  | {
      readonly kind: "handshake_failed";
      readonly address: string;
      readonly peer: NodeId | undefined;
      readonly reason: CloseReason;
    }
  /** The number of further failures, not reported individually. */
  | { readonly kind: "handshakes_failed"; readonly count: number }
  | { readonly kind: "packets_dropped"; readonly peer: NodeId; readonly count: number }
  | { readonly kind: "certificate_refused"; readonly peer: NodeId; readonly detail: string }
  | { readonly kind: "publish_failed"; readonly topic: string; readonly detail: string };

export interface ControlTransportOptions {
  readonly identity: NodeIdentity;
  /** HOST:PORT to listen on; port 0 picks a free one. */
  readonly bind: string;
  /** HOST:PORT for other members, if different from `bind`; port 0 means the bound port. */
  readonly advertise?: string;
  readonly check: PeerCheck;
  /** Topics of the broadcast; must include all that are published to. */
  readonly topics: readonly string[];
  readonly report: (event: ControlEvent) => void;
  /** Interval for gossip repair, expired certificates and unused connections. Default 5 s. */
  readonly upkeepMs?: number;
  /** Tests a link port for a peer that asks for it; resolves with the failure, if any. */
  readonly testLink?: (address: string, peer: NodeId) => Promise<CloseReason | undefined>;
  /** Resolves the names that are dialled. Default: the system's resolver. */
  readonly lookup?: LookupFunction;
}

export interface ControlSnapshot {
  readonly address: string;
  readonly advertised: string;
  readonly dialing: number;
  readonly connections: readonly {
    readonly peer: NodeId;
    readonly dialer: boolean;
    readonly remote: string;
    readonly queuedBytes: number;
    readonly expiresWallMs: number;
  }[];
  /** Known subscribers by topic. */
  readonly subscribers: Readonly<Record<string, number>>;
}
