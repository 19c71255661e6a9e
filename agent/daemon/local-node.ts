/** Implements the local API's view of a running agent. */
import { GrapevineError } from "../../core/errors.ts";
import { readKeptCertificate } from "../../core/trust/certificate.ts";
import type { WallMillis } from "../../core/types.ts";
import { Standings } from "../../observe/standing.ts";
import { loadSodium } from "../../transport/crypto/sodium.ts";
import { preferredCipher } from "../../transport/link/link-transport.ts";
import type { Forgotten, LocalNode, NodeStatus } from "../api/node.ts";
import type { OutOfService } from "../registrations/maintenance.ts";
import { VERSION } from "../version.ts";
import type { Agent } from "./agent.ts";
import { findForgettable } from "./forgettable.ts";
import { oversightOf } from "./oversight.ts";
import type { AgentParts } from "./parts.ts";
import { reload } from "./reload.ts";
import { revoke } from "./revocations.ts";

/** How long a program that deregisters waits for the requests that it has been sent. */
const DEREGISTER_MS_MAX = 1_000;

export function createLocalNode(agent: Agent): LocalNode {
  const { parts } = agent;
  const { node, registrations, forwards, records, clock } = parts;
  return {
    policies: parts.policies,
    identity: agent.certificates.administration,
    ...oversightOf(parts),
    workloads: parts.workloads,
    capture: () => parts.captureReport(),
    kubernetesNames:
      parts.config.kubernetesNames ??
      (parts.config.kubernetes === "off"
        ? undefined
        : { domain: "cluster.local", namespace: parts.config.namespace }),
    callers: parts.callers,
    profiles: parts.profiles,
    events: parts.events,
    mesh: parts.watch,
    requests: parts.requests,
    sessions: parts.sessions,
    log: parts.log,
    settled: () => parts.dataPlane.settled(),
    now: () => clock.now(),
    wall: () => clock.wall(),
    view: () => node.view(),
    certificateEnd: (member) =>
      readKeptCertificate(node.directory.get(member)?.certificate)?.notAfter as
        | WallMillis
        | undefined,
    isRevoked: parts.isRevoked,
    status: () => status(agent),
    breaker: (instance) => parts.dataPlane.breakerOf(instance),
    localInstance: (service, id) => registrations.get(service, id),
    register: async (registration) => {
      parts.trust.refuseUncertified(registration.namespace, registration.name);
      refuseConflict(agent, registration.namespace, registration.name, registration.id);
      const { created, instance } = await registrations.register(registration);
      const { service, id } = instance;
      const isKept = parts.maintenance.covers(service, id);
      return { created, instance: isKept ? { ...instance, health: "maintenance" } : instance };
    },
    deregister: async (service, id) => {
      const instance = await registrations.deregister(service, id);
      // Its program stops next, and would break a connection on which a request has just been sent.
      await parts.maintenance.drained({ service, instance: id }, DEREGISTER_MS_MAX);
      return instance;
    },
    report: (service, id, ok, message) => registrations.report(service, id, ok, message),
    join: (address) => join(agent, address),
    leave: async () => {
      await agent.leave();
    },
    reload: () => reload(parts),
    revoke: (list) => revoke(parts, list),
    forget: async (member) => forget(agent, member),
    beginMaintenance: (place) => beginMaintenance(agent, place),
    endMaintenance: (place) => endMaintenance(agent, place),
    activations: () => node.actors.activations(),
    virtualAddress: (service) => parts.names.virtualAddress(service),
    forwards: () => forwards.list(),
    addForward: (forward) => forwards.add(forward),
    removeForward: (service, listen) => forwards.remove(service, listen),
    records: (last) => records.last(last),
    record: (id) => records.get(id),
  };
}

