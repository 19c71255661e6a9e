/** Accepts lists of revoked certificates from operators, and enforces those that are in force in the mesh. */

import { GrapevineError } from "../../core/errors.ts";
import { isRevokedAt, readKeptCertificate } from "../../core/trust/certificate.ts";
import type { Trust } from "../identity/trust.ts";
import { Retry } from "../retry.ts";
import type { AgentParts, EarlyParts } from "./parts.ts";

/** Resolves with false if the list is not newer than the one in force. Rejects with `forbidden` or `storage_failed`. */
export async function revoke(parts: AgentParts, list: Uint8Array): Promise<boolean> {
  const verdict = parts.node.control.revoke(list);
  // Operators rely on a revocation, so a full disk is an error here.
  if (typeof verdict === "boolean") {
    // Also if it is known already: storing it may have failed before.
    await keep(parts);
    return verdict;
  }
  throw new GrapevineError("forbidden", `the list of revoked certificates is refused: ${verdict}`);
}

/** Closes the connections of revoked members, and stores the lists for the next start. */
export function enforceRevocations(parts: EarlyParts): void {
  const { trust, planes, log, events } = parts;
  planes.control.recheck();
  planes.links.recheck();
  const count = [...trust.revocations.all()].reduce((sum, { entries }) => sum + entries.length, 0);
  log.root.warn(`the mesh no longer accepts ${count} revoked certificates`);
  events.publish("certificates.revoked", { detail: String(count) });
  keep(parts).catch((error: unknown) => {
    log.component("storage").error({ error }, "cannot store which certificates were revoked");
    // Otherwise, a restart would readmit the revoked members.
    new Retry(() => keep(parts)).after(true);
  });
}

export function isRevoked(bytes: Uint8Array | undefined, trust: Trust, wallMs: number): boolean {
  const certificate = readKeptCertificate(bytes);
  if (certificate === undefined) return false;
  return isRevokedAt(certificate, trust.revocations, wallMs, trust.identity.roots);
}

function keep({ state, trust }: EarlyParts): Promise<void> {
  return state.putRevocations([...trust.revocations.all()].map(({ message }) => message));
}
