/** Accepts lists of revoked certificates from operators, and enforces those that are in force in the mesh. */

import { GrapevineError } from "../../core/errors.ts";
import { isRevokedAt, readKeptCertificate } from "../../core/trust/certificate.ts";
import { readRevocations } from "../../core/trust/revocations.ts";
import { knownMeshOf } from "../../membership/trust/contract.ts";
import {
  countRevocations,
  effectOf,
  type RevocationEffect,
} from "../identity/revocation-effects.ts";
import type { Trust } from "../identity/trust.ts";
import { Retry } from "../retry.ts";
import type { AgentParts, Parts } from "./parts.ts";

/** Rejects with `forbidden` or `storage_failed`. */
export async function revoke(parts: AgentParts, bytes: Uint8Array): Promise<RevocationEffect> {
  const { node, trust, clock } = parts;
  const list = readRevocations(bytes);
  const before = trust.revocations.entries(list?.authority);
  const verdict = node.control.revoke(bytes);
  if (typeof verdict === "string" || list === undefined) {
    throw new GrapevineError(
      "forbidden",
      `the list of revoked certificates is refused: ${verdict}`,
    );
  }
  const effect = effectOf(
    list,
    before,
    knownMeshOf(node, () => true),
    trust.credentials,
    clock.wall(),
  );
  // Operators rely on a revocation, so a full disk is an error here. Storing a known list may have
  // failed before.
  await keep(parts);
  return { isNew: verdict, ...effect };
}

/** Closes the connections of revoked members, and stores the lists for the next start. */
export function enforceRevocations(
  parts: Parts<"trust" | "planes" | "log" | "events" | "state">,
): void {
  const { trust, planes, log, events } = parts;
  planes.control.recheck();
  planes.links.recheck();
  const count = countRevocations(trust.revocations.entries());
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

function keep({ state, trust }: Parts<"state" | "trust">): Promise<void> {
  return state.putRevocations(trust.revocations.all().map(({ message }) => message));
}
