/**
 * A mesh that formed long ago: every node starts with the tables that joining would have produced,
 * and only has to connect. Equal state is shared between all nodes, which lets ten thousand of them
 * fit into one process.
 */

import { Members } from "../../membership/detector/members.ts";
import { FingerprintTree } from "../../membership/directory/fingerprint-tree.ts";
import { REGION } from "./agent.ts";
import { type Written, writtenKey } from "./disk.ts";
import type { Fleet } from "./fleet.ts";

/** All nodes have started and published; no two have connected yet. */
export function formMesh(fleet: Fleet): void {
  const agents = fleet.hosts.flatMap(({ agent }) => (agent === undefined ? [] : [agent]));
  const first = agents[0];
  if (first === undefined) return;
  const now = first.clock.now();
  const members = new Members(fleet.registry, now);
  const store = new FingerprintTree();
  for (const agent of agents) {
    agent.node.control.withMembership((membership) => {
      members.apply(membership.ownAnnouncement, now);
    });
    for (const record of agent.node.directory.store.records()) {
      for (const statement of record.parts) store.put(statement);
    }
  }
  const documents = documentsOf(store, fleet.world.now);
  const peers = new Map(agents.map(({ id, host }) => [id, host.bind]));
  for (const { node, host, control } of agents) {
    node.control.takeOver(members, store, [REGION]);
    control.isForming = false;
    host.disk.beginWith(documents, peers);
  }
}

function documentsOf(store: FingerprintTree, at: number): ReadonlyMap<string, Written> {
  const documents = new Map<string, Written>();
  for (const { owner, parts } of store.records()) {
    for (const { kind, part, message } of parts) {
      if (kind === "owner") documents.set(writtenKey(owner, part), { owner, message, at });
    }
  }
  return documents;
}
