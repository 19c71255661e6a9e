/** Whom a data thread trusts: what the main thread has told it last. */

import { Revocations } from "../../core/trust/revocations.ts";
import type { PeerCheck } from "../../transport/identity/peer-check.ts";
import { KeyVerifier } from "../../transport/identity/signing.ts";
import type { Trust } from "../identity/trust.ts";
import { certificateJudge, peerCheck } from "../identity/trust.ts";
import type { TrustData } from "./messages.ts";

export class ThreadTrust {
  readonly check: PeerCheck;
  readonly #revocations: Revocations;
  #data: TrustData;

  constructor(data: TrustData) {
    this.#data = data;
    const verifier = new KeyVerifier();
    this.#revocations = new Revocations(() => {
      const { trustDomain, roots, founders } = this.#data;
      return { trustDomain, roots: [...roots, ...founders.keys()], founders, verifier };
    });
    this.check = peerCheck(certificateJudge(() => this.#data, this.#revocations, verifier));
    this.replace(data);
  }

  /** This agent's own. */
  get certificate(): Uint8Array {
    return this.#data.certificate;
  }

  /** Returns true if this agent has a new certificate. */
  replace(data: TrustData): boolean {
    const isNew = Buffer.compare(data.certificate, this.certificate) !== 0;
    this.#data = data;
    for (const list of data.revocations) this.#revocations.take(list, Date.now());
    return isNew;
  }
}

/** What a data thread needs of the agent's trust. */
export function trustData({ identity, revocations, credentials }: Trust): TrustData {
  const { certificate, trustDomain, roots } = identity;
  const lists = revocations.all().map(({ message }) => message);
  const { founders } = credentials.roots;
  return { certificate, trustDomain, roots, founders, revocations: lists };
}
