/** Finds the certificates in Secrets and ConfigMaps that are in use, and have ended or soon will. */
import type { PolicyDocument } from "../../core/policy.ts";
import { CLOCK_TOLERANCE_MS } from "../../core/trust/certificate.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { Finding } from "../../observe/contract.ts";
import { formatDuration, listNames } from "../../observe/format.ts";
import { fieldsAt, valueAt } from "../../policies/documents/fields.ts";
import { validityOf } from "./secrets.ts";
import { titleOf } from "./submitted.ts";

/** Automatic renewals usually come when a third is left. */
const LAST_SHARE = 1 / 4;
const WARNING_MS_MAX = 30 * 86_400_000;
const PEM = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/** The fields of Gateways, ListenerSets, XBackends and BackendTLSPolicies that refer to certificates. */
const REFERENCES = [
  ["Secret", "spec.listeners.*.tls.certificateRefs.*"],
  ["Secret", "spec.tls.backend.clientCertificateRef"],
  ["Secret", "spec.tls.clientCertificateRef"],
  ["ConfigMap", "spec.tls.frontend.default.validation.caCertificateRefs.*"],
  ["ConfigMap", "spec.tls.frontend.perPort.*.tls.validation.caCertificateRefs.*"],
  ["ConfigMap", "spec.tls.validation.caCertificateRefs.*"],
  ["ConfigMap", "spec.validation.caCertificateRefs.*"],
] as const;

/** From when until when, in Unix milliseconds. */
type Validity = readonly [number, number];

interface UsedCertificate {
  /** "Secret shop/tls". */
  readonly holder: string;
  readonly users: readonly string[];
  readonly validity: Validity;
}

const usedIn = new WeakMap<readonly PolicyDocument[], readonly UsedCertificate[]>();

export function certificateFindings(
  documents: readonly PolicyDocument[],
  nowMs: number,
): Finding[] {
  const used = usedIn.get(documents) ?? findUsed(documents);
  usedIn.set(documents, used);
  return used.flatMap((each) => findingOf(each, nowMs) ?? []);
}

function findingOf(
  { holder, users, validity }: UsedCertificate,
  nowMs: number,
): Finding | undefined {
  const [from, to] = validity;
  const warnAt = to - Math.min((to - from) * LAST_SHARE, WARNING_MS_MAX);
  const isEarly = from - CLOCK_TOLERANCE_MS > nowMs;
  if (nowMs < warnAt && !isEarly) return undefined;
  const isOver = to <= nowMs;
  const state = isEarly
    ? "is not valid yet"
    : isOver
      ? "has expired"
      : `expires in ${formatDuration(to - nowMs)}`;
  return {
    id: `gateway_certificate ${holder}`,
    rule: "gateway_certificate",
    level: isEarly || isOver ? "critical" : "warning",
    title: `The certificate of ${listNames(users)} ${state}`,
    brief: `${holder}: certificate ${state}`,
    reason: `It is in ${holder}, and valid from ${formatUtc(from)} until ${formatUtc(to)}. At other times, TLS handshakes that rely on it fail.`,
    remedy: `Put a new certificate into ${holder}, then: grapevine policy apply -f FILE`,
    since: isEarly ? nowMs : isOver ? to : Math.floor(warnAt),
    service: null,
    node: null,
  };
}

function findUsed(documents: readonly PolicyDocument[]): UsedCertificate[] {
  const uses = documents.flatMap((document) =>
    REFERENCES.flatMap(([kind, pattern]) =>
      fieldsAt(document.object, pattern).map(({ value }) => {
        const { namespace = document.namespace, name } = isRecord(value) ? value : {};
        return { holder: `${kind} ${namespace}/${name}`, user: titleOf(document) };
      }),
    ),
  );
  const byHolder = Map.groupBy(uses, ({ holder }) => holder);
  return documents.flatMap((document) => {
    const holder = titleOf(document);
    const users = [...new Set(byHolder.get(holder)?.map(({ user }) => user))].sort();
    const validity = users.length === 0 ? undefined : validityIn(document);
    return validity === undefined ? [] : [{ holder, users, validity }];
  });
}

/** A bundle lasts as long as its last authority. The status of its users reports one that is damaged. */
function validityIn({ kind, object }: PolicyDocument): Validity | undefined {
  if (kind === "Secret") {
    const [from, to] = fieldsAt(object, "validity.*").map(({ value }) => value);
    return typeof from === "number" && typeof to === "number" ? [from, to] : undefined;
  }
  const data = valueAt(object, "data");
  const bundle = String(isRecord(data) ? data["ca.crt"] : "");
  try {
    const all = (bundle.match(PEM) ?? []).map(validityOf);
    if (all.length === 0) return undefined;
    return [Math.min(...all.map(([from]) => from)), Math.max(...all.map(([, to]) => to))];
  } catch {
    return undefined;
  }
}
