/** What a node knows of its cluster. A copy is kept on disk, so that the agent can start without the API server. */
import type { NetworkPolicy } from "../../../policies/network/contract.ts";
import type { KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { follow, type Watched } from "../../../transport/kubernetes/follow.ts";
import { configMapsIn, isAdmitted, ONLY_ADMISSIONS, readAdmissions } from "../admission.ts";
import type { DataObject } from "../installation.ts";
import {
  ENROLLED,
  type Metadata,
  type Namespace,
  type Pod,
  type Service,
  servingContainersOf,
} from "../objects.ts";
import { PLAINTEXT_ANNOTATION, SCRAPED_ANNOTATION } from "./guards.ts";
import type { NodeFiles } from "./node-files.ts";
import { EXPECTED_ANNOTATION } from "./troubles.ts";

export interface Objects {
  /** All of this node. */
  readonly pods: readonly Pod[];
  readonly services: readonly Service[];
  /** Those that are labelled and admitted. */
  readonly namespaces: readonly Namespace[];
  readonly networkpolicies: readonly NetworkPolicy[];
}
type Kind = keyof Objects | "configmaps";

export interface ClusterObjectsOptions {
  readonly api: KubernetesApi;
  readonly node: string;
  /** The agents' namespace. */
  readonly system: string;
  readonly files: NodeFiles;
  readonly onChange: (kind: Kind) => void;
  /** Receives each version of the ConfigMap with the admissions. */
  readonly onMap: (map: DataObject | undefined) => void;
}

export class ClusterObjects {
  readonly #known: Partial<Record<Kind, readonly Watched[]>> = {};
  readonly #problems = new Map<Kind, string>();
  readonly #abort = new AbortController();
  #admitted: readonly Namespace[] | undefined;

  constructor({ api, node, system, files, onChange, onMap }: ClusterObjectsOptions) {
    const learn = (kind: Kind, items: unknown) => {
      if (!Array.isArray(items)) return;
      this.#known[kind] = items;
      if (kind !== "namespaces" && kind !== "configmaps") return;
      const admissions = readAdmissions(this.#known.configmaps?.[0]);
      this.#admitted =
        admissions && this.#known.namespaces?.filter((each) => isAdmitted(each, admissions));
    };
    // The copy may be old, so it is used only if there is nothing better.
    const fallBack = (kind: Kind) => learn(kind, this.#known[kind] ?? files.read(kind));
    const watch = <Item extends Watched>(
      kind: Kind,
      path: string,
      trim: (item: Item) => Item,
      selectors = {},
    ) => {
      void follow<Item>(api, path, {
        ...selectors,
        trim,
        signal: this.#abort.signal,
        onChange: (items) => {
          if (kind === "configmaps") onMap(items[0]);
          // An accident to that map must not take all pods out of the mesh.
          if (kind === "configmaps" && readAdmissions(items[0]) === undefined) fallBack(kind);
          else {
            learn(kind, items);
            files.write(kind, items);
          }
          onChange(kind);
        },
        onProblem: (problem) => {
          if (problem === "") this.#problems.delete(kind);
          else {
            this.#problems.set(kind, problem);
            fallBack(kind);
          }
          onChange(kind);
        },
      });
    };
    watch<DataObject>("configmaps", configMapsIn(system), (map) => map, ONLY_ADMISSIONS);
    watch("pods", "/api/v1/pods", trimPod, { fieldSelector: `spec.nodeName=${node}` });
    watch("services", "/api/v1/services", trimService);
    watch("namespaces", "/api/v1/namespaces", trimNamespace, ENROLLED);
    watch<NetworkPolicy>(
      "networkpolicies",
      "/apis/networking.k8s.io/v1/networkpolicies",
      (each) => {
        const { name, namespace } = each.metadata;
        return { metadata: { name, namespace }, spec: each.spec ?? {} };
      },
    );
  }

  /** Undefined until all kinds are known: without NetworkPolicies, calls would pass that they forbid. */
  get current(): Objects | undefined {
    const { pods, services, networkpolicies } = this.#known;
    const objects = { pods, services, networkpolicies, namespaces: this.#admitted };
    return Object.values(objects).includes(undefined) ? undefined : (objects as Objects);
  }

  /** Why the objects may be out of date; "" if they are not. */
  get problem(): string {
    return this.#problems.values().next().value ?? "";
  }

  stop(): void {
    this.#abort.abort();
  }
}

function pick<Whole extends object>(whole: Whole, ...keys: readonly (keyof Whole)[]): Whole {
  const picked: Partial<Whole> = {};
  for (const key of keys) if (whole[key] !== undefined) picked[key] = whole[key];
  return picked as Whole;
}

function trimmed({ metadata }: { readonly metadata: Metadata }): Metadata {
  const times = ["creationTimestamp", "deletionTimestamp"] as const;
  return pick(metadata, "name", "namespace", "uid", "resourceVersion", "labels", ...times);
}

function trimNamespace(namespace: Namespace): Namespace {
  const annotations = pick(namespace.metadata.annotations ?? {}, PLAINTEXT_ANNOTATION);
  return { metadata: { ...trimmed(namespace), annotations } };
}

/** Variables and arguments may hold secrets, and must not reach the disk. */
function trimPod(pod: Pod): Pod {
  const { metadata, spec, status = {} } = pod;
  const annotations = pick(metadata.annotations ?? {}, EXPECTED_ANNOTATION, SCRAPED_ANNOTATION);
  const containers = servingContainersOf(pod);
  return {
    metadata: { ...trimmed(pod), annotations },
    spec: {
      ...pick(spec, "serviceAccountName", "hostNetwork", "runtimeClassName", "readinessGates"),
      containers: containers.map((container) => pick(container, "ports")),
    },
    status: {
      ...pick(status, "phase", "podIP", "podIPs"),
      conditions: (status.conditions ?? []).map((condition) => pick(condition, "type", "status")),
    },
  };
}

function trimService({ metadata, spec }: Service): Service {
  const addresses = ["clusterIP", "clusterIPs", "ipFamilies"] as const;
  const policies = [
    "sessionAffinity",
    "internalTrafficPolicy",
    "publishNotReadyAddresses",
  ] as const;
  return {
    metadata: pick(metadata, "name", "namespace", "resourceVersion", "creationTimestamp"),
    spec: pick(spec, "type", "selector", "ports", ...addresses, ...policies),
  };
}
