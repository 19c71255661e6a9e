/** Routes of the local API for certificates and roots. None of them reveals or accepts a private key. */

import { object, satisfying } from "../../core/schema/schema.ts";
import { HELD_BYTES_MAX } from "../../membership/trust/held.ts";
import { base64List, toBase64 } from "../../transport/identity/files.ts";
import type { IdentityAdministration } from "../identity/administration.ts";
import type { RevocationEffect } from "../identity/revocation-effects.ts";
import { DNS_LABEL, plainText } from "../registrations/field-schemas.ts";
import { type ApiCall, type Route, readBody, route } from "./route.ts";

/** In base64. */
const REVOCATION_BYTES_MAX = 1024 * 1024;
const BASE64_LIST = satisfying(
  { type: "array" },
  "must be a list of strings in base64",
  (value) => base64List(value) !== undefined,
);
const INSTALLATION = object({ histories: BASE64_LIST, certificates: BASE64_LIST });
const REQUEST = object({ name: DNS_LABEL });
const REVOCATIONS = object({ list: plainText(REVOCATION_BYTES_MAX) });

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

function readRevocations({ body = {} }: ApiCall): Uint8Array {
  const { list = "" } = readBody(REVOCATIONS, body);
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
  const { histories, certificates } = readBody(INSTALLATION, body);
  const file = {
    histories: base64List(histories ?? []) ?? [],
    certificates: base64List(certificates ?? []) ?? [],
  };
  return await identity.install(file);
}

function request(identity: IdentityAdministration, { body = {} }: ApiCall) {
  const { name } = readBody(REQUEST, body);
  return { request: toBase64(identity.request(name)) };
}
