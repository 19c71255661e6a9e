/** Removes from a finished decision record what a DataPolicy withholds, before anything else reads it. */
import { actorMethodOf, grpcMethodOf } from "./outcome.ts";
import { type DataRules, HIDDEN_PATH, type Privacy, REFUSAL_PREFIX } from "./privacy.ts";
import type { AttemptRecord, DecisionRecord, Draft } from "./record.ts";

/** Errors whose messages name only services, instances and hosts. */
const PLAIN_OF_ACTORS: ReadonlySet<string> = new Set([
  "not_hosted",
  "rate_limited",
  "unreachable",
  "link_reset",
  "draining",
]);
/** The same for requests, whose errors have no key to name. */
const PLAIN: ReadonlySet<string> = new Set([
  ...PLAIN_OF_ACTORS,
  ...["unknown_service", "no_instance", "circuit_open", "overloaded", "not_owner", "canceled"],
  ...["upstream_refused", "upstream_reset", "idle_timeout", "deadline_exceeded"],
  ...["egress_denied", "egress_failed", "loop_detected"],
]);
const NO_HEADERS = {};

export function redactRecord(
  record: Draft<DecisionRecord>,
  rules: DataRules,
  privacy: Pick<Privacy, "hashKey">,
): void {
  const { route, attempts } = record;
  const isForActor = record.kind === "actor" || attempts[0]?.reason === "actor";
  record.dataPolicy = rules.names;
  record.remote = rules.addressOf(record.remote);
  if (record.key !== null) record.key = privacy.hashKey(record.key);
  if (record.kind === "actor") record.path = `/${record.key}`;
  else if (record.kind === "http") record.path = pathOf(record, rules, isForActor);
  if (route !== null && Object.keys(route.headers).length > 0) {
    record.route = { ...route, headers: NO_HEADERS };
  }
  const plain = isForActor ? PLAIN_OF_ACTORS : PLAIN;
  withholdMessage(record, plain, rules);
  for (const attempt of attempts) withholdMessage(attempt, plain, rules);
}

function pathOf(record: DecisionRecord, rules: DataRules, isForActor: boolean): string {
  const template = rules.templateOf(record.path);
  if (template !== HIDDEN_PATH) return template;
  if (isForActor && record.route === null && record.outcome === "answered") {
    const method = actorMethodOf(record);
    if (method !== "") return `/{key}/${method}`;
  }
  // A method that a gRPC server has answered is a name in its code, not the caller's data.
  const isMethod = record.grpcStatus !== null && record.attempts.at(-1)?.grpcStatus != null;
  return isMethod && grpcMethodOf(record) !== "" ? record.path : HIDDEN_PATH;
}

function withholdMessage(
  row: Draft<Pick<AttemptRecord, "error" | "errorMessage">>,
  plain: ReadonlySet<string>,
  { names }: DataRules,
): void {
  const { error, errorMessage } = row;
  if (errorMessage === null || plain.has(error ?? "")) return;
  if (error !== "handler_error" && errorMessage.startsWith(REFUSAL_PREFIX)) return;
  row.errorMessage = `the message is withheld by DataPolicy ${names}`;
}
