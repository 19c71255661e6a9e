/** What the reference says about metrics beyond their help, which every scrape carries and so stays short. */

export const METRIC_NOTES: Readonly<Record<string, string>> = {
  grapevine_actor_calls_total: "`outcome` is `ok`, `rejected` or the code of the error.",
  grapevine_actor_oldest_due_seconds: "It is 0 without one.",
  grapevine_breakers: "`state` is `closed`, `open` or `half-open`.",
  grapevine_data_threads: "Their load is part of `process_cpu_seconds_total`.",
  grapevine_grpc_failures_total:
    "The statuses are `UNKNOWN`, `RESOURCE_EXHAUSTED`, `INTERNAL`, `UNAVAILABLE` and `DATA_LOSS`. " +
    'Add it to the requests with `code_class="5xx"` for an error rate.',
  grapevine_instances:
    "It is absent for a service that no agent has registered, and for one without instances " +
    "whose routes all lead elsewhere.",
  grapevine_members: "`state` is `alive`, `suspect`, `dead`, `left`, `revoked` or `replaced`.",
};

export const LABEL_MEANINGS: Readonly<Record<string, string>> = {
  agent: "The name of another agent.",
  code_class: "The class of the HTTP status, `2xx` to `5xx`, or `none`.",
  dry_run: "Whether the limit is a dry run, which still serves the excess.",
  error: "The [code](errors.md) of the mesh's error.",
  grpc_code: "A gRPC status, such as `NOT_FOUND`.",
  health: "`passing`, `failing` or `maintenance`.",
  host: "The program that hosts the actors.",
  instance: "The id of an instance.",
  method:
    "A method of gRPC, such as `shop.Orders/Get`, or of an actor. It is `unknown` if it may not " +
    "exist, and `_overflow` beyond 100 gRPC methods of a service.",
  mode: "`enforced` or `dry_run`.",
  node_version: "The version of Node.",
  outcome: "How the request, attempt or call has ended.",
  policy: "The `RateLimit` that was exceeded.",
  rule: "The rule of a [finding](../guides/troubleshooting.md).",
  service:
    "`NAMESPACE/NAME`; an actor type is `shop/actor--cart`. Requests to names outside the mesh " +
    "share `outside`, and those to services that no agent offers share `unknown`.",
  service_instance: "The id of an instance.",
  source: "The service that has sent the request, or `clients`.",
  state: "The state of a member or of a breaker.",
  verdict: "`admitted` or `refused`.",
  version: "The version of Grapevine.",
};
