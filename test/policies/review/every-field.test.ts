/**
 * Every field that a schema accepts has an effect or earns a warning. A field has an effect if
 * changing it in one of the samples changes what the mesh does. A new field fails until a sample
 * uses it.
 */
import { describe, expect, it } from "vitest";
import type { PolicyDocument, PolicyObject } from "../../../core/policy.ts";
import type { Path } from "../../../core/schema/problem.ts";
import type { Schema } from "../../../core/schema/schema.ts";
import { isRecord } from "../../../core/trust/fields.ts";
import { type Field, fieldsAt } from "../../../policies/documents/fields.ts";
import { slipsOf } from "../../../policies/documents/slips.ts";
import {
  API_VERSIONS,
  contentOf,
  keyOfObject,
  problemsOf,
  reviewOf,
  schemaOfKind,
} from "../../../policies/kinds.ts";
import { behaviorOf, meshWith, statusIn } from "./behavior.ts";
import { SAMPLES } from "./samples.ts";

/** A target is found by its name: a Service and an XBackend of one name are one service. */
const TARGET_KIND = ["spec.targetRefs.*.group", "spec.targetRefs.*.kind"];

/** Fields that promise nothing, whatever their value, and so need no warning. */
const HARMLESS: Readonly<Record<string, readonly string[]>> = {
  // Notes for the reader.
  GatewayClass: ["spec.description"],
  // What a cluster assigns, and kubectl prints.
  Service: [
    "spec.ports.*.name",
    "spec.clusterIP",
    "spec.clusterIPs",
    "spec.ipFamilies",
    "spec.ipFamilyPolicy",
  ],
  Namespace: ["spec.finalizers"],
  // The only value that is accepted is the default.
  XBackend: ["spec.type", "spec.tls.validation.wellKnownCACertificates"],
  BackendTLSPolicy: [...TARGET_KIND, "spec.validation.wellKnownCACertificates"],
  ServicePolicy: TARGET_KIND,
  AccessPolicy: ["spec.targetRefs.*.group"],
  DataPolicy: ["spec.targetRefs.*.group"],
  RateLimit: ["spec.targetRefs.*.group"],
  Fault: TARGET_KIND,
};

const COMMON = /^(?:apiVersion|kind|status|metadata\..*)$/;

interface Leaf {
  /** Such as "spec.rules.*.name". */
  readonly pattern: string;
  readonly schema: Schema;
}

function leavesOf(schema: Schema, path: readonly string[] = []): readonly Leaf[] {
  const { fields, item } = schema.strict ?? schema;
  if (item !== undefined) return leavesOf(item, [...path, "*"]);
  if (fields === undefined) return [{ pattern: path.join("."), schema }];
  return Object.entries(fields).flatMap(([name, field]) => leavesOf(field, [...path, name]));
}

/** Without `value`, removes the field. */
function changed(owner: unknown, [step, ...rest]: Path, value?: unknown): unknown {
  if (step === undefined) return value;
  const entries = Object.entries(owner as object)
    .map(([key, old]) => [key, key === String(step) ? changed(old, rest, value) : old] as const)
    .filter(([, each]) => each !== undefined);
  return Array.isArray(owner) ? entries.map(([, each]) => each) : Object.fromEntries(entries);
}

function otherValues(value: unknown, { choices }: Schema): readonly unknown[] {
  if (choices !== undefined) return choices.filter((choice) => choice !== value);
  if (typeof value === "number") return [value + 1];
  return typeof value === "string" ? [`${value}x`, "7s"] : [];
}

function isAccepted(object: unknown): object is PolicyObject {
  if (problemsOf(object).length + slipsOf(object).length > 0) return false;
  return reviewOf(object as PolicyObject).every(({ severity }) => severity !== "error");
}

/** Copies that differ in this field. One that cannot change alone goes with what depends on it. */
function variantsOf(sample: PolicyObject, { path, value }: Field, schema: Schema): PolicyObject[] {
  const values = [undefined, ...otherValues(value, schema)];
  const alone = values.map((other) => changed(sample, path, other)).filter(isAccepted);
  if (alone.length > 0) return alone;
  for (let length = path.length; length > 1; length -= 1) {
    const without = changed(sample, path.slice(0, length));
    const parent = path.slice(0, length - 1);
    const [owner] = fieldsAt(
      without,
      parent.map((step) => (typeof step === "number" ? "*" : step)).join("."),
    );
    const siblings = isRecord(owner?.value) ? Object.keys(owner.value) : [];
    const found = [without, ...siblings.map((name) => changed(without, [...parent, name]))].find(
      isAccepted,
    );
    if (found !== undefined) return [found];
  }
  return [];
}

