/** Determines from a Gateway's tls.frontend which client certificates its TLS listeners require. */
import type { PolicyDocument } from "../../core/policy.ts";
import type { Path } from "../../core/schema/problem.ts";
import { problemsIn } from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { authorityIn, isConfigMapRef } from "../documents/certificate-authority.ts";
import type { Problem } from "../documents/condition.ts";
import { fieldsAt, valueAt } from "../documents/fields.ts";
import { GATEWAY_TLS } from "../documents/gateway-tls.ts";
import { GATEWAY_GROUP } from "../documents/kind-schema.ts";
import type { PolicyIndex } from "../documents/policy-index.ts";
import { type ObjectRef, PORT } from "../documents/references.ts";
import { isGranted } from "./grants.ts";

/** How client certificates are validated. */
export interface ClientCheck {
  /** The accepted certificate authorities, as PEM. */
  readonly authorities: readonly string[];
  /** Clients without a valid certificate are accepted, too. */
  readonly isOptional: boolean;
}

export interface ClientDemand {
  readonly check: ClientCheck;
  /** A dangling reference. */
  readonly problem: Problem | undefined;
  /** Set if it is unclear what the Gateway requires. No client is accepted then. */
  readonly slip: string | undefined;
}

const GATEWAY = { group: GATEWAY_GROUP, kind: "Gateway" } as const;
const NOBODY: ClientCheck = { authorities: [], isOptional: false };

/** Returns undefined if clients need no certificate. A stored `tls` may have any shape. */
export function clientDemandOf(
  gateway: PolicyDocument,
  port: number,
  index: PolicyIndex,
): ClientDemand | undefined {
  const tls = valueAt(gateway.object, "spec.tls");
  if (tls === undefined) return undefined;
  const own = fieldsAt(tls, "frontend.perPort.*").find(
    ({ value }) => valueAt(value, "port") === port,
  );
  const slip = problemsIn(GATEWAY_TLS, tls).find(({ path }) =>
    mayHideCheck(path, tls, port, own !== undefined),
  );
  if (slip !== undefined) {
    const place = ["spec", "tls", ...slip.path].join(".");
    return { check: NOBODY, problem: undefined, slip: `${place}: ${slip.message}` };
  }
  const validation =
    valueAt(own?.value, "tls.validation") ?? valueAt(tls, "frontend.default.validation");
  if (validation === undefined) return undefined;
  const found = fieldsAt(validation, "caCertificateRefs.*").flatMap(({ value }) =>
    isReadable(value) ? authorityOf(value, gateway, index) : [],
  );
  const authorities = found.filter((each) => typeof each === "string");
  const problem = found.find((each) => typeof each !== "string");
  return { check: { authorities, isOptional: isOptional(validation) }, problem, slip: undefined };
}

/** Whether a mistake at this path of `tls` may keep a validation from applying to the port. */
function mayHideCheck(path: Path, tls: unknown, port: number, hasOwn: boolean): boolean {
  const [side, section, at] = path;
  if (side === "backend") return false;
  const inside = section === "default" ? path[2] : path[3] === "tls" && path[4];
  // A mistake in a validation loses an authority or the optional mode, which admits less.
  if (inside === "validation") return false;
  if (section === "default") return !hasOwn;
  if (section !== "perPort" || at === undefined) return true;
  const entry = fieldsAt(tls, "frontend.perPort.*").find((each) => each.path.at(-1) === at);
  const named = valueAt(entry?.value, "port");
  return named === port || problemsIn(PORT, named).length > 0;
}

/** Whether any port accepts clients without a valid certificate. */
export function hasOptionalChecks({ object }: PolicyDocument): boolean {
  return ["default", "perPort.*.tls"]
    .flatMap((place) => fieldsAt(object, `spec.tls.frontend.${place}.validation`))
    .some(({ value }) => isOptional(value));
}

function isOptional(validation: unknown): boolean {
  return valueAt(validation, "mode") === "AllowInsecureFallback";
}

export function isSameCheck(one: ClientCheck, other: ClientCheck): boolean {
  const text = ({ authorities }: ClientCheck) => authorities.toSorted().join();
  return one.isOptional === other.isOptional && text(one) === text(other);
}

function isReadable(ref: unknown): ref is ObjectRef {
  return isRecord(ref) && Object.values(ref).every((field) => typeof field === "string");
}

function authorityOf(
  ref: ObjectRef,
  gateway: PolicyDocument,
  index: PolicyIndex,
): string | Problem {
  const { kind = "ConfigMap", namespace: home = gateway.namespace, name } = ref;
  if (!isConfigMapRef(ref)) {
    const message = `${kind} ${name} is not a ConfigMap`;
    return { reason: "InvalidCACertificateKind", message };
  }
  const from = { ...GATEWAY, namespace: gateway.namespace };
  if (!isGranted(index, from, { group: "", kind, namespace: home, name })) {
    const message = `no ReferenceGrant in ${home} permits ConfigMap ${name}`;
    return { reason: "RefNotPermitted", message };
  }
  const certificate = authorityIn(index.find("ConfigMap", home, name));
  if (certificate !== undefined) return certificate;
  const message = `ConfigMap ${home}/${name} has no certificate in ca.crt`;
  return { reason: "InvalidCACertificateRef", message };
}
