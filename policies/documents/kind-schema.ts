/** The schema of a whole object: what all kinds have in common, around the fields of one. */

import { anything, choice, labels, object, type Schema, shaped } from "../../core/schema/schema.ts";
import { valueAt } from "./fields.ts";
import { NAMESPACE, OBJECT_NAME } from "./references.ts";

export const GATEWAY_GROUP = "gateway.networking.k8s.io";
/** The API group of Grapevine's own kinds, which Gateway API does not cover. */
export const OWN_GROUP = "grapevine.dev";

interface KindName {
  readonly kind: string;
  readonly group: string;
  /** The preferred one first. */
  readonly versions: readonly string[];
  /** False for cluster-scoped kinds. */
  readonly hasNamespace: boolean;
}

export type KindSchema<Spec = unknown> = Schema<{ readonly spec: Spec }> &
  KindName & { readonly apiVersions: readonly string[] };

type Fields = Readonly<Record<string, Schema>>;

const METADATA = {
  labels,
  annotations: labels,
  // Metadata added by a Kubernetes cluster, or not used here.
  uid: anything,
  generation: anything,
  resourceVersion: anything,
  creationTimestamp: anything,
  deletionTimestamp: anything,
  managedFields: anything,
  ownerReferences: anything,
  finalizers: anything,
  selfLink: anything,
} as const;

export function ownKind<Spec>(kind: string, spec: Schema<Spec>): KindSchema<Spec> {
  return kindSchema({ kind, group: OWN_GROUP, versions: ["v1"], hasNamespace: true }, { spec });
}

export function gatewayKind<Spec>(
  kind: string,
  versions: readonly string[],
  spec: Schema<Spec>,
  { group = GATEWAY_GROUP, hasNamespace = true } = {},
): KindSchema<Spec> {
  return kindSchema({ kind, group, versions, hasNamespace }, { spec });
}

export function coreKind(kind: string, fields: Fields, { hasNamespace = true } = {}): KindSchema {
  return kindSchema({ kind, group: "", versions: ["v1"], hasNamespace }, fields);
}

function kindSchema<Spec>(name: KindName, fields: Fields): KindSchema<Spec> {
  const { kind, group, versions, hasNamespace } = name;
  const apiVersions = versions.map((version) => (group === "" ? version : `${group}/${version}`));
  const namespace = hasNamespace ? { namespace: NAMESPACE } : {};
  const metadata = object({ name: OBJECT_NAME, ...namespace, ...METADATA }, ["name"]);
  const head = { apiVersion: choice(...apiVersions), kind: choice(kind), metadata };
  const required = group === "" ? ["metadata"] : ["metadata", "spec"];
  const whole = object<Fields, string>({ ...head, ...fields, status: anything }, required);
  const schema = shaped<{ readonly spec: Spec }>(whole, (value, path, problems) => {
    const apiVersion = valueAt(value, "apiVersion");
    const wanted = apiVersions.join(" or ");
    if (typeof apiVersion !== "string") {
      problems.push({ path, message: `apiVersion is missing: ${wanted}` });
    } else if (!apiVersions.includes(apiVersion)) {
      const message = `must be ${wanted} for ${kind}, not "${apiVersion.slice(0, 128)}"`;
      problems.push({ path: [...path, "apiVersion"], message });
    } else whole(value, path, problems);
  });
  return Object.assign(schema, name, { apiVersions });
}
