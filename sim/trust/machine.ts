/** A machine of a run of enrolment and rotation: its key, its disk, and what the operator has meant it to be. */
import type { Signer } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import type { Wish } from "../../membership/trust/applicant.ts";
import type { Prover } from "../../membership/trust/attestor.ts";
import type { StoredCredentials } from "../../membership/trust/credentials.ts";
import type { Enrolment } from "../../membership/trust/issuer.ts";
import type { KnownPeer } from "../../node/contract.ts";
import type { MachineClock } from "../engine/local-clock.ts";
import type { Process } from "./process.ts";

/**
 * "issuer" and "certified" have certificates of the authority. "invited" have a reusable invite, "rival"
 * share a single-use one, and "revoked" is invited and later revoked. "stolen" has a certificate of the
 * authority, and is later revoked. An "intruder" is entitled to nothing.
 */
export type Role = "issuer" | "certified" | "invited" | "rival" | "revoked" | "stolen" | "intruder";

export interface Disk {
  anchors: readonly NodeId[];
  credentials: StoredCredentials;
  held: readonly Uint8Array[];
  enrolments: readonly Enrolment[];
  revocations: readonly Uint8Array[];
  readonly peers: Map<NodeId, KnownPeer>;
  isFull: boolean;
}

export interface Machine {
  readonly index: number;
  readonly label: string;
  readonly role: Role;
  readonly signer: Signer;
  readonly address: string;
  readonly clock: MachineClock;
  readonly disk: Disk;
  wish: Wish;
  prover: Prover | undefined;
  /** A modified agent, which starts with whatever certificate it has. */
  isLawless?: boolean;
  /** Its disk was full or restored at some time, so a restart may lose what it had received. */
  wasFull?: boolean;
  isInvitedAgain?: boolean;
  agent: Process | undefined;
  starts: number;
}
