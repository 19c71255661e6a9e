/**
 * The format of a data directory follows from the policies in it. An agent refuses formats that it
 * does not know, so protection that a release would ignore keeps that release from starting.
 */
import { serviceKey } from "../core/names.ts";
import type { PolicyDocument, PolicyKey } from "../core/policy.ts";
import { isRecord } from "../core/trust/fields.ts";
import { fieldsAt, valueAt } from "./documents/fields.ts";
import { METHODS } from "./documents/filters.ts";
import { type TargetRef, targetOf } from "./documents/targets.ts";
import { isEnforceable } from "./kinds.ts";
import { RARE_METHODS } from "./review/access.ts";
import { isRoute, Route } from "./routes/route.ts";
import { isService } from "./services/declarations.ts";

interface Protection {
  /** Greater than the newest format of every release that ignores it. */
  readonly format: number;
  /** Continues the name of an object. */
  readonly what: string;
  readonly find: (documents: readonly PolicyDocument[]) => readonly PolicyDocument[];
}

/** Release bb759c6a reads format 1. A protective kind takes one line: `ofKind(format, kind)`. */
const PROTECTIONS: readonly Protection[] = [
  { format: 2, what: "covers the backends of a route only through its parent", find: ofParents },
  { format: 2, what: "covers instances only through a selector", find: ofSelectors },
  ofKind(2, "RateLimit", 'names a target with "group: core"', "spec.targetRefs.*.group", /^core$/),
  ofKind(2, "AccessPolicy", "denies a method in lower case", "spec.deny.*.methods.*", isLowerCase),
  ofKind(2, "AccessPolicy", 'denies a path that ends in "/"', "spec.deny.*.paths.*", /.\/$/),
  ofKind(2, "AccessPolicy", "names an Actor", "spec.targetRefs.*.kind", /^Actor$/),
  ofKind(2, "RateLimit", "names an Actor", "spec.targetRefs.*.kind", /^Actor$/),
  ofKind(2, "BackendTLSPolicy"),
  ofKind(2, "XBackend", "has subjectAltNames", "spec.tls.validation.subjectAltNames.*.type"),
  ofKind(2, "XBackend", "names its port", "spec.port.name"),
  ofKind(2, "XBackend", "has a client certificate", "spec.tls.clientCertificateRef.name"),
  ofKind(3, "DataPolicy"),
  ofKind(4, "ServicePolicy", "closes connections", "spec.onUnhealthy", /^CloseConnections$/),
];

export const FORMAT_MAX = Math.max(...PROTECTIONS.map(({ format }) => format));

export interface StoredFormat {
  readonly format: number;
  /** The objects that need more than format 1, and why. */
  readonly reasons: readonly string[];
}

/** Takes the objects in force, which may have any shape. */
export function storedFormatOf(documents: readonly PolicyDocument[]): StoredFormat {
  const enforced = documents.filter(({ object }) => valueAt(object, "spec.dryRun") !== true);
  let needed = 1;
  const reasons = new Set<string>();
  for (const { format, what, find } of PROTECTIONS) {
    for (const { kind, namespace, name } of find(enforced)) {
      needed = Math.max(needed, format);
      reasons.add(`${kind} ${namespace}/${name} ${what}`);
    }
  }
  return { format: needed, reasons: [...reasons].sort() };
}

/**
 * Leaves out the Services of which no version has a selector. A cluster has thousands, and the format is
 * determined for each write.
 */
export function decidingFormat<Version extends PolicyKey & { readonly object: unknown }>(
  versions: readonly Version[],
): Version[] {
  const selects = ({ object }: Version) =>
    isRecord(object) && isRecord(object["spec"]) && object["spec"]["selector"] !== undefined;
  const names = new Set(versions.filter(selects).map(({ name }) => name));
  return versions.filter((version) => !isService(version) || names.has(version.name));
}

