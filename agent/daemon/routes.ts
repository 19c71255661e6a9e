/** Gives each group of routes of the local API the objects that it uses. */
import { readKeptCertificate } from "../../core/trust/certificate.ts";
import { Standings } from "../../observe/standing.ts";
import { loadSodium } from "../../transport/crypto/sodium.ts";
import { preferredCipher } from "../../transport/link/link-transport.ts";
import { tlsLoop } from "../../transport/tls/openssl.ts";
import { agentRoutes } from "../api/agent-routes.ts";
import { auditRoutes } from "../api/audit-routes.ts";
import { forwardRoutes } from "../api/forward-routes.ts";
import { identityRoutes } from "../api/identity-routes.ts";
import { maintenanceRoutes } from "../api/maintenance-routes.ts";
import { memberRoutes } from "../api/member-routes.ts";
import { callerRoutes, profileRoutes, requestRoutes, watchRoutes } from "../api/mesh-routes.ts";
import { policyPageRoutes, policyRoutes } from "../api/policy-routes.ts";
import { recordRoutes } from "../api/record-routes.ts";
import type { Route } from "../api/route.ts";
import { serviceRoutes } from "../api/service-routes.ts";
import type { NodeStatus } from "../api/status.ts";
import { workloadRoutes } from "../api/workload-routes.ts";
import { VERSION } from "../version.ts";
import type { Agent } from "./agent.ts";
import { auditSourcesOf, policyPageOf } from "./oversight.ts";
import type { AgentParts } from "./parts.ts";
import { reload } from "./reload.ts";
import { revoke } from "./revocations.ts";

export function routesOf(agent: Agent): Route[] {
  const { parts } = agent;
  const { node, config, clock, isRevoked, registrations, maintenance, dataPlane } = parts;
  const view = () => node.view();
  return [
    ...agentRoutes({
      status: () => status(agent),
      captureReport: () => agent.captureReport(),
      leave: () => agent.leave(),
      reload: () => reload(parts),
      sessions: parts.sessions,
    }),
    ...memberRoutes({
      clock,
      view,
      isRevoked,
      certificateOf: (member) => readKeptCertificate(node.directory.get(member)?.certificate),
      forget: (member) => node.forget(member),
      dial: (address) => dial(parts, address),
    }),
    ...serviceRoutes({
      clock,
      view,
      isRevoked,
      registrations,
      maintenance,
      trust: parts.trust,
      breakerOf: (instance) => dataPlane.breakerOf(instance),
      virtualAddress: (service) => parts.names.virtualAddress(service),
      activations: () => node.actors.activations(),
    }),
    ...recordRoutes(parts.records),
    ...forwardRoutes(parts.forwards),
    ...maintenanceRoutes({
      maintenance,
      registrations,
      logger: parts.log.root,
      drainTimeoutMs: config.drainTimeoutMs,
    }),
    ...workloadRoutes(parts.workloads, () => agent.addresses().proxy),
    ...identityRoutes(parts.certificates.administration, (list) => revoke(parts, list)),
    ...policyRoutes({
      policies: parts.policies,
      versions: parts.journal.versions,
      view,
      kubernetesNames: kubernetesNamesOf(config),
    }),
    ...policyPageRoutes(policyPageOf(parts)),
    ...watchRoutes(parts.watch),
    ...callerRoutes(parts.callers),
    ...profileRoutes(parts.profiles),
    ...requestRoutes(parts.requests, () => clock.wall()),
    ...auditRoutes(auditSourcesOf(parts)),
  ];
}

async function dial({ planes }: AgentParts, address: string): Promise<void> {
  const answered = planes.dials.answer(address);
  planes.addressing.join(address);
  await answered;
}

function kubernetesNamesOf({ kubernetesNames, kubernetes, namespace }: AgentParts["config"]) {
  return (
    kubernetesNames ?? (kubernetes === "off" ? undefined : { domain: "cluster.local", namespace })
  );
}

function status(agent: Agent): NodeStatus {
  const { node, trust, expiry, maintenance, data, dataPlane } = agent.parts;
  const { id, name } = trust.identity;
  const view = node.view();
  const self = view.members.get(id);
  const { addressing } = agent.parts.planes;
  const { bind, link } = addressing.advertised;
  return {
    pid: process.pid,
    name,
    id,
    version: VERSION,
    uptimeMs: Math.round(process.uptime() * 1_000),
    ...agent.readiness(),
    draining: node.isLeaving,
    zone: self?.zone ?? "",
    region: self?.region ?? "",
    certificateExpiresAt: expiry.end,
    trust: agent.parts.certificates.administration.status(),
    maintenance: maintenance.list(),
    links: data().links,
    addresses: agent.addresses(),
    advertised: { bind, link },
    unreached: addressing.unreached(),
    vip: agent.parts.names.status(),
    kubernetesNames: agent.parts.config.kubernetesNames,
    capture: agent.captureReport().source,
    closedPorts: closedPortsOf(agent.parts),
    encryption: encryption(),
    dataLoop: dataPlane.dataLoop,
    tlsLoop: tlsLoop(),
    dataThreads: dataPlane.status(),
    members: new Standings(view, agent.parts.isRevoked).counts(),
    services: view.services.size,
  };
}

function encryption(): NodeStatus["encryption"] {
  const { sodium, failure } = loadSodium();
  const library = sodium === undefined ? "portable" : "libsodium";
  return { library, cipher: preferredCipher(), problem: failure };
}

function closedPortsOf({ names, forwards, gateways }: AgentParts): NodeStatus["closedPorts"] {
  const { serverProblem } = names;
  return [
    ...(serverProblem === undefined ? [] : [{ of: "DNS", problem: serverProblem }]),
    ...forwards
      .waiting()
      .map(({ service, problem = "" }) => ({ of: `forward to ${service}`, problem })),
    ...gateways.waiting().map(({ gateway, why }) => ({ of: `Gateway ${gateway}`, problem: why })),
  ];
}
