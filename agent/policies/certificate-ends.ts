/** Finds the certificates in Secrets and ConfigMaps that are not valid, or soon will not be. */

import { getOrCreate } from "../../core/collections/maps.ts";
import { type PolicyDocument, titleOf } from "../../core/policy.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { Finding } from "../../observe/contract.ts";
import { formatDuration, listNames } from "../../observe/format.ts";
import { authorityIn } from "../../policies/documents/certificate-authority.ts";
import type { Condition } from "../../policies/documents/condition.ts";
import { fieldsAt } from "../../policies/documents/fields.ts";
import { isValidAt, type Period, periodOf, readCertificates, readChain } from "./chain.ts";

/** Automatic renewals usually come when a third is left. */
const LAST_SHARE = 1 / 4;
const WARNING_MS_MAX = 30 * 86_400_000;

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

interface Certificate extends Period {
  /** "certificate 2 of tls.crt". */
  readonly place: string;
  /** Only some handshakes rely on it. */
  readonly isSpare: boolean;
}

interface Use {
  readonly holder: PolicyDocument;
  /** "Gateway shop/edge". */
  readonly users: readonly string[];
}

const usesIn = new WeakMap<readonly PolicyDocument[], readonly Use[]>();
const bundles = new WeakMap<PolicyDocument, readonly (Certificate & { subject: string })[]>();

export function certificateFindings(
  documents: readonly PolicyDocument[],
  nowMs: number,
): Finding[] {
  return usesOf(documents).flatMap((use) => findingOf(use, nowMs) ?? []);
}

/** For a Secret or ConfigMap with which no handshake succeeds, and for the objects that use it. */
export function certificateConditions(
  document: PolicyDocument,
  documents: readonly PolicyDocument[],
  nowMs: number,
): Condition[] {
  const title = titleOf(document);
  const used = usesOf(documents).flatMap(({ holder, users }) =>
    users.includes(title) ? holder : [],
  );
  return [document, ...used].flatMap((holder): Condition[] => {
    const worst = worstIn(holder, nowMs);
    if (worst === undefined || !isFatal(worst, nowMs)) return [];
    const place = holder === document ? worst.place : `${worst.place} in ${titleOf(holder)}`;
    const [reason, message] =
      worst.to <= nowMs
        ? ["CertificateExpired", `${place} expired at ${formatUtc(worst.to)}`]
        : ["CertificateNotYetValid", `${place} is not valid before ${formatUtc(worst.from)}`];
    return [{ type: "Effective", status: "False", reason, message }];
  });
}

function findingOf({ holder: document, users }: Use, nowMs: number): Finding | undefined {
  const worst = worstIn(document, nowMs);
  if (worst === undefined) return undefined;
  const { from, to, place, isSpare } = worst;
  const holder = titleOf(document);
  const isOver = to <= nowMs;
  const isEarly = !isOver && !isValidAt(worst, nowMs);
  const state = isEarly
    ? "is not valid yet"
    : isOver
      ? "has expired"
      : `expires in ${formatDuration(to - nowMs)}`;
  const effect = isSpare
    ? "Not every peer relies on it; at other times, handshakes fail with those that do."
    : "At other times, TLS handshakes that rely on it fail.";
  const change = isSpare ? `Replace or remove ${place} in` : "Put a new certificate into";
  return {
    id: `gateway_certificate ${holder}`,
    rule: "gateway_certificate",
    level: isFatal(worst, nowMs) ? "critical" : "warning",
    title: `${isSpare ? "A" : "The"} certificate of ${listNames(users)} ${state}`,
    brief: `${holder}: certificate ${state}`,
    reason: `It is ${place} in ${holder}, and valid from ${formatUtc(from)} until ${formatUtc(to)}. ${effect}`,
    remedy: `${change} ${holder}, then: grapevine policy apply -f FILE`,
    since: isEarly ? nowMs : isOver ? to : Math.floor(warningTime(worst)),
    service: null,
    node: null,
  };
}

function warningTime({ from, to }: Period): number {
  return to - Math.min((to - from) * LAST_SHARE, WARNING_MS_MAX);
}

function isFatal(certificate: Certificate, nowMs: number): boolean {
  return !certificate.isSpare && !isValidAt(certificate, nowMs);
}

/** A spare certificate that stays expired must not hide the end of one that is needed. */
function worstIn(holder: PolicyDocument, nowMs: number): Certificate | undefined {
  const all = holder.kind === "Secret" ? chainIn(holder) : authoritiesIn(holder, nowMs);
  const troubled = all
    .filter((each) => !isValidAt(each, nowMs) || nowMs >= warningTime(each))
    .sort((one, other) => Number(one.isSpare) - Number(other.isSpare) || one.to - other.to);
  return troubled.find((each) => isFatal(each, nowMs)) ?? troubled[0];
}

function chainIn({ object }: PolicyDocument): readonly Certificate[] {
  return readChain(object["validity"]).map((entry, at) => {
    return { ...entry, place: placeOf("tls.crt", at) };
  });
}

/** Leaves out authorities that wait for their turn, and those that were renewed under their name. */
function authoritiesIn(configMap: PolicyDocument, nowMs: number): readonly Certificate[] {
  if (configMap.kind !== "ConfigMap") return [];
  const all = bundles.get(configMap) ?? readBundle(configMap);
  bundles.set(configMap, all);
  const valid = all.filter((each) => isValidAt(each, nowMs));
  if (valid.length === 0) return all;
  const lastEnd = Math.max(...valid.map(({ to }) => to));
  return all
    .filter((each) => each.to <= nowMs || valid.includes(each))
    .filter(({ subject, to }) => {
      const successors = all.filter((other) => other.subject === subject && other.to > to);
      return !successors.some(({ from }) => from <= Math.max(to, nowMs));
    })
    .map((each) => ({ ...each, isSpare: each.to < lastEnd }));
}

/** The status of its users reports a bundle that is damaged. */
function readBundle(configMap: PolicyDocument) {
  try {
    return readCertificates(authorityIn(configMap) ?? "").map((each, at) => {
      const place = placeOf("ca.crt", at);
      return { ...periodOf(each), subject: each.subject, place, isSpare: false };
    });
  } catch {
    return [];
  }
}

function placeOf(key: string, at: number): string {
  return `certificate ${at + 1} of ${key}`;
}

function usesOf(documents: readonly PolicyDocument[]): readonly Use[] {
  return getOrCreate(usesIn, documents, () => findUses(documents));
}

function findUses(documents: readonly PolicyDocument[]): Use[] {
  const references = documents.flatMap((document) =>
    REFERENCES.flatMap(([kind, pattern]) =>
      fieldsAt(document.object, pattern).map(({ value }) => {
        const { namespace = document.namespace, name } = isRecord(value) ? value : {};
        return { holder: `${kind} ${namespace}/${name}`, user: titleOf(document) };
      }),
    ),
  );
  const byHolder = Map.groupBy(references, ({ holder }) => holder);
  return documents.flatMap((holder) => {
    const users = [...new Set(byHolder.get(titleOf(holder))?.map(({ user }) => user))].sort();
    return users.length === 0 ? [] : [{ holder, users }];
  });
}