const behaviors = new Map<PolicyObject, string>();

function hasEffect(sample: PolicyObject, field: Field, schema: Schema): boolean {
  const usual = behaviors.get(sample) ?? behaviorOf(sample);
  behaviors.set(sample, usual);
  return variantsOf(sample, field, schema).some((variant) => behaviorOf(variant) !== usual);
}

/** The warning may be about the field, about what contains it, or about one of its keys. */
function hasWarning(sample: PolicyObject, field: Field): boolean {
  return reviewOf(sample).some(({ path }) =>
    path.every((step, at) => step === (field.path[at] ?? step)),
  );
}

function samplesOf(kind: string): readonly PolicyObject[] {
  return SAMPLES.filter((sample) => sample["kind"] === kind);
}

function isAccountedFor(kind: string, { pattern, schema }: Leaf): boolean {
  return samplesOf(kind).some((sample) =>
    fieldsAt(sample, pattern).some(
      (field) => hasWarning(sample, field) || hasEffect(sample, field, schema),
    ),
  );
}

describe.each(Object.keys(API_VERSIONS))("%s", (kind) => {
  const leaves = leavesOf(schemaOfKind(kind) as Schema);
  const samples = samplesOf(kind);

  it("has no field without an effect or a warning", () => {
    expect(samples.filter((sample) => !isAccepted(sample))).toEqual([]);
    const own = leaves.filter(({ pattern }) => !COMMON.test(pattern));
    const silent = own.filter((leaf) => !isAccountedFor(kind, leaf)).map(({ pattern }) => pattern);
    expect(silent).toEqual(HARMLESS[kind] ?? []);
  });

  it("keeps its name, labels and annotations, and drops only what a cluster adds", () => {
    const names = leaves.flatMap(({ pattern }) => /^metadata\.(.*)/.exec(pattern)?.[1] ?? []);
    const metadata = Object.fromEntries(names.map((name) => [name, "a"]));
    const object = { ...samples[0], metadata };
    const kept = contentOf(object, keyOfObject(object, "shop"))["metadata"] as object;
    expect(names.filter((name) => !(name in kept))).toEqual([
      ...["uid", "generation", "resourceVersion", "creationTimestamp", "deletionTimestamp"],
      ...["managedFields", "ownerReferences", "finalizers", "selfLink"],
    ]);
  });

  it("never has a blank status", () => {
    const [first] = samples as [PolicyObject];
    const bare = ["parentRefs", "targetRefs"].map((name) => changed(first, ["spec", name]));
    for (const object of [...samples, ...bare.filter(isAccepted)]) {
      const documents = meshWith(object);
      const status = statusIn(documents, documents.at(-1) as PolicyDocument);
      const conditions = ["conditions.*", "parents.*.conditions.*", "ancestors.*.conditions.*"];
      expect(conditions.flatMap((pattern) => fieldsAt(status, pattern))).not.toEqual([]);
    }
  });
});

// Without this control, a behavior that quotes its object would give every field an effect.
it.each([
  ["HTTPRoute", "spec.useDefaultGateways"],
  ["HTTPRoute", "spec.rules.*.backendRefs.*.filters.*.cors.maxAge"],
  ["Gateway", "spec.defaultScope"],
  ["Gateway", "spec.listeners.*.tls.options"],
  ["Service", "spec.sessionAffinity"],
  ["ConfigMap", "binaryData"],
])("finds no effect of the %s field %s, which only gets a warning", (kind, pattern) => {
  const leaves = leavesOf(schemaOfKind(kind) as Schema);
  const { schema } = leaves.find((leaf) => leaf.pattern === pattern) as Leaf;
  const results = samplesOf(kind).flatMap((sample) =>
    fieldsAt(sample, pattern).map((field) => [
      hasEffect(sample, field, schema),
      hasWarning(sample, field),
    ]),
  );
  expect(results).toEqual([[false, true]]);
});
