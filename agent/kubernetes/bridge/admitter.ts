/**
 * Admits labelled namespaces, unless the mesh would take protection from them. One that is in stays in while it has its
 * label: leaving would lift its AccessPolicies. All bridges do this, so they decide by fresh reads, not by their watches.
 */
import { hasStatus, type KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { ADMISSIONS_MAP, admissionEntries, configMapsIn, readAdmissions } from "../admission.ts";
import { hasConsented, listForeignPolicies, needed } from "../foreign-policies.ts";
import type { DataObject } from "../installation.ts";
import { ENROLLED, type Namespace } from "../objects.ts";

const LISTING_MS_MAX = 20_000;

/** `last`: the admissions that the bridge has last seen, in case that the map was emptied. */
export async function admitNamespaces(
  api: Pick<KubernetesApi, "find" | "list" | "patch">,
  system: string,
  last: ReadonlySet<string> | undefined,
): Promise<void> {
  const path = `${configMapsIn(system)}/${ADMISSIONS_MAP}`;
  const map = await api.find<DataObject>(path);
  if (map === undefined) {
    throw new Error(`the ConfigMap ${ADMISSIONS_MAP} is gone; apply the chart or manifest again`);
  }
  const former = readAdmissions(map) ?? last;
  const { items: labelled } = await api.list<Namespace>("/api/v1/namespaces", ENROLLED);
  const isSettled = (each: Namespace) => former?.has(each.metadata.uid ?? "") || hasConsented(each);
  const policies = labelled.every(isSettled)
    ? []
    : await listForeignPolicies(api, AbortSignal.timeout(LISTING_MS_MAX)).catch(
        (error: Error) => error,
      );
  const data = admissionEntries(
    labelled.filter(
      (each) => isSettled(each) || (Array.isArray(policies) && needed(policies, each).length === 0),
    ),
  );
  if (Object.entries(data).some(([key, value]) => map.data?.[key] !== value)) {
    const metadata = { resourceVersion: map.metadata.resourceVersion };
    await api.patch(path, { metadata, data }).catch((error: unknown) => {
      // The watch is about to deliver the change that came between.
      if (!hasStatus(error, 409)) throw error;
    });
  }
  if (policies instanceof Error) throw policies;
}
