/** Reviews Gateways, and the objects that belong to them. */
import { isRecord } from "../../core/trust/fields.ts";
import { below, type Field, valueAt } from "../documents/fields.ts";
import { OWN_GROUP } from "../documents/kind-schema.ts";
import { groupOf } from "../documents/references.ts";
import { isOverruledSelector } from "../gateways/namespace-rules.ts";
import { error, type Finding, warning } from "./finding.ts";
import { noEffect } from "./no-effect.ts";

export function reviewGateway(gateway: Field): readonly Finding[] {
  const unplaced = "has no value, so the agent's own address is used; add a value, or remove it";
  return [
    ...reviewListeners(gateway),
    ...below(gateway, "spec.allowedListeners.namespaces").flatMap(reviewNamespaces),
    ...reviewFrontend(gateway),
    ...below(gateway, "spec.infrastructure").flatMap(reviewInfrastructure),
    ...noEffect(
      gateway,
      "spec.defaultScope",
      "; name this Gateway in the parentRefs of routes",
      "None",
    ),
    ...below(gateway, "spec.addresses.*")
      .filter(({ value }) => (valueAt(value, "value") ?? "") === "")
      .map(({ path }) => warning(path, unplaced)),
  ];
}

/** Of a Gateway or a ListenerSet. */
export function reviewListeners(owner: Field): readonly Finding[] {
  const moved =
    "keeps the listener closed; move it to tls.frontend.default.validation of the Gateway";
  return below(owner, "spec.listeners.*").flatMap((listener) => [
    ...below(listener, "allowedRoutes.namespaces").flatMap(reviewNamespaces),
    ...below(listener, "tls.frontendValidation").map(({ path }) => warning(path, moved)),
    ...noEffect(listener, "tls.options", ": Grapevine has no TLS options; remove it"),
    ...(isPassthrough(listener)
      ? noEffect(listener, "tls.certificateRefs", " with Passthrough; remove it, or use Terminate")
      : []),
  ]);
}

function reviewNamespaces(rule: Field): readonly Finding[] {
  if (isOverruledSelector(rule.value)) {
    const message = "would accept every namespace despite the selector; write from: Selector";
    return [error([...rule.path, "from"], message)];
  }
  if (valueAt(rule.value, "from") === "Selector") return [];
  return noEffect(rule, "selector", " without from: Selector; add that, or remove the selector");
}

/** Client certificates that no listener asks for protect nothing. */
function reviewFrontend(gateway: Field): readonly Finding[] {
  // The listeners may be in ListenerSets.
  if ((valueAt(gateway.value, "spec.allowedListeners.namespaces.from") ?? "None") !== "None")
    return [];
  const ports = below(gateway, "spec.listeners.*")
    .filter((listener) => valueAt(listener.value, "tls") !== undefined && !isPassthrough(listener))
    .map(({ value }) => valueAt(value, "port"));
  if (ports.length === 0) {
    return noEffect(
      gateway,
      "spec.tls.frontend",
      ": no listener terminates TLS; use protocol HTTPS",
    );
  }
  const remedy = ": no listener terminates TLS on this port; name the port of one that does";
  return noEffect(gateway, "spec.tls.frontend.perPort.*.port", remedy, ...ports);
}

function isPassthrough({ value }: Field): boolean {
  return valueAt(value, "tls.mode") === "Passthrough";
}

function reviewInfrastructure({ path, value }: Field): readonly Finding[] {
  if (valueAt(value, "parametersRef") !== undefined) {
    return [warning(path, "has a parametersRef, which keeps all listeners closed; remove it")];
  }
  if (isRecord(value) && Object.keys(value).length === 0) return [];
  return [warning(path, "has no effect: nothing is created for a Gateway; remove it")];
}

export function reviewGatewayClass(object: Field): readonly Finding[] {
  return noEffect(object, "spec.parametersRef", ": a GatewayClass has no parameters; remove it");
}

export function reviewGrant(
  grant: Field,
  apiVersions: Readonly<Record<string, string>>,
): readonly Finding[] {
  const entries = [...below(grant, "spec.from.*"), ...below(grant, "spec.to.*")];
  return entries.flatMap(({ path, value }) => {
    if (!isRecord(value) || typeof value["kind"] !== "string") return [];
    const { kind } = value;
    const version = Object.hasOwn(apiVersions, kind) ? apiVersions[kind] : undefined;
    const group = version?.slice(0, Math.max(0, version.indexOf("/")));
    if (group === undefined || group === OWN_GROUP) {
      const message = "has no effect; name a route, Gateway, ListenerSet, or what these refer to";
      return warning([...path, "kind"], message);
    }
    if (groupOf(value) === group) return [];
    return warning([...path, "group"], `permits nothing; the group of ${kind} is "${group}"`);
  });
}
