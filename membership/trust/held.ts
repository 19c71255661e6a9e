/**
 * Certificates that the authority has signed and their owners do not use yet. Every agent holds them, so
 * that a host that was off gets its own from whichever agent it reaches first.
 */
import { readCertificate } from "../../core/trust/certificate.ts";
import { readIssuer } from "../../core/trust/issuer.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import type { Credentials } from "./credentials.ts";

/** About 15,000 certificates of the usual size. */
export const HELD_BYTES_MAX = 8 * 1024 * 1024;

/** The certificate of a node or of an issuer, signed by a root. */
export interface Delivery {
  readonly kind: "node" | "issuer";
  readonly owner: NodeId;
  readonly name: string;
  readonly root: NodeId;
  readonly notBefore: number;
  readonly notAfter: number;
  readonly bytes: Uint8Array;
}

/** Decodes without verifying. */
export function readDelivery(bytes: Uint8Array): Delivery | undefined {
  const node = readCertificate(bytes);
  if (node?.delegation !== undefined) return undefined;
  const read = node ?? readIssuer(bytes);
  if (read === undefined) return undefined;
  const { name, authority: root, notBefore, notAfter } = read;
  const [kind, owner] =
    "peer" in read ? (["node", read.peer] as const) : (["issuer", read.key] as const);
  return { kind, owner, name, root, notBefore, notAfter, bytes };
}

export class HeldCertificates {
  readonly #credentials: Credentials;
  readonly #held = new Map<string, Delivery>();
  #bytes = 0;
  /** Increases with each change. */
  version = 0;

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
  }

  all(): Delivery[] {
    return [...this.#held.values()];
  }

  of(owner: NodeId): Delivery[] {
    return (["node", "issuer"] as const).flatMap((kind) => this.#held.get(kind + owner) ?? []);
  }

  /** Returns true if it is held now, false if it or a newer one was before, or why it is refused. */
  take(delivery: Delivery, wall: WallMillis): boolean | string {
    const { kind, owner, bytes } = delivery;
    const known = this.#held.get(kind + owner);
    if (known !== undefined && known.notBefore >= delivery.notBefore) return false;
    const problem = this.problemOf(delivery, wall);
    if (problem !== undefined) return problem;
    if (this.#bytes + bytes.length > HELD_BYTES_MAX)
      return "too many certificates await their hosts";
    if (known !== undefined) this.drop(known);
    // The bytes may be part of a larger buffer.
    this.#held.set(kind + owner, { ...delivery, bytes: new Uint8Array(bytes) });
    this.#bytes += bytes.length;
    this.version += 1;
    return true;
  }

  problemOf({ kind, owner, bytes }: Delivery, wall: WallMillis): string | undefined {
    if (kind === "issuer") {
      const issuer = this.#credentials.judgeIssuer(owner, bytes, wall);
      return typeof issuer === "string" ? issuer : undefined;
    }
    const verdict = this.#credentials.judge(owner, bytes, wall);
    return verdict.ok ? undefined : verdict.reason;
  }

  drop({ kind, owner, bytes }: Delivery): void {
    this.#held.delete(kind + owner);
    this.#bytes -= bytes.length;
    this.version += 1;
  }
}