/** Every object of a kind, or those in which a value at `field` passes `test`. */
function ofKind(
  format: number,
  kind: string,
  what = "is of a new kind",
  field = "kind",
  test: RegExp | ((value: string) => boolean) = /^/,
): Protection {
  const passes = (value: string) => (test instanceof RegExp ? test.test(value) : test(value));
  const has = ({ object }: PolicyDocument) => textsAt(object, field).some(passes);
  return { format, what, find: (all) => all.filter((each) => each.kind === kind && has(each)) };
}

/** The methods of actors are lower case, too, and every release denies those as written. */
function isLowerCase(method: string): boolean {
  const upper = method.toUpperCase();
  return upper !== method && [...METHODS, ...RARE_METHODS].includes(upper);
}

function ofParents(documents: readonly PolicyDocument[]): readonly PolicyDocument[] {
  const coverage = new Coverage(documents);
  return documents.filter(isRoute).flatMap((document) => {
    const { object, namespace } = document;
    if (coverage.isEmpty || !isEnforceable(object)) return [];
    const backends = ["backendRefs.*", "filters.*.requestMirror.backendRef"]
      .flatMap((pattern) => fieldsAt(object, `spec.rules.*.${pattern}`))
      .map(({ value }) => value as { readonly name: string; readonly namespace?: string })
      .map((backend) => serviceKey(backend.namespace ?? namespace, backend.name));
    // A backend's policy sees only the rewritten path.
    const rewrites = fieldsAt(object, "spec.rules.*.filters.*.urlRewrite.path").length > 0;
    return new Route(document)
      .parents()
      .flatMap(({ service }) => [
        ...backends.flatMap((backend) => coverage.missingAt(backend, service)),
        ...(rewrites ? coverage.of(service).filter(namesPaths) : []),
      ]);
  });
}

function ofSelectors(documents: readonly PolicyDocument[]): readonly PolicyDocument[] {
  const coverage = new Coverage(documents);
  return documents.filter(isService).flatMap(({ namespace, name, object }) => {
    const selector = valueAt(object, "spec.selector");
    if (!isRecord(selector) || Object.keys(selector).length === 0) return [];
    // Without `app` it selects from any service, which only a policy for the namespace covers.
    return coverage.missingAt(`${namespace}/${selector["app"] ?? ""}`, `${namespace}/${name}`);
  });
}

/** The access policies and limits of each service. */
class Coverage {
  /** By NAMESPACE/NAME, or by NAMESPACE if they have no targets. */
  readonly #policies = new Map<string, PolicyDocument[]>();

  constructor(documents: readonly PolicyDocument[]) {
    for (const document of documents) {
      const { kind, namespace, object } = document;
      if (kind !== "AccessPolicy" && kind !== "RateLimit") continue;
      const targets = fieldsAt(object, "spec.targetRefs.*")
        .filter(({ value }) => typeof valueAt(value, "name") === "string")
        .map(({ value }) => targetOf(namespace, value as TargetRef));
      for (const target of targets.length === 0 ? [namespace] : targets) {
        this.#policies.set(target, [...(this.#policies.get(target) ?? []), document]);
      }
    }
  }

  get isEmpty(): boolean {
    return this.#policies.size === 0;
  }

  of(service: string): readonly PolicyDocument[] {
    const namespace = service.slice(0, service.indexOf("/"));
    return [service, namespace].flatMap((key) => this.#policies.get(key) ?? []);
  }

  /** The policies of `addressed` for which `serving` has none with the same rules. */
  missingAt(serving: string, addressed: string): readonly PolicyDocument[] {
    const own = this.of(serving);
    return this.of(addressed).filter((policy) =>
      own.every((other) => other !== policy && rulesOf(other) !== rulesOf(policy)),
    );
  }
}

function rulesOf({ kind, object: { spec } }: PolicyDocument): string {
  const { targetRefs: _, ...rules } = isRecord(spec) ? spec : {};
  return kind + JSON.stringify(rules);
}

function namesPaths({ object }: PolicyDocument): boolean {
  return ["allow", "deny"].some((list) => fieldsAt(object, `spec.${list}.*.paths`).length > 0);
}

function textsAt(object: unknown, pattern: string): readonly string[] {
  return fieldsAt(object, pattern).flatMap(({ value }) => (typeof value === "string" ? value : []));
}
