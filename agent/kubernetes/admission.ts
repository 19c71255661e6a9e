/**
 * A labelled namespace is in the mesh once a bridge has admitted it. Calls through the mesh evade the policies of
 * network plugins, so that takes a check, on whose result all nodes must agree. A ConfigMap of the chart records it.
 */
import type { DataObject } from "./installation.ts";
import { isEnrolled, type Labels, type Namespace } from "./objects.ts";

export const ADMISSIONS_MAP = "grapevine-namespaces";
export const ONLY_ADMISSIONS = { fieldSelector: `metadata.name=${ADMISSIONS_MAP}` } as const;
const VERSION = "1";

export function configMapsIn(system: string): string {
  return `/api/v1/namespaces/${encodeURIComponent(system)}/configmaps`;
}

/** The UIDs of the admitted namespaces. Undefined until a bridge has written them, or if something has emptied the map. */
export function readAdmissions(map: DataObject | undefined): ReadonlySet<string> | undefined {
  const { version, admitted = "" } = map?.data ?? {};
  return version === VERSION ? new Set(admitted.match(/^\S+/gm)) : undefined;
}

/** The names are for people. */
export function admissionEntries(namespaces: readonly Namespace[]): Labels {
  const lines = namespaces.map(({ metadata }) => `${metadata.uid} ${metadata.name}\n`);
  return { version: VERSION, admitted: lines.join("") };
}

export function isAdmitted(namespace: Namespace, admissions: ReadonlySet<string>): boolean {
  return isEnrolled(namespace) && admissions.has(namespace.metadata.uid ?? "");
}
