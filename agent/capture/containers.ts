/** From the containers of an engine to what is captured and offered. */
import type { Container } from "../../transport/capture/contract.ts";
import type { Registration } from "../registrations/registration.ts";
import { readLabels } from "./labels.ts";
import type { NamespaceState, WantedNamespace } from "./wanted.ts";

export interface PlannedContainer {
  readonly container: Container;
  readonly workload: string | undefined;
  /** Offered only while the container is ready, but guarded all the time. */
  readonly instances: readonly Registration[];
  readonly problem: string;
}

export function planContainers(containers: readonly Container[]): PlannedContainer[] {
  const read = containers.map((container) => ({ container, ...readLabels(container) }));
  const byNamespace = Map.groupBy(read, ({ container }) => container.namespace);
  return read.map((each) => {
    const { namespace } = each.container;
    if (namespace === undefined)
      return { ...each, workload: undefined, instances: [], problem: each.container.problem };
    const rival = byNamespace
      .get(namespace)
      ?.find(({ workload }) => workload && workload !== each.workload);
    if (rival === undefined || each.workload === undefined) return each;
    const problem = `it shares its network with ${rival.container.name}, which is ${rival.workload}; give both one workload`;
    return { ...each, workload: undefined, problem };
  });
}

/** The calls of a container whose workload is not clear wait: they must not bypass the mesh. */
export function wantedNamespaces(
  planned: readonly PlannedContainer[],
  isGuarded: (service: string) => boolean,
  plaintextPortsOf: (namespace: string, service: string) => readonly number[] = () => [],
): WantedNamespace[] {
  return [...Map.groupBy(planned, ({ container }) => container.namespace)].flatMap(
    ([path, sharing]) => {
      if (path === undefined) return [];
      const workload = sharing.find((each) => each.workload !== undefined)?.workload;
      const guardedPorts = sharing
        .flatMap(({ instances }) => instances)
        .filter(({ namespace, name }) => isGuarded(`${namespace}/${name}`))
        .flatMap(({ namespace, name, ports }) => {
          const open = plaintextPortsOf(namespace, `${namespace}/${name}`);
          const own = ports.flatMap(({ target }) => ("port" in target ? target.port : []));
          return own.filter((port) => !open.includes(port));
        });
      return {
        path,
        name: sharing
          .map(({ container }) => container.name)
          .sort()
          .join(", "),
        caller: workload === undefined ? undefined : { workload },
        guardedPorts,
        resolvers: [...new Set(sharing.flatMap(({ container }) => container.resolvers))].sort(),
      };
    },
  );
}

/** One for each container. `refused`: why instances are not offered. */
export function containerStates(
  planned: readonly PlannedContainer[],
  namespaces: readonly NamespaceState[],
  refused: ReadonlyMap<Registration, string>,
): NamespaceState[] {
  const byPath = new Map(namespaces.map((each) => [each.path, each]));
  return planned.map(({ container, workload = "", instances, problem }) => {
    const { name, namespace: path = "" } = container;
    const known = byPath.get(path);
    const state = path === "" || container.problem !== "" ? "failed" : (known?.state ?? "waiting");
    const problems = [
      container.problem,
      problem,
      known?.problem ?? "it is being set up",
      ...instances.map((each) => refused.get(each)),
    ];
    return { path, name, workload, state, problem: problems.find(Boolean) ?? "" };
  });
}
