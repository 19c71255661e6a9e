/** Routes of the local API for certificates and roots. None of them reveals or accepts a private key. */
import { isLabel } from "../../core/names.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { HELD_BYTES_MAX } from "../../membership/trust/held.ts";
import { base64List, toBase64 } from "../../transport/identity/files.ts";
import { notALabel } from "../registrations/schema.ts";
import type { ApiCall, Reply, Route } from "./route.ts";
import { readBodyFields, throwProblems } from "./route.ts";

const PATH = "/v1/certificates";

export const IDENTITY_ROUTES: readonly Route[] = [
  { method: "GET", path: PATH, query: ["of"], isPrivate: true, handle: exportCertificates },
  { method: "POST", path: PATH, query: [], bodyBytesMax: 2 * HELD_BYTES_MAX, handle: install },
  { method: "POST", path: `${PATH}/request`, query: [], handle: request },
];

function exportCertificates({ node, query }: ApiCall): Reply {
  const file = node.identity.export(query.oneOf("of", ["self", "all"], "self") === "all");
  const [histories, certificates] = [file.histories.map(toBase64), file.certificates.map(toBase64)];
  const revocations = file.revocations?.map(toBase64);
  return { status: 200, body: { ...file, histories, certificates, revocations } };
}

async function install({ node, body }: ApiCall): Promise<Reply> {
  const fields = readBodyFields(body, ["histories", "certificates"], false);
  const listOf = (name: string) => {
    const list = base64List((isRecord(body) ? body[name] : undefined) ?? []);
    if (list === undefined) fields.problem(name, "must be a list of strings in base64");
    return list ?? [];
  };
  const file = { histories: listOf("histories"), certificates: listOf("certificates") };
  throwProblems(fields);
  return { status: 200, body: await node.identity.install(file) };
}

function request({ node, body }: ApiCall): Reply {
  const fields = readBodyFields(body, ["name"], true);
  const name = fields.text("name", 63);
  if (name !== undefined && !isLabel(name)) fields.problem("name", notALabel(name));
  throwProblems(fields);
  return { status: 200, body: { request: toBase64(node.identity.request(name)) } };
}
