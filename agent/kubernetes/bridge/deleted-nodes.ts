/** Finds the agents that will never return, because their nodes were deleted. */
import type { NodeId } from "../../../core/types.ts";
import type { MemberView } from "../../../core/view.ts";
import { agentNameOf, isBridgeOf } from "../installation.ts";
import type { KubernetesObject } from "../objects.ts";

export interface Members {
  readonly all: () => Iterable<MemberView>;
  /** The name of the issuer that has signed the member's certificate, if one has. */
  readonly issuerOf: (id: NodeId) => string | undefined;
  /** False unless the member is dead or has left. */
  readonly forget: (id: NodeId) => boolean;
}

/** Returns the names of those that it has forgotten. `nodes` are all that the cluster has. */
export function forgetDeletedNodes(
  members: Members,
  cluster: string,
  nodes: readonly KubernetesObject[],
): string[] {
  const gone = [...members.all()].filter(({ state }) => state === "dead" || state === "left");
  if (gone.length === 0) return [];
  const expected = new Set(
    nodes.flatMap(({ metadata }) =>
      [0, 1].map((slot) => agentNameOf(cluster, metadata.name, slot)),
    ),
  );
  // The name alone could be that of a bare host, or of a node of the cluster "k8s-west".
  const isOfNode = ({ id, name }: MemberView) =>
    name.startsWith(`${cluster}-`) &&
    /-[ab]$/.test(name) &&
    isBridgeOf(cluster, members.issuerOf(id) ?? "");
  return gone
    .filter((member) => !expected.has(member.name) && isOfNode(member))
    .flatMap(({ id, name }) => (members.forget(id) ? name : []));
}
