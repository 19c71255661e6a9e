/** Reviews the policies that shape the traffic of a service, and the servers outside the mesh. */
import { isActorService } from "../../core/actors/definition.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { isConfigMapRef } from "../documents/certificate-authority.ts";
import { durationMs } from "../documents/duration.ts";
import { below, type Field, valueAt } from "../documents/fields.ts";
import { ACTOR_KIND } from "../documents/targets.ts";
import { error, type Finding, warning } from "./finding.ts";
import { reviewHeaderConditions } from "./headers.ts";
import { noEffect } from "./no-effect.ts";

function actorTargets(policy: Field): readonly Field[] {
  return below(policy, "spec.targetRefs.*").filter(
    ({ value }) =>
      valueAt(value, "kind") === ACTOR_KIND || isActorService(String(valueAt(value, "name"))),
  );
}

function noEffectOnActors(policy: Field): readonly Finding[] {
  const message =
    "has no effect: only an AccessPolicy, a RateLimit and a DataPolicy apply to actors";
  return actorTargets(policy).map(({ path }) => warning(path, message));
}

export function reviewRateLimit(policy: Field): readonly Finding[] {
  if (actorTargets(policy).length === 0) return reviewLimit(policy);
  const remedy = " on actors, whose calls have no headers; use per: { caller: Identity }";
  return [
    ...reviewLimit(policy),
    ...noEffect(policy, "spec.limit.bytes", " on actors; limit their requests or concurrent calls"),
    ...noEffect(policy, "spec.per.header", remedy),
  ];
}

function reviewLimit(policy: Field): readonly Finding[] {
  const has = (name: string) => valueAt(policy.value, `spec.limit.${name}`) !== undefined;
  if (has("requests")) return [];
  if (!has("bytes")) {
    const remedy = " on concurrent, which counts what is in flight; for a rate, add requests";
    return noEffect(policy, "spec.limit.interval", remedy);
  }
  if (valueAt(policy.value, "spec.dryRun") !== true) return [];
  const remedy = " in a dry run, which counts only refusals; remove dryRun to slow transfers down";
  return noEffect(policy, "spec.limit.bytes", remedy);
}

export function reviewFault(fault: Field): readonly Finding[] {
  return [
    ...noEffectOnActors(fault),
    ...reviewHeaderConditions(fault, "spec.headers"),
    ...[...below(fault, "spec.reset"), ...below(fault, "spec.blackhole")]
      .filter(({ value }) => value !== true)
      .map(({ path }) => error(path, "is a string and injects nothing; write true without quotes")),
    ...below(fault, "spec.delay")
      .filter(({ value }) => typeof value === "string" && durationMs(value) === 0)
      .map(({ path }) => warning(path, "has no effect; give a duration such as 300ms")),
  ];
}

export function reviewServicePolicy(policy: Field): readonly Finding[] {
  return [...noEffectOnActors(policy), ...reviewAdmission(policy)];
}

function reviewAdmission(policy: Field): readonly Finding[] {
  return below(policy, "spec.admission").flatMap((admission) => {
    const { mode, maxConcurrent } = isRecord(admission.value) ? admission.value : {};
    const isUnlimited = (mode === "Off" || mode === "Observe") && maxConcurrent === undefined;
    const remedy = " while nothing is rejected; set mode: Auto, or maxConcurrent";
    return [
      ...reviewHeaderConditions(admission, "sheddable"),
      ...(isUnlimited ? noEffect(admission, "sheddable", remedy) : []),
    ];
  });
}

export function reviewBackendTls(policy: Field): readonly Finding[] {
  return noEffect(policy, "spec.options", ": the mesh defines no options; remove it");
}

export function reviewExternalHost(host: Field): readonly Finding[] {
  const isPlain = valueAt(host.value, "spec.tls.mode") === "None";
  const plain =
    "would send plain text despite the validation; write ServerOnly, or remove validation";
  const nobody = "is empty, so that no server is trusted; name a ConfigMap, or remove it";
  const otherKind = 'is not read; name a ConfigMap with ca.crt, with group: "" and kind: ConfigMap';
  const unnamed = noEffect(host, "spec.port.name", ": an XBackend has one port; remove it");
  const findings = below(host, "spec.tls.validation").flatMap((validation) => [
    ...(isPlain ? [error(["spec", "tls", "mode"], plain)] : []),
    ...below(validation, "caCertificateRefs")
      .filter(({ value }) => Array.isArray(value) && value.length === 0)
      .map(({ path }) => warning(path, nobody)),
    ...below(validation, "caCertificateRefs.*")
      .filter(({ value }) => isRecord(value) && !isConfigMapRef(value))
      .map(({ path }) => warning(path, otherKind)),
  ]);
  return [...unnamed, ...findings];
}
