/**
 * Turns the mesh's status of an object into that of Kubernetes: with the cluster's generation, one
 * condition of each type, unchanged times for unchanged conditions, and the entries of other controllers.
 */

import { isDeepStrictEqual } from "node:util";
import type { PolicyDocument } from "../../../core/policy.ts";
import { formatUtc } from "../../../core/trust/utc.ts";
import { BACKEND_TLS_KIND } from "../../../policies/documents/backend-tls.ts";
import { type Condition, conditionOf } from "../../../policies/documents/condition.ts";
import { EXTERNAL_HOST_KIND } from "../../../policies/documents/external-hosts.ts";
import { GATEWAY_GROUP, OWN_GROUP } from "../../../policies/documents/kind-schema.ts";
import type { ParentRef } from "../../../policies/documents/references.ts";
import { isGatewayRef } from "../../../policies/gateways/attachment.ts";
import { GATEWAY_CONTROLLER } from "../../../policies/gateways/gateway-status.ts";
import { checksCallers } from "../../../policies/kinds.ts";
import { hasStatus, type KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { GATEWAY_LABEL } from "../installation.ts";
import { type ClusterObject, type Fields, pathOf } from "./cluster-objects.ts";
import { type Coverage, conditionsOf } from "./coverage.ts";
import type { Outcome } from "./publisher.ts";
import { isOwnKind, isRouteKind } from "./selection.ts";

const MESH_CONTROLLER = `${OWN_GROUP}/mesh`;
const WRITES_AT_ONCE = 8;
/** Gateway API's definitions refuse more. */
const CONDITIONS_MAX = 8;
const MESSAGE_CHARS_MAX = 4_096;

interface Dated extends Condition {
  readonly lastTransitionTime?: string;
}

/** A status, or one of its parents, ancestors or listeners. */
interface Entry extends Fields {
  readonly conditions?: readonly Dated[];
}

export function hasStatusField(kind: string): boolean {
  return !["Service", "Namespace", "ConfigMap", "Secret", "ReferenceGrant"].includes(kind);
}

/** Rejects with the first failure, after it has tried every object. */
export async function writeStatuses(
  api: KubernetesApi,
  outcomes: readonly Outcome[],
  statuses: ReadonlyMap<PolicyDocument | undefined, Fields | undefined>,
  coverage: Coverage,
): Promise<void> {
  const waiting = outcomes.filter(({ source }) => hasStatusField(source.kind)).values();
  const failures: unknown[] = [];
  const work = async () => {
    for (const outcome of waiting) {
      const gaps = outcome.document === undefined ? [] : conditionsOf(outcome.source, coverage);
      const status = statusPatchOf(outcome, statuses.get(outcome.document), Date.now(), gaps);
      if (status === undefined) continue;
      const metadata = { resourceVersion: outcome.source.metadata.resourceVersion };
      await api.patch(`${pathOf(outcome.source)}/status`, { metadata, status }).catch((error) => {
        // The watch is about to deliver the change that came between.
        if (!hasStatus(error, 404, 409)) failures.push(error);
      });
    }
  };
  await Promise.all(Array.from({ length: WRITES_AT_ONCE }, work));
  if (failures.length > 0) throw failures[0];
}

/** Undefined if the cluster has this status already. */
export function statusPatchOf(
  outcome: Outcome,
  mesh: Entry | undefined,
  nowMs: number,
  gaps: readonly Condition[] = [],
): Fields | undefined {
  const { source, refusal, notes = [] } = outcome;
  const { kind, status: former = {}, metadata } = source;
  const general: Condition[] = [
    ...(refusal ? [conditionOf("Accepted", refusal)] : []),
    ...gaps,
    ...(mesh?.conditions ?? []).filter((condition) => holdsInCluster(condition, source)),
    ...notes.map((message) => conditionOf("Effective", { reason: "CheckReference", message })),
  ];
  const stamp = (entry: Entry, before: Entry | undefined, more: readonly Condition[] = []) => {
    const conditions = merged([...(entry.conditions ?? []), ...more]).map((condition) => {
      const old = before?.conditions?.find(({ type }) => type === condition.type);
      const since = old?.status === condition.status ? old.lastTransitionTime : undefined;
      const lastTransitionTime = since ?? formatUtc(nowMs);
      return { ...condition, lastTransitionTime, observedGeneration: metadata.generation };
    });
    return { ...entry, conditions };
  };
  const stampAll = (field: string, by: string, entries: readonly Entry[], more: Condition[] = []) =>
    entries.map((entry) => {
      const isSame = (old: Entry) => !isForeign(old) && isDeepStrictEqual(old[by], entry[by]);
      return stamp(entry, entriesOf(former, field).find(isSame), more);
    });
  let patch: Fields;
  if (isRouteKind(kind) || kind === BACKEND_TLS_KIND || kind === EXTERNAL_HOST_KIND) {
    const [field, by] =
      kind === BACKEND_TLS_KIND ? ["ancestors", "ancestorRef"] : ["parents", "parentRef"];
    const ours = stampAll(field, by, ownEntries(outcome, mesh, by), general);
    const all = entriesOf(former, field);
    // Another controller may reorder the list, and must not start a contest.
    const formerOwn = all.filter((entry) => !isForeign(entry));
    if (isDeepStrictEqual(ours, formerOwn)) return undefined;
    return { [field]: [...all.filter(isForeign), ...ours] };
  }
  if (mesh === undefined && refusal === undefined) return undefined;
  if (isOwnKind(kind)) {
    const ancestors = stampAll("ancestors", "ancestorRef", entriesOf(mesh, "ancestors"));
    const ofTargets = ancestors.flatMap(({ conditions }) => conditions);
    patch = stamp({ ancestors }, former, [conditionOf("Accepted"), ...general, ...ofTargets]);
  } else if (kind === "GatewayClass") patch = stamp({}, former, general);
  else {
    const listeners = stampAll("listeners", "name", entriesOf(mesh, "listeners"));
    const { addresses = [], attachedListenerSets = 0 } = mesh ?? ({} as Entry);
    const rest = kind === "Gateway" ? { addresses, attachedListenerSets } : {};
    const idle = refusal ? [conditionOf("Programmed", refusal)] : [];
    patch = stamp({ ...rest, listeners }, former, [...general, ...idle]);
  }
  const isKept = ([field, value]: [string, unknown]) => isDeepStrictEqual(value, former[field]);
  return Object.entries(patch).every(isKept) ? undefined : patch;
}

/** An AccessPolicy for a whole namespace guards its pods, even if it has no Service. */
function holdsInCluster({ reason }: Condition, { kind, spec }: ClusterObject): boolean {
  if (!checksCallers({ kind }) || reason !== "TargetNotFound") return true;
  const targets = spec?.["targetRefs"];
  return Array.isArray(targets) && targets.length > 0;
}

function entriesOf(status: Fields | undefined, field: string): readonly Entry[] {
  return (status?.[field] ?? []) as readonly Entry[];
}

function isForeign({ controllerName = MESH_CONTROLLER }: Entry): boolean {
  return !String(controllerName).startsWith(`${OWN_GROUP}/`);
}

/** An object that the mesh does not hold still needs entries, which say why. */
function ownEntries(outcome: Outcome, mesh: Entry | undefined, by: string): readonly Entry[] {
  const { source, refusal, parents } = outcome;
  if (refusal === undefined) {
    return [...entriesOf(mesh, "parents"), ...entriesOf(mesh, "ancestors")].map(
      ({ parentRef, ancestorRef, controllerName, conditions = [] }) => {
        return { [by]: parentRef ?? ancestorRef, controllerName, conditions };
      },
    );
  }
  const group = source.apiVersion.split("/")[0] as string;
  const refs: readonly ParentRef[] = parents ?? [
    { group, kind: source.kind, name: source.metadata.name },
  ];
  return refs.map((ref) => ({
    [by]: { group: GATEWAY_GROUP, kind: "Gateway", ...ref },
    controllerName: isGatewayRef(ref) ? GATEWAY_CONTROLLER : MESH_CONTROLLER,
  }));
}

/** Of several conditions of one type, those that do not hold win, with all their messages. */
function merged(conditions: readonly Condition[]): Condition[] {
  const byType = [...Map.groupBy(conditions, ({ type }) => type).values()];
  return byType.slice(0, CONDITIONS_MAX).map((all) => {
    const failed = all.filter(({ status }) => status !== "True");
    const shown = failed.length > 0 ? failed : all;
    const { type, status, reason } = shown[0] as Condition;
    const messages = new Set(shown.flatMap(({ message }) => message || []));
    const message = [...messages].map(inClusterTerms).join("; ").slice(0, MESSAGE_CHARS_MAX);
    return { type, status, reason, message };
  });
}

/** The remedies for hosts are not those for nodes. */
function inClusterTerms(message: string): string {
  if (message.includes("label gateway=true")) {
    return `no node serves Gateways; kubectl label node NAME ${GATEWAY_LABEL}=true`;
  }
  const isLowPort = message.includes("EACCES");
  return isLowPort
    ? `${message}; ports below 1024 need the chart's value gateways.lowPorts`
    : message;
}
