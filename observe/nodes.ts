/** The nodes, their views of each other, and how the keys of actors are distributed. */
import { actorTypeOf } from "../core/actors/definition.ts";
import { getOrCreate } from "../core/collections/maps.ts";
import { Ring } from "../core/ring/ring.ts";
import type { ServiceKey } from "../core/types.ts";
import type { ActorType, Change, NodeRow, Nodes, SharedView } from "./contract.ts";
import { type Facts, isSilent } from "./facts.ts";
import type { Part } from "./part.ts";
import type { KnownNode } from "./surroundings.ts";

/** Keys that stand for all, to find out the share of each host. */
const SAMPLE_KEYS = 400;

export function nodesOf(facts: Facts, changes: readonly Change[]): Nodes {
  const { surroundings, parts, at } = facts;
  const nodes = surroundings.nodes.map((node) => rowOf(node, facts));
  const silent = surroundings.nodes.filter((node) => {
    const part = parts.get(node.name);
    return node.state === "dead" || part?.condition === undefined || isSilent(node, part);
  });
  const last = changes.findLast(
    (change) =>
      change.at <= at && change.service === null && !change.isPolicy && change.subject !== "",
  );
  return {
    at,
    nodes: nodes.sort((one, other) => (one.name < other.name ? -1 : 1)),
    views: viewsOf([...parts.values()].filter(({ missed, condition }) => condition && missed < 2)),
    silent: silent
      .filter(({ state, revoked }) => state !== "left" && !revoked)
      .map(({ name }) => name),
    notAsked: silent
      .filter(({ name, state }) => state === "alive" && !parts.has(name))
      .map(({ name }) => name),
    changedAt: last?.at ?? null,
    spreadMs:
      last === undefined || last.seen.length < 2 ? null : (last.seen.at(-1)?.afterMs ?? null),
    actors: actorsOf(facts),
  };
}

function rowOf(node: KnownNode, { parts, services, certificates }: Facts): NodeRow {
  const { name, zone, version, bind, state, leaving, maintenance, since, startedAt } = node;
  const part = parts.get(name);
  const condition = state === "dead" || part?.missed !== 0 ? undefined : part.condition;
  const instances = services.flatMap((service) =>
    service.instances.filter(({ agent }) => agent === name),
  );
  return {
    name,
    zone,
    version,
    bind,
    state,
    revoked: node.revoked,
    leaving,
    maintenance,
    since,
    startedAt,
    instances: instances.length,
    links: condition?.links ?? null,
    delayMs: condition?.delayMs ?? null,
    aheadMs: condition === undefined ? null : Math.round(part?.aheadMs ?? 0),
    descriptors: condition?.descriptors ?? null,
    descriptorsMax: condition?.descriptorsMax ?? null,
    certificateEnd: certificates.get(name)?.notAfter ?? null,
  };
}

/** Agents that doubt the same members share a row. */
function viewsOf(parts: readonly Part[]): SharedView[] {
  const byDoubts = new Map<string, { agents: string[]; doubts: SharedView["doubts"] }>();
  for (const { name, condition } of parts) {
    const doubts = [...(condition?.doubts ?? [])].sort((one, other) =>
      one.name < other.name ? -1 : 1,
    );
    const key = doubts.map((doubt) => `${doubt.name} ${doubt.state}`).join();
    const shared = getOrCreate(byDoubts, key, () => ({ agents: [], doubts }));
    shared.agents.push(name);
  }
  for (const { agents } of byDoubts.values()) agents.sort();
  return [...byDoubts.values()].sort((one, other) => other.agents.length - one.agents.length);
}

function actorsOf({ surroundings, parts }: Facts): ActorType[] {
  const types = [...surroundings.services].filter(([, { protocol }]) => protocol === "actor");
  return types.map(([key, { instances }]) => {
    const hosts = instances.filter(({ state }) => state === "passing");
    const ring = new Ring(hosts.map(({ id }) => ({ id, weight: 1 })));
    const owned = new Map<string, number>();
    for (let at = 0; at < SAMPLE_KEYS; at += 1) {
      const owner = ring.ownerOf(`key-${at}`)?.id ?? "";
      owned.set(owner, (owned.get(owner) ?? 0) + 1);
    }
    return {
      type: actorTypeOf(key as ServiceKey),
      hosts: hosts.map(({ id, agent }) => ({
        agent,
        instance: id,
        share: (owned.get(id) ?? 0) / SAMPLE_KEYS,
        activations: activationsAt(parts.get(agent), key, id),
      })),
    };
  });
}

function activationsAt(part: Part | undefined, service: string, instance: string): number | null {
  if (part?.condition === undefined) return null;
  const own = part.condition.activations.find(
    (each) => each.service === service && each.instance === instance,
  );
  return own?.count ?? 0;
}
