import { expect, it } from "vitest";
import { forgetDeletedNodes } from "../../../agent/kubernetes/bridge/deleted-nodes.ts";
import { agentNameOf } from "../../../agent/kubernetes/installation.ts";
import type { MemberView } from "../../../core/view.ts";

const LONG_NAME = "ip-10-0-0-1.eu-west-1.compute.internal";

it.each([
  ["a dead agent of a deleted node", "k8s-n2-a", "dead", "k8s-bridge-1", true],
  ["its predecessor", "k8s-n2-b", "left", "k8s-bridge-0", true],
  ["an agent that outlives its node", "k8s-n2-a", "alive", "k8s-bridge-0", false],
  ["a dead agent of a node that exists", "k8s-n1-b", "dead", "k8s-bridge-0", false],
  ["one with a shortened name", agentNameOf("k8s", LONG_NAME, 0), "dead", "k8s-bridge-0", false],
  ["an agent of another cluster", "k8s-west-m1-a", "dead", "k8s-west-bridge-0", false],
  ["a bare host with such a name", "k8s-db-a", "dead", undefined, false],
  ["a host that a bridge has enrolled", "host-a", "dead", "k8s-bridge-0", false],
])("decides whether to forget %s", (_, name, state, issuer, isForgotten) => {
  const members = {
    all: () => [{ id: "id", name, state } as MemberView],
    issuerOf: () => issuer,
    forget: () => true,
  };
  const nodes = ["n1", LONG_NAME].map((each) => ({ metadata: { name: each } }));
  expect(forgetDeletedNodes(members, "k8s", nodes)).toEqual(isForgotten ? [name] : []);
});
