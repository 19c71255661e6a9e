/**
 * Metrics of the mesh as this agent sees it. They are computed from the current view at each
 * scrape, so changes between scrapes cost nothing.
 */
import type { BreakerState } from "../../core/router/policy.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { MeshView, ServiceView } from "../../core/view.ts";
import { isLive } from "../../membership/trust/contract.ts";
import { Standings } from "../../observe/standing.ts";
import type { MetricsRegistry } from "./metrics.ts";

const BREAKER_STATES: readonly BreakerState[] = ["closed", "half-open", "open"];

export interface MeshSources {
  view(): MeshView;
  isRevoked(member: NodeId): boolean;
  /** The services to which the routes of this one send its requests. */
  backendsOf(service: ServiceKey): readonly ServiceKey[];
  /** Requests in flight, by "namespace/name" or "outside". */
  inFlight(): Iterable<{ readonly service: string; readonly count: number }>;
  /** The states of this agent's breakers. */
  breakers(): Iterable<{ readonly service: string; readonly state: BreakerState }>;
  /** Open links of the data plane, and open connections of the control plane. */
  links(): number;
  connections(): number;
}

export interface BuildInfo {
  /** Grapevine's version and Node's ("v24.1.0"). */
  readonly version: string;
  readonly nodeVersion: string;
}

/** Defines the metrics and updates them at each scrape. */
export function createMeshMetrics(
  registry: MetricsRegistry,
  sources: MeshSources,
  build: BuildInfo,
): void {
  registry
    .gauge(
      "grapevine_build_info",
      "Versions of Grapevine and Node; always 1.",
      "version",
      "node_version",
    )
    .with(build.version, build.nodeVersion)
    .set(1);
  gaugeMembers(registry, sources);
  gaugeServices(registry, sources);
  gaugeTraffic(registry, sources);
}

function gaugeMembers(registry: MetricsRegistry, sources: MeshSources): void {
  const members = registry.gauge("grapevine_members", "Known members, by state.", "state");
  const leaving = registry.gauge("grapevine_members_leaving", "Members that are leaving.").with();
  const inMaintenance = registry
    .gauge("grapevine_members_in_maintenance", "Members in maintenance.")
    .with();
  const viewVersion = registry
    .gauge(
      "grapevine_view_version",
      "Version of this agent's view of the mesh; increases with each change.",
    )
    .with();
  const connections = registry
    .gauge("grapevine_control_connections", "Open connections of the control plane.")
    .with();
  registry.beforeScrape(() => {
    const view = sources.view();
    const counts = new Standings(view, sources.isRevoked).counts();
    for (const [state, count] of Object.entries(counts)) members.with(state).set(count);
    const { leavers, maintained } = countMembers(view);
    leaving.set(leavers);
    inMaintenance.set(maintained);
    viewVersion.set(view.version);
    connections.set(sources.connections());
  });
}

function gaugeServices(registry: MetricsRegistry, sources: MeshSources): void {
  const services = registry.gauge("grapevine_services", "Services in the mesh.").with();
  const instances = registry.gauge(
    "grapevine_instances",
    "Instances on members that are not dead or left, by service and health.",
    "service",
    "health",
  );
  const conflicts = registry
    .gauge(
      "grapevine_instance_conflicts",
      "Instances whose id is also registered on another agent.",
    )
    .with();
  registry.beforeScrape(() => {
    const view = sources.view();
    services.set(view.services.size);
    instances.clear();
    let clashes = 0;
    for (const service of view.services.values()) {
      // A count of 0 would raise an alert, although nothing is missing.
      if (needsNoInstance(service, sources)) continue;
      const counts = { passing: 0, failing: 0, maintenance: 0 };
      for (const instance of service.instances) {
        counts[instance.health] += 1;
        if (instance.conflict) clashes += 1;
      }
      instances.with(service.key, "passing").set(counts.passing);
      instances.with(service.key, "failing").set(counts.failing);
      // Omitted if 0, because the number of series is limited.
      if (counts.maintenance > 0)
        instances.with(service.key, "maintenance").set(counts.maintenance);
    }
    conflicts.set(clashes);
  });
}

/** A route's parent stays registered for as long as a host that offered it is remembered. */
function needsNoInstance(service: ServiceView, sources: MeshSources): boolean {
  if (service.instances.length > 0) return false;
  if (service.isUnregistered === true) return true;
  const backends = sources.backendsOf(service.key);
  return backends.length > 0 && !backends.includes(service.key);
}

function gaugeTraffic(registry: MetricsRegistry, sources: MeshSources): void {
  const links = registry.gauge("grapevine_links", "Open links to other agents.").with();
  const inFlight = registry.gauge("grapevine_requests_in_flight", "Requests in flight.", "service");
  const breakers = registry.gauge(
    "grapevine_breakers",
    "This agent's breakers for instances, by service and state.",
    "service",
    "state",
  );
  registry.beforeScrape(() => {
    links.set(sources.links());
    inFlight.clear();
    for (const { service, count } of sources.inFlight()) inFlight.with(service).set(count);
    breakers.clear();
    for (const [service, states] of countBreakers(sources)) {
      for (const state of BREAKER_STATES) breakers.with(service, state).set(states[state]);
    }
  });
}

function countMembers(view: MeshView) {
  let leavers = 0;
  let maintained = 0;
  for (const member of view.members.values()) {
    if (member.leaving) leavers += 1;
    if (isLive(member) && member.maintenance !== undefined) maintained += 1;
  }
  return { leavers, maintained };
}

function countBreakers(sources: MeshSources): Map<string, Record<BreakerState, number>> {
  const counts = new Map<string, Record<BreakerState, number>>();
  for (const { service, state } of sources.breakers()) {
    const row = counts.get(service) ?? { closed: 0, "half-open": 0, open: 0 };
    row[state] += 1;
    counts.set(service, row);
  }
  return counts;
}
