/** Routes of the local API for certificates and roots. None of them reveals or accepts a private key. */

import { isLabel } from "../../core/names.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { HELD_BYTES_MAX } from "../../membership/trust/held.ts";
import { base64List, toBase64 } from "../../transport/identity/files.ts";
import type { IdentityAdministration } from "../identity/administration.ts";
import type { RevocationEffect } from "../identity/revocation-effects.ts";
import { notALabel } from "../registrations/schema.ts";
import { type ApiCall, type Route, readBodyFields, route, throwProblems } from "./route.ts";

/** In base64. */
const REVOCATION_BYTES_MAX = 1024 * 1024;

/** `revoke` accepts a signed list of revoked certificates, or rejects with `forbidden`. */
export function identityRoutes(
  identity: IdentityAdministration,
  revoke: (list: Uint8Array) => Promise<RevocationEffect>,
): Route[] {
  return [
    route("GET /v1/certificates", (call) => exportCertificates(identity, call), {
      query: ["of"],
      isPrivate: true,
    }),
    route("POST /v1/certificates", (call) => install(identity, call), {
      bodyBytesMax: 2 * HELD_BYTES_MAX,
    }),
    route("POST /v1/certificates/request", (call) => request(identity, call)),
    route("POST /v1/revocations", (call) => revoke(readRevocations(call)), {
      bodyBytesMax: REVOCATION_BYTES_MAX,
    }),
  ];
}

function readRevocations({ body }: ApiCall): Uint8Array {
  const fields = readBodyFields(body, ["list"], true);
  const list = fields.text("list", REVOCATION_BYTES_MAX) ?? "";
  throwProblems(fields);
  return Buffer.from(list, "base64");
}

function exportCertificates(identity: IdentityAdministration, { query }: ApiCall) {
  const file = identity.export(query.oneOf("of", ["self", "all"], "self") === "all");
  const histories = file.histories.map(toBase64);
  const certificates = file.certificates.map(toBase64);
  const revocations = file.revocations?.map(toBase64);
  return { ...file, histories, certificates, revocations };
}

async function install(identity: IdentityAdministration, { body }: ApiCall) {
  const fields = readBodyFields(body, ["histories", "certificates"], false);
  const listOf = (name: string) => {
    const list = base64List((isRecord(body) ? body[name] : undefined) ?? []);
    if (list === undefined) fields.problem(name, "must be a list of strings in base64");
    return list ?? [];
  };
  const file = { histories: listOf("histories"), certificates: listOf("certificates") };
  throwProblems(fields);
  return await identity.install(file);
}

function request(identity: IdentityAdministration, { body }: ApiCall) {
  const fields = readBodyFields(body, ["name"], true);
  const name = fields.text("name", 63);
  if (name !== undefined && !isLabel(name)) fields.problem("name", notALabel(name));
  throwProblems(fields);
  return { request: toBase64(identity.request(name)) };
}
