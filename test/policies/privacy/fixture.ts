import type { PolicyDocument } from "../../../core/policy.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { WallMillis } from "../../../core/types.ts";
import type { MeshView } from "../../../core/view.ts";
import { CompiledRouting } from "../../../policies/compiled-routing.ts";
import { DataPolicies } from "../../../policies/privacy/data-policies.ts";
import { meshView } from "../../agent/views.ts";

export function dataPolicy(spec: object, name = "customers"): PolicyDocument {
  const key = { group: "grapevine.dev", kind: "DataPolicy", namespace: "default", name };
  const object = { apiVersion: "grapevine.dev/v1", kind: key.kind, metadata: { name }, spec };
  const at = 1 as WallMillis;
  return { ...key, generation: 1, createdAt: at, acceptedAt: at, object };
}

export function dataPolicies(
  documents: readonly PolicyDocument[],
  view: () => MeshView = () => meshView({ members: [], instances: [] }),
): DataPolicies {
  const routing = new CompiledRouting(documents, new SeededRandom(1));
  const policies = new DataPolicies({ view, routing: () => routing, namespace: "default" });
  policies.compile(documents);
  return policies;
}
