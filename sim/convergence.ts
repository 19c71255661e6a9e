/**
 * Checks whether the mesh has converged: every running process believes exactly the running
 * processes alive, all stores are equal, and each node's routes match its own tables. If not, it
 * lists the disagreements. Machines that the plan leaves broken are excluded; the others must
 * believe them gone.
 */

import { append } from "../core/collections/maps.ts";
import type { Members } from "../membership/detector/members.ts";
import { instanceKey } from "../membership/directory/document-fields.ts";
import type { SimAgent } from "./node/agent.ts";
import type { Fleet } from "./node/fleet.ts";
import type { Host } from "./node/host.ts";

/** Maximum number of disagreements listed. */
const NAMED_MAX = 12;
const MIRRORS_MAX = 64;
const FORMED_MIRRORS_MAX = 8;

/** Number of nodes whose derived tables are compared entry by entry. */
export function mirrorsMax(fleet: Fleet): number {
  return fleet.plan.isFormed === true ? FORMED_MIRRORS_MAX : MIRRORS_MAX;
}

/** Empty if the mesh has converged. */
export function disagreements(fleet: Fleet): string[] {
  const running = fleet.hosts.filter((host) => host.isRunning && !host.isBroken);
  const found: string[] = [];
  const add = (text: string) => {
    if (found.length < NAMED_MAX) found.push(text);
    return found.length >= NAMED_MAX;
  };
  let agreed: Members | undefined;
  for (const host of running) {
    const table = tableOf(host.agent as SimAgent);
    if (agreed !== undefined && table.isSameAs(agreed)) continue;
    if (compareMembers(fleet, host, running, add)) return found;
    agreed ??= found.length === 0 ? table : undefined;
  }
  compareRoots(running, add);
  const [first] = running;
  for (const { name, agent } of running) {
    if (agent?.rules.digest === first?.agent?.rules.digest) continue;
    add(`${name} and ${first?.name} have different policies or revocations`);
  }
  if (found.length > 0) return found;
  compareRegistrations(running, add);
  for (const host of running.slice(0, mirrorsMax(fleet)))
    for (const text of unmirrored(host)) add(text);
  return found;
}

/**
 * True as soon as all member counts and all roots agree, as a cheap test before the thorough one.
 */
export function looksSettled(fleet: Fleet): boolean {
  let count = 0;
  let root: string | undefined;
  for (const { agent, isBroken } of fleet.hosts) if (agent !== undefined && !isBroken) count += 1;
  for (const { agent, isBroken } of fleet.hosts) {
    if (agent === undefined || isBroken) continue;
    if (agent.lane.isPaused || membersOf(agent) !== count) return false;
    root ??= agent.node.directory.root();
    if (agent.node.directory.root() !== root) return false;
  }
  return true;
}

function tableOf(agent: SimAgent): Members {
  return agent.node.control.membersTable();
}

function membersOf(agent: SimAgent): number {
  let members = 0;
  agent.node.control.withMembership((membership) => {
    members = membership.health().members;
  });
  return members;
}

function compareMembers(
  fleet: Fleet,
  host: Host,
  running: readonly Host[],
  add: (text: string) => boolean,
): boolean {
  const { members } = (host.agent as SimAgent).node.view();
  let alive = 0;
  for (const other of running) {
    const { id, epoch } = other.agent as SimAgent;
    const member = members.get(id);
    if (member?.state === "alive" && !member.leaving && member.epoch >= epoch) alive += 1;
    else {
      const opinion =
        member === undefined
          ? `does not know ${other.name}`
          : `believes ${other.name} ${describe(member)}`;
      if (add(`${host.name} ${opinion}, which is running`)) return true;
    }
  }
  if (alive < running.length) return false;
  const runs = new Set(running.map((other) => (other.agent as SimAgent).id));
  for (const member of members.values()) {
    if (member.state !== "alive" && member.state !== "suspect") continue;
    if (runs.has(member.id)) continue;
    const name = `n${fleet.indexOf(member.id)}`;
    if (add(`${host.name} believes ${name} ${describe(member)}, which is not running`)) return true;
  }
  return false;
}

function describe(member: {
  readonly state: string;
  readonly leaving: boolean;
  readonly epoch: number;
  readonly incarnation: number;
}): string {
  const leaving = member.leaving ? " and leaving" : "";
  return `${member.state}${leaving} (epoch ${member.epoch}, incarnation ${member.incarnation})`;
}

function compareRoots(running: readonly Host[], add: (text: string) => boolean): void {
  const byRoot = new Map<string, string[]>();
  for (const host of running) {
    const root = (host.agent as SimAgent).node.directory.root();
    append(byRoot, root, host.name);
  }
  if (byRoot.size < 2) return;
  for (const [root, names] of byRoot) {
    const shown = names.slice(0, 8).join(" ");
    add(`${names.length} nodes store directory ${root.slice(0, 8)}: ${shown}`);
  }
}

/** All stores are equal, so comparing one of them with the acknowledged registrations is enough. */
function compareRegistrations(running: readonly Host[], add: (text: string) => boolean): void {
  const first = running[0]?.agent;
  if (first === undefined) return;
  for (const { name, disk, agent } of running) {
    const listed = first.node.directory.get((agent as SimAgent).id)?.instances ?? [];
    const keys = new Set(listed.map(instanceKey));
    const offered = new Set(disk.registrations.keys());
    for (const { service, entry } of (agent as SimAgent).node.actors.hostings.all()) {
      offered.add(`${service}/${entry.id}`);
    }
    for (const key of offered) {
      if (!keys.has(key)) add(`the directory lacks ${key}, which ${name} has acknowledged`);
    }
    for (const key of keys) {
      if (!offered.has(key)) add(`the directory still lists ${key} of ${name}`);
    }
  }
}

/** Differences between a node's routes and its own directory and members. */
export function unmirrored(host: Host): string[] {
  const { node } = host.agent as SimAgent;
  const view = node.view();
  const found: string[] = [];
  const expected = new Set<string>();
  for (const owner of node.directory.owners()) {
    const state = view.members.get(owner)?.state;
    if (state !== "alive" && state !== "suspect") continue;
    for (const entry of node.directory.get(owner)?.instances ?? []) {
      expected.add(`${instanceKey(entry)} on ${owner}`);
    }
  }
  let count = 0;
  for (const service of view.services.values()) {
    for (const instance of service.instances) {
      count += 1;
      const key = `${instance.service}/${instance.id} on ${instance.agent}`;
      if (!expected.has(key))
        found.push(`${host.name} would route to ${key}, which its tables lack`);
    }
  }
  if (count < expected.size) {
    found.push(`${host.name} routes to ${count} instances; its tables list ${expected.size}`);
  }
  return found;
}
