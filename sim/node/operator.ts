/** The mesh's operator, who signs policies, and the authority, which signs lists of revoked certificates. */
import type { PolicyKey, PolicyObject } from "../../core/policy.ts";
import type { Signer } from "../../core/seams.ts";
import { issueCertificate } from "../../core/trust/certificate.ts";
import { type RevokedCertificate, signRevocations } from "../../core/trust/revocations.ts";
import type { WallMillis } from "../../core/types.ts";
import {
  nextVersion,
  readSigned,
  type SignedPolicy,
  signPolicy,
} from "../../membership/policies/statement.ts";
import { OWN_GROUP } from "../../policies/documents/kind-schema.ts";
import { WALL_START } from "../engine/local-clock.ts";

const YEAR_MS = 365 * 86_400_000;
/** No service of the workload is in it, so the operator's policies refuse none of its requests. */
const OPERATED_NAMESPACE = "operated";

export function keyOfPolicy(name: string): PolicyKey {
  return { group: OWN_GROUP, kind: "AccessPolicy", namespace: OPERATED_NAMESPACE, name };
}

/** The number of a signed policy, and those of all that it replaces, directly or not. */
export interface Lineage {
  readonly version: number;
  readonly replaces: readonly number[];
}

export class Operator {
  readonly #trustDomain: string;
  readonly #authority: Signer;
  readonly #signer: Signer;
  readonly #certificate: Uint8Array;
  readonly #revoked: RevokedCertificate[] = [];
  /** By the hashes of the signed policies. */
  readonly #versions = new Map<string, Lineage>();
  #edits = 0;

  constructor(trustDomain: string, authority: Signer, signer: Signer) {
    this.#trustDomain = trustDomain;
    this.#authority = authority;
    this.#signer = signer;
    const names = { trustDomain, peer: signer.id, name: "operator", zone: "", region: "" };
    const times = { notBefore: WALL_START - YEAR_MS, notAfter: WALL_START + YEAR_MS };
    const rights = { services: [], policies: ["*/*"], serial: "0b0e" };
    this.#certificate = issueCertificate({ ...names, ...times, ...rights }, authority);
  }

  /** Signs what replaces the `versions` that one agent has; undefined if nothing would change. */
  sign(
    name: string,
    isDeletion: boolean,
    versions: readonly SignedPolicy[],
    now: WallMillis,
  ): Uint8Array | undefined {
    this.#edits += 1;
    const object: PolicyObject = {
      apiVersion: `${OWN_GROUP}/v1`,
      kind: "AccessPolicy",
      metadata: { name, namespace: OPERATED_NAMESPACE },
      spec: { targetRefs: [{ name }], allow: [{ from: [`default/caller-${this.#edits}`] }] },
    };
    const draft = nextVersion(versions, keyOfPolicy(name), isDeletion ? null : object, now);
    if (draft === undefined) return undefined;
    const signed = signPolicy(draft, this.#certificate, this.#signer);
    const { hash } = readSigned(signed) as SignedPolicy;
    const known = versions.map((each) => this.lineageOf(each));
    const replaces = [...new Set(known.flatMap((each) => [each.version, ...each.replaces]))];
    if (!this.#versions.has(hash)) this.#versions.set(hash, { version: this.#edits, replaces });
    return signed;
  }

  /** Version 0 for no policy. */
  lineageOf(policy: Pick<SignedPolicy, "hash"> | undefined): Lineage {
    return this.#versions.get(policy?.hash ?? "") ?? { version: 0, replaces: [] };
  }

  /** Returns the next list. Its certificates are those of machines outside the run. */
  revoke(now: WallMillis): Uint8Array {
    const number = this.#revoked.length + 1;
    const serial = `dead${number.toString(16).padStart(4, "0")}`;
    this.#revoked.push({ serial, revokedAt: Math.floor(now), notAfter: WALL_START + YEAR_MS });
    const list = { trustDomain: this.#trustDomain, number, entries: this.#revoked };
    return signRevocations(list, this.#authority);
  }
}
