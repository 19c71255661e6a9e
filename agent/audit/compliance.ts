/** Checks requirements against the running mesh, for `policy check` and for the verdict. */

import { titleOf } from "../../core/policy.ts";
import type { Finding } from "../../observe/contract.ts";
import { listNames } from "../../observe/format.ts";
import { checkRequirements, type RequirementResult } from "../../policies/requirements/check.ts";
import type { Requirement } from "../../policies/requirements/schema.ts";
import { type Inventory, offeredServices } from "./inventory.ts";

export function checkMesh(
  requirements: readonly Requirement[],
  { view, members, documents, signatureOf }: Inventory,
): readonly RequirementResult[] {
  // A dead member's certificate still admits it, but it forwards no requests.
  const agents = members
    .filter(({ isRevoked }) => !isRevoked)
    .map(({ name, certificate, egress, isUp }) => ({
      name,
      lifetimeMs: certificate && certificate.notAfter - certificate.notBefore,
      egress: isUp ? egress : "deny",
    }));
  const isAsked = requirements.some(({ rule }) => rule === "no-revoked-signers");
  const revokedSigners = (isAsked ? documents : []).flatMap((document) => {
    const { signer, signerRevoked } = signatureOf(document);
    return signerRevoked ? [`${titleOf(document)} was signed by ${signer}`] : [];
  });
  const facts = { documents, services: offeredServices(view), mesh: { agents, revokedSigners } };
  return checkRequirements(requirements, facts);
}

/** Remembers since when each requirement has been violated. */
export class Violations {
  #since = new Map<string, number>();

  findingsOf(results: readonly RequirementResult[], nowMs: number): readonly Finding[] {
    const violated = results.filter(({ status }) => status === "violated");
    this.#since = new Map(violated.map(({ text }) => [text, this.#since.get(text) ?? nowMs]));
    return violated.map(({ rule, text, details, remedy }) => ({
      id: `requirement ${text}`,
      rule: "requirement",
      level: "warning",
      title: `The requirement ${rule} is not met`,
      brief: `violates ${rule}`,
      reason: `It says that ${text}, but ${listNames(details, 6)}.`,
      remedy,
      since: this.#since.get(text) ?? nowMs,
      service: null,
      node: null,
    }));
  }
}
