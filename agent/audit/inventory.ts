/** What the mesh consists of at this moment, as reports and requirements see it. */
import type { PolicyDocument } from "../../core/policy.ts";
import type { Certificate } from "../../core/trust/certificate.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { MeshView } from "../../core/view.ts";
import type { PolicySignature } from "../../observe/contract.ts";

export interface MemberFacts {
  readonly name: string;
  /** Alive or suspect. */
  readonly isUp: boolean;
  readonly isRevoked: boolean;
  readonly certificate: Certificate | undefined;
  /** "allow" or "deny"; "" if it has not said. */
  readonly egress: string;
}

export interface Inventory {
  readonly view: MeshView;
  /** Without those that have left. */
  readonly members: readonly MemberFacts[];
  readonly documents: readonly PolicyDocument[];
  readonly signatureOf: (document: PolicyDocument) => PolicySignature;
}

/**
 * The services that have an instance of their own. One that only selects others' instances, or
 * only routes, is as protected as those are.
 */
export function offeredServices({ services }: MeshView): readonly ServiceKey[] {
  const offered = [...services.values()].filter(({ key, instances }) =>
    instances.some(({ registered }) => (registered?.service ?? key) === key),
  );
  return offered.map(({ key }) => key).sort();
}
