/** Metrics of the mesh and of the data path, which are computed at each scrape. */
import type { LocalInstance } from "../../core/view.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import { createAdmissionMetrics } from "../telemetry/admission-metrics.ts";
import { createMeshMetrics, type MeshSources } from "../telemetry/mesh-metrics.ts";
import type { MetricsRegistry } from "../telemetry/metrics.ts";
import { createPolicyMetrics } from "../telemetry/policy-metrics.ts";
import { hasOwnInstance, type PresenceSources, presenceOf } from "../telemetry/presence.ts";
import { createVerdictMetrics } from "../telemetry/verdict-metrics.ts";

import { VERSION } from "../version.ts";
import type { AgentParts } from "./parts.ts";
import type { Planes } from "./planes.ts";

const VERSIONS = { version: VERSION, nodeVersion: process.version };

export function measureNode(
  registry: MetricsRegistry,
  node: MeshNode<LocalInstance>,
  { data, planes, watch, isRevoked }: Pick<AgentParts, "data" | "planes" | "watch" | "isRevoked">,
): void {
  createMeshMetrics(registry, { ...meshSources(node, data, planes), isRevoked }, VERSIONS);
  createVerdictMetrics(registry, () => watch.ownVerdict());
  const hasLimit = createPolicyMetrics(registry, () => data().counters);
  // Admission control remembers instances that are gone, which would bring their series back.
  createAdmissionMetrics(registry, () =>
    data().admission.filter((load) => hasOwnInstance(node.view(), load.service, load.instance)),
  );
  const sources: PresenceSources = {
    view: () => node.view(),
    hasLimit,
  };
  registry.dropDeparted({
    now: () => performance.now(),
    presenceOf: (labels) => presenceOf(labels, sources),
  });
}

function meshSources(
  node: MeshNode<LocalInstance>,
  data: AgentParts["data"],
  planes: Planes,
): Omit<MeshSources, "isRevoked"> {
  return {
    view: () => node.view(),
    backendsOf: (service) => node.routing.backendsOf(service),
    inFlight: () => {
      const counts = new Map<string, number>();
      for (const { service, inFlight } of data().requests.targets) {
        counts.set(service, (counts.get(service) ?? 0) + inFlight);
      }
      return [...counts].map(([service, count]) => ({ service, count }));
    },
    breakers: () =>
      data().requests.targets.map(({ service, breaker }) => ({ service, state: breaker })),
    links: () => data().links,
    connections: () => planes.control.snapshot().connections.length,
  };
}