function status(agent: Agent): NodeStatus {
  const { node, trust, expiry, maintenance, data, dataPlane } = agent.parts;
  const { id, name } = trust.identity;
  const self = node.view().members.get(id);
  const { addressing } = agent.parts.planes;
  const { bind, link } = addressing.advertised;
  return {
    pid: process.pid,
    name,
    id,
    version: VERSION,
    uptimeMs: process.uptime() * 1_000,
    ...agent.readiness(),
    draining: node.isLeaving,
    zone: self?.zone ?? "",
    region: self?.region ?? "",
    certificateExpiresAt: expiry.end,
    trust: agent.certificates.administration.status(),
    maintenance: maintenance.list(),
    links: data().links,
    addresses: agent.addresses(),
    advertised: { bind, link },
    unreached: addressing.unreached(),
    vip: agent.parts.names.status(),
    kubernetesNames: agent.parts.config.kubernetesNames,
    capture: agent.parts.captureReport().source,
    closedPorts: closedPortsOf(agent.parts),
    encryption: encryption(),
    dataLoop: dataPlane.dataLoop,
    dataThreads: dataPlane.status(),
  };
}

function encryption(): NodeStatus["encryption"] {
  const { sodium, failure } = loadSodium();
  const library = sodium === undefined ? "portable" : "libsodium";
  return { library, cipher: preferredCipher(), problem: failure };
}

/** An instance id belongs to one agent: a second instance with the same id would never be used. */
function refuseConflict(
  agent: Agent,
  namespace: string,
  name: string,
  id: string | undefined,
): void {
  const view = agent.parts.node.view();
  const instances = view.services.get(`${namespace}/${name}` as never)?.instances ?? [];
  const holder = instances.find(({ id: held, agent: owner, service, registered }) => {
    return held === id && owner !== view.self && (registered?.service ?? service) === service;
  });
  if (holder === undefined) return;
  // A new agent only suspects its predecessor until it has confirmed the death for itself.
  if (new Standings(view, agent.parts.isRevoked).isReplaced(holder.agent)) return;
  throw new GrapevineError(
    "conflict",
    `instance ${id} of ${namespace}/${name} is registered on agent ${holder.agentName}; ` +
      "deregister it there, or choose another instance id",
  );
}

async function join(agent: Agent, address: string): Promise<void> {
  const { node, dials, planes } = agent.parts;
  for (const { bind, state, self } of node.view().members.values()) {
    if (bind !== address || state !== "alive") continue;
    if (self) throw new GrapevineError("join_failed", `${address} is this agent itself`);
    return;
  }
  const answered = dials.answer(address);
  planes.addressing.join(address);
  await answered;
}

async function beginMaintenance(
  { parts }: Agent,
  place: OutOfService,
): Promise<{ readonly inFlight: number }> {
  const { registrations, maintenance, config, log } = parts;
  const { service, instance, reason } = place;
  if (service !== null && instance !== null && registrations.get(service, instance) === undefined) {
    throw new GrapevineError(
      "not_found",
      `no instance "${instance}" of ${service} is registered with this agent; use the agent ` +
        "where it is registered",
    );
  }
  await maintenance.begin(place, reason);
  log.root.info({ reason }, `${nameOf(place)} is in maintenance`);
  return { inFlight: await maintenance.drained(place, config.drainTimeoutMs) };
}

async function endMaintenance({ parts }: Agent, place: OutOfService): Promise<void> {
  await parts.maintenance.end(place);
  parts.log.root.info(`${nameOf(place)} is back in service`);
}

function nameOf({ service, instance }: OutOfService): string {
  return service === null ? "this host" : `${service}/${instance}`;
}

function forget(agent: Agent, wanted: string): Forgotten {
  const { node } = agent.parts;
  const { id, name } = findForgettable(node.view(), wanted);
  if (!node.forget(id)) throw new GrapevineError("conflict", `${name} has just returned`);
  const namesakes = [...node.view().members.values()]
    .filter((member) => member.name === name && member.id !== id)
    .map((member) => ({ id: member.id, state: member.state }));
  return { id, name, ...(namesakes.length > 0 && { namesakes }) };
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
