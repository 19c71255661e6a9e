/** Keeps the data of applications out of the mesh: of ConfigMaps and Secrets, it needs few keys. */

import type { PolicyObject } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { READ_KEYS } from "../../policies/documents/core-kinds.ts";

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]*-----END CERTIFICATE-----/g;
const OTHER_BLOCK = /-----BEGIN (?!CERTIFICATE-----)/;

/** Annotations are left out, too, because tools such as kubectl copy the whole object into one. */
export function withReadKeys(input: PolicyObject): {
  readonly object: PolicyObject;
  readonly warning: string | undefined;
} {
  const read = READ_KEYS.get(String(input["kind"]));
  if (read === undefined) return { object: input, warning: undefined };
  const { binaryData, metadata, ...fields } = input;
  const { annotations, ...kept } = metadata as PolicyObject;
  const object: Record<string, unknown> = { ...fields, metadata: kept };
  const leftOut = [...keysOf("binaryData", binaryData), ...keysOf("annotations", annotations)];
  for (const field of ["data", "stringData"]) {
    const data = input[field];
    if (!isRecord(data)) continue;
    const entries = Object.entries(data);
    const wanted = entries.filter(([key]) => read.includes(key));
    // Only Secrets are encrypted, and a file of authorities often has their private key, too.
    const isPublic = input["kind"] === "ConfigMap";
    const cleaned = wanted.map(([key, value]) => [key, isPublic ? certificatesIn(value) : value]);
    object[field] = Object.fromEntries(cleaned);
    if (isPublic && wanted.some(([, value]) => OTHER_BLOCK.test(String(value)))) {
      leftOut.push(`what is not a certificate in ${field}.${read[0]}`);
    }
    leftOut.push(...entries.flatMap(([key]) => (read.includes(key) ? [] : `${field}.${key}`)));
  }
  const warning = `KeysLeftOut: left out ${leftOut.join(", ")}; only ${read.join(" and ")} can be used`;
  return { object, warning: leftOut.length === 0 ? undefined : warning };
}

function certificatesIn(pem: unknown): unknown {
  if (typeof pem !== "string" || !OTHER_BLOCK.test(pem)) return pem;
  return (pem.match(CERTIFICATE) ?? []).map((certificate) => `${certificate}\n`).join("");
}

function keysOf(field: string, map: unknown): readonly string[] {
  return isRecord(map) ? Object.keys(map).map((key) => `${field}.${key}`) : [];
}
