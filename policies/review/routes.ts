/** Reviews routes of all kinds. */
import { isRecord } from "../../core/trust/fields.ts";
import { below, type Field, valueAt } from "../documents/fields.ts";
import { isGatewayRef } from "../gateways/attachment.ts";
import { isBlankPath } from "../routes/blank-matches.ts";
import { SUPPORTED } from "../routes/filters.ts";
import { error, type Finding, warning } from "./finding.ts";
import { repeatedNames, reviewHeaderConditions } from "./headers.ts";
import { noEffect } from "./no-effect.ts";

export function reviewRequestRoute(route: Field): readonly Finding[] {
  return [...reviewParents(route), ...below(route, "spec.rules.*").flatMap(reviewRule)];
}

export function reviewStreamRoute(route: Field): readonly Finding[] {
  const message =
    "has no effect, because the first rule takes every connection; " +
    "to divide them, give that rule several backendRefs";
  const later = below(route, "spec.rules.*").slice(1);
  return [...reviewParents(route), ...later.map(({ path }) => warning(path, message))];
}

function reviewParents(route: Field): readonly Finding[] {
  const parents = below(route, "spec.parentRefs.*");
  const services = parents.filter(({ value }) => valueAt(value, "kind") === "Service");
  const others = parents.filter((parent) => !services.includes(parent));
  const hasOnlyServices = services.length > 0 && others.length === 0;
  const byHost =
    " with a Service as the parent: the route takes requests for every name of it; remove it";
  return [
    ...noEffect(route, "spec.useDefaultGateways", "; name the Gateway in parentRefs", "None"),
    ...(hasOnlyServices ? noEffect(route, "spec.hostnames", byHost) : []),
    ...services.flatMap((parent) =>
      noEffect(parent, "sectionName", " with a Service: the route takes all its ports; use port"),
    ),
    ...others
      .filter(({ value }) => isRecord(value) && !isGatewayRef(value))
      .map(({ path }) => warning(path, "has no effect; name a Service, Gateway or ListenerSet")),
  ];
}

function reviewRule(rule: Field): readonly Finding[] {
  const backends = below(rule, "backendRefs.*");
  return [
    ...below(rule, "matches.*").flatMap(reviewMatch),
    ...[rule, ...backends].flatMap(reviewFilters),
    ...noEffect(rule, "backendRefs.*.filters.*.cors", " on a backend; move the filter to the rule"),
    ...reviewRedirect(rule),
    ...below(rule, "sessionPersistence").flatMap(reviewSession),
  ];
}

function reviewMatch(match: Field): readonly Finding[] {
  const paths = below(match, "path").flatMap(({ path, value: given }) => {
    if (!isRecord(given)) return [];
    if (isBlankPath(given)) {
      return error(
        path,
        "has no value, which would match every path; if you mean that, write value: /",
      );
    }
    const { type, value } = given;
    if (type === "RegularExpression" || typeof value !== "string" || !value.includes("*"))
      return [];
    const message = 'matches "*" literally; use a PathPrefix without it, or a RegularExpression';
    return warning([...path, "value"], message);
  });
  return [...paths, ...reviewHeaderConditions(match, "headers")];
}

/** `owner`: a rule or one of its backends. */
function reviewFilters(owner: Field): readonly Finding[] {
  const unsupported = "is not supported, so its requests are answered with 500; remove the filter";
  const twice = "sets a header again, because names ignore case; keep one entry";
  return below(owner, "filters.*").flatMap((filter) => {
    const type = valueAt(filter.value, "type");
    if (!SUPPORTED.some((known) => known === type)) return warning(filter.path, unsupported);
    return ["requestHeaderModifier.set", "responseHeaderModifier.set"]
      .flatMap((list) => repeatedNames(filter, list))
      .map((path) => warning(path, twice));
  });
}

function reviewRedirect(rule: Field): readonly Finding[] {
  if (below(rule, "filters.*.requestRedirect").length === 0) return [];
  const filters = ["requestHeaderModifier", "responseHeaderModifier", "requestMirror"];
  const remedy = " next to a RequestRedirect, which answers the request itself; remove it";
  return [
    ...filters.map((name) => `filters.*.${name}`),
    "timeouts",
    "retry",
    "sessionPersistence",
  ].flatMap((pattern) => noEffect(rule, pattern, remedy));
}

function reviewSession(session: Field): readonly Finding[] {
  const has = (pattern: string) => valueAt(session.value, pattern) !== undefined;
  const isHeader = valueAt(session.value, "type") === "Header";
  const name = isHeader ? "header.name" : "cookie.name";
  const unused = isHeader ? ["cookie", "cookieConfig"] : ["header"];
  const remedy = ` with type ${isHeader ? "Header" : "Cookie"}; remove it, or change the type`;
  return [
    ...unused.flatMap((field) => noEffect(session, field, remedy)),
    ...(has(name) ? noEffect(session, "sessionName", ` next to ${name}; remove it`) : []),
    ...(!isHeader && has("cookie.lifetimeType")
      ? noEffect(session, "cookieConfig", " next to cookie.lifetimeType; remove it")
      : []),
  ];
}
