/** BackendTLSPolicy (Gateway API): the instances of a Service speak TLS, and how to verify them. */

import {
  choice,
  type Infer,
  isAbsent,
  labels,
  list,
  object,
  type Rule,
  text,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { gatewayKind } from "./kind-schema.ts";
import { HOSTNAME, LOCAL_REF, OBJECT_NAME, PRECISE_HOSTNAME, SECTION_NAME } from "./references.ts";

export const BACKEND_TLS_KIND = "BackendTLSPolicy";

export type AuthorityRef = Infer<typeof LOCAL_REF>;
export type TlsValidation = Infer<ReturnType<typeof tlsValidation>>;

const nameOfType: Rule = (name, blame) => {
  const [needed, other] = name["type"] === "URI" ? ["uri", "hostname"] : ["hostname", "uri"];
  if (isAbsent(name[needed])) blame(`${needed} is missing`);
  else if (!isAbsent(name[other]))
    blame(`cannot be combined with ${needed}; give each its own entry`, other);
};

const ALTERNATIVE_NAME = object(
  {
    type: choice("Hostname", "URI"),
    hostname: HOSTNAME,
    uri: text("a URI such as spiffe://example.com/web", /^[A-Za-z][A-Za-z0-9+.-]*:[!-~]+$/, 253),
  },
  ["type"],
  nameOfType,
);

/** XBackend has these fields, too. */
export function tlsValidation(...rules: readonly Rule[]) {
  const fields = {
    hostname: PRECISE_HOSTNAME,
    wellKnownCACertificates: choice("System"),
    caCertificateRefs: list(LOCAL_REF, { max: 8 }),
    subjectAltNames: list(ALTERNATIVE_NAME, { max: 5 }),
  };
  return object(fields, ["hostname"], ...rules);
}

const oneSource: Rule = ({ wellKnownCACertificates: system, caCertificateRefs: refs }, blame) => {
  const hasRefs = Array.isArray(refs) && refs.length > 0;
  if (hasRefs && !isAbsent(system))
    blame("cannot be combined with wellKnownCACertificates", "caCertificateRefs");
  if (!hasRefs && isAbsent(system))
    blame("needs caCertificateRefs, or wellKnownCACertificates: System");
};

const isName: Rule = ({ hostname }, blame) => {
  if (/^[0-9.]+$/.test(String(hostname))) blame("must be a name, not an address", "hostname");
};

const distinctTargets: Rule = ({ targetRefs }, blame) => {
  const refs = (Array.isArray(targetRefs) ? targetRefs : []).filter(isRecord);
  for (const [at, { name, sectionName }] of refs.entries()) {
    const overlaps = ({ name: otherName, sectionName: other }: Record<string, unknown>) =>
      otherName === name && (other === sectionName || isAbsent(other) || isAbsent(sectionName));
    if (refs.slice(0, at).some(overlaps))
      blame("repeats a Service; give each entry its own sectionName", "targetRefs", at);
  }
};

const TARGET = object(
  {
    group: choice("", "core"),
    kind: choice("Service"),
    name: OBJECT_NAME,
    sectionName: SECTION_NAME,
  },
  ["name"],
);

export const BACKEND_TLS_POLICY = object(
  {
    targetRefs: list(TARGET, { min: 1, max: 16 }),
    validation: tlsValidation(oneSource, isName),
    options: labels,
  },
  ["targetRefs", "validation"],
  distinctTargets,
);

/** In the notation of `ExternalTls`. */
export function alternativeNamesOf(validation: TlsValidation | undefined): readonly string[] {
  return (validation?.subjectAltNames ?? []).map(({ hostname, uri }) =>
    isAbsent(uri) ? `DNS:${hostname}` : `URI:${uri}`,
  );
}

export const BACKEND_TLS_POLICY_SCHEMA = gatewayKind(
  BACKEND_TLS_KIND,
  ["v1", "v1alpha3"],
  BACKEND_TLS_POLICY,
);
