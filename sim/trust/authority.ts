/** The offline authority of a run. It signs what the `ca` commands would, without their files. */
import type { Signer } from "../../core/seams.ts";
import { issueCertificate } from "../../core/trust/certificate.ts";
import { type Invite, signInvite } from "../../core/trust/invite.ts";
import { signIssuer } from "../../core/trust/issuer.ts";
import { type RevokedCertificate, signRevocations } from "../../core/trust/revocations.ts";
import { extendHistory, readHistory } from "../../core/trust/roots.ts";
import type { NodeId } from "../../core/types.ts";
import { inviteProver, type Prover } from "../../membership/trust/attestor.ts";

export const TRUST_DOMAIN = "sim";
/** Of what issuers sign: short, so that a run has several renewals. */
export const ISSUED_TTL_MS = 80_000;
export const INVITED = { names: "web-*", services: ["shop/web"], region: "eu-west" };
const DAY_MS = 86_400_000;
const NO_RIGHTS = { workloads: [], policies: [], gateways: [], observe: [] };

export interface SimInvite {
  readonly serial: string;
  readonly roots: readonly NodeId[];
  /** `secret`: by default, the invite's own. */
  proverFor(host: NodeId, secret?: Signer): Prover;
}

/** A copy of the authority's directory. */
export interface Backup {
  readonly history: Uint8Array | undefined;
  readonly keys: readonly Signer[];
  readonly revoked: readonly RevokedCertificate[];
}

export class Authority {
  /** Undefined before the rotation. */
  history: Uint8Array | undefined;
  readonly #keyOf: (label: string) => Signer;
  readonly #wall: () => number;
  #keys: Signer[];
  #revoked: RevokedCertificate[] = [];
  #serials = 0;

  constructor(keyOf: (label: string) => Signer, wall: () => number) {
    this.#keyOf = keyOf;
    this.#wall = () => Math.floor(wall());
    this.#keys = [keyOf("first root")];
  }

  get root(): Signer {
    return this.#keys.at(-1) as Signer;
  }

  get roots(): readonly NodeId[] {
    return (this.history && readHistory(this.history)?.roots) ?? [this.root.id];
  }

  certify(peer: NodeId, name: string): Uint8Array {
    const subject = { peer, name, zone: "", region: "", services: ["shop/db"] };
    return issueCertificate({ ...this.#validity(), ...subject }, this.root);
  }

  /** Its limits are wider than any invite, so that only the invites bound what hosts get. */
  certifyIssuer(key: NodeId, name: string): Uint8Array {
    const limits = {
      names: ["web-*", "cache-*"],
      regions: ["eu-*"],
      services: ["shop/*"],
      ttlMsMax: ISSUED_TTL_MS,
    };
    return signIssuer(
      { ...this.#validity(), ...NO_RIGHTS, ...limits, key, name },
      this.root,
    ) as Uint8Array;
  }

  invite(changes: Partial<Invite> = {}): SimInvite {
    const validity = this.#validity();
    const { serial } = validity;
    const own = this.#keyOf(`invite ${serial}`);
    const { roots } = this;
    const fields = {
      ...validity,
      ...NO_RIGHTS,
      ...INVITED,
      key: own.id,
      addresses: [],
      roots,
      zone: "",
    };
    const bytes = signInvite({ ...fields, ...changes }, this.root) as Uint8Array;
    return { serial, roots, proverFor: (host, secret = own) => inviteProver(bytes, secret, host) };
  }

  /** Returns a list for each root. */
  revoke(...serials: readonly string[]): Uint8Array[] {
    const now = this.#wall();
    this.#revoked.push(
      ...serials.map((serial) => ({ serial, revokedAt: now, notAfter: now + DAY_MS })),
    );
    const list = { trustDomain: TRUST_DOMAIN, number: now, entries: this.#revoked };
    return this.#keys.map((key) => signRevocations(list, key));
  }

  backUp(): Backup {
    return { history: this.history, keys: [...this.#keys], revoked: [...this.#revoked] };
  }

  restore({ history, keys, revoked }: Backup): void {
    this.history = history;
    this.#keys = [...keys];
    this.#revoked = [...revoked];
  }

  beginRotation(): void {
    const former = this.root;
    this.#keys.push(this.#keyOf("second root"));
    this.#extend([former.id, this.root.id], former);
  }

  finishRotation(): void {
    this.#extend([this.root.id], this.root);
  }

  #extend(roots: readonly NodeId[], signer: Signer): void {
    const list = { trustDomain: TRUST_DOMAIN, roots, signedAt: this.#wall() };
    this.history = extendHistory(this.history && readHistory(this.history), list, signer);
  }

  #validity() {
    this.#serials += 1;
    const notBefore = this.#wall();
    return {
      trustDomain: TRUST_DOMAIN,
      serial: this.#serials.toString(16),
      notBefore,
      notAfter: notBefore + DAY_MS,
    };
  }
}
