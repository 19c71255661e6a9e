/** What a node may speak for: exactly what runs on it. The node and the bridge compute it alike. */
import { isActorService } from "../../core/names.ts";
import { CERTIFICATE_BYTES_MAX, CERTIFICATE_PATTERNS_MAX } from "../../core/trust/certificate.ts";
import { ISSUER_BYTES_MAX } from "../../core/trust/issuer.ts";
import { POD_SERVICE } from "../../policies/network/contract.ts";
import { keyOf, type Pod, type Service, servicesOf, workloadOf } from "./objects.ts";

/** The other fields and the signature take less than 2 KiB. */
const PATTERNS_BYTES_MAX = CERTIFICATE_BYTES_MAX - ISSUER_BYTES_MAX - 2 * 1024;
const LENGTH_PREFIX_BYTES = 2;

/** Sorted lists of "NAMESPACE/NAME". */
export interface PodRights {
  readonly workloads: readonly string[];
  readonly services: readonly string[];
}

/**
 * `pods`: those of one node that are in the mesh. What does not fit into a certificate is left out,
 * beginning with the Services of the newest pods, so that one pod cannot cost the whole node its rights.
 * `guarded`: those of them whose ports are, or may be, offered at their addresses.
 */
export function rightsOf(
  pods: readonly Pod[],
  services: readonly Service[],
  guarded: readonly Pod[] = [],
): PodRights {
  const oldestFirst = byAge(pods);
  const byNamespace = Map.groupBy(services, ({ metadata }) => metadata.namespace);
  const offered = oldestFirst.flatMap((pod) =>
    byAge(servicesOf(pod, byNamespace.get(pod.metadata.namespace) ?? [])),
  );
  let bytesLeft = PATTERNS_BYTES_MAX;
  const fitting = (keys: readonly string[]) =>
    [...new Set(keys)]
      .slice(0, CERTIFICATE_PATTERNS_MAX)
      .filter((key) => {
        bytesLeft -= key.length + LENGTH_PREFIX_BYTES;
        return bytesLeft >= 0;
      })
      .sort();
  return {
    workloads: fitting(oldestFirst.flatMap((pod) => workloadOf(pod) ?? [])),
    services: fitting([
      ...offered.filter(({ metadata }) => !isActorService(metadata.name)).map(keyOf),
      ...byAge(guarded).map(({ metadata }) => `${metadata.namespace}/${POD_SERVICE}`),
    ]),
  };
}

function byAge<Item extends Pod | Service>(items: readonly Item[]): Item[] {
  const rank = (item: Item) => `${item.metadata.creationTimestamp ?? ""} ${keyOf(item)}`;
  return items.toSorted((one, other) => (rank(one) < rank(other) ? -1 : 1));
}
