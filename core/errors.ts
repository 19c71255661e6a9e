/**
 * All errors of requests and calls, and the class that represents them. An error tells a caller
 * what it needs to decide on a retry: whether the call may have run, whether a retry can help, and
 * whether the remote side was overloaded. The same code identifies it in programs
 * (ERR_GRAPEVINE_…), on the wire, in decision records and in metrics. docs/reference/errors.md explains each
 * code.
 */

/** "no": it certainly did not run. "unknown": it may have run. */
export type Executed = "no" | "unknown";

/** For a call to a durable actor. "no": its turn was certainly not stored. */
export type Saved = "no" | "unknown";

interface CatalogueRow {
  /** HTTP status of the error response. */
  readonly status: number;
  /** Applies unless the error is created with a more precise value. */
  readonly executed: Executed;
  /** Whether another candidate, or a later attempt, may succeed. */
  readonly retryable: boolean;
  readonly overloaded: boolean;
}

const row = (status: number, executed: Executed, retryable: boolean, overloaded = false) =>
  ({ status, executed, retryable, overloaded }) satisfies CatalogueRow;

export const REQUEST_ERRORS = {
  bad_request: row(400, "no", false),
  header_too_large: row(431, "no", false),
  uri_too_long: row(414, "no", false),
  unsupported: row(501, "no", false),
  request_timeout: row(408, "no", false),
  unknown_service: row(404, "no", false),
  no_route: row(404, "no", false),
  misdirected: row(421, "no", false),
  invalid_route: row(500, "no", false),
  egress_denied: row(403, "no", false),
  access_denied: row(403, "no", false),
  cross_origin: row(403, "no", false),
  egress_failed: row(502, "no", true),
  no_instance: row(503, "no", true),
  circuit_open: row(503, "no", true),
  overloaded: row(503, "no", true, true),
  rate_limited: row(429, "no", false),
  draining: row(503, "no", true),
  not_owner: row(421, "no", true),
  unreachable: row(503, "no", true),
  link_reset: row(502, "unknown", true),
  upstream_refused: row(502, "no", true),
  upstream_reset: row(502, "unknown", true),
  upstream_invalid: row(502, "unknown", false),
  idle_timeout: row(504, "unknown", false),
  deadline_exceeded: row(504, "unknown", false),
  canceled: row(499, "unknown", false),
  loop_detected: row(508, "no", false),
  not_hosted: row(503, "no", true),
  unknown_method: row(404, "no", false),
  actor_failed: row(500, "no", false),
  handler_error: row(500, "unknown", false),
  actor_moved: row(410, "no", true),
  state_conflict: row(409, "unknown", true),
  state_invalid: row(500, "unknown", false),
  state_too_new: row(503, "no", true),
  idempotency_conflict: row(422, "no", false),
  store_unavailable: row(503, "no", true),
  store_missing: row(503, "no", false),
  store_mismatch: row(503, "no", false),
  store_damaged: row(500, "no", false),
  store_full: row(507, "no", false),
  store_sealed: row(503, "no", false),
  store_unsupported: row(500, "no", false),
  internal: row(500, "unknown", false),
} as const;

export type RequestErrorCode = keyof typeof REQUEST_ERRORS;

/** Errors of the command line, the configuration and the local API, with their exit codes. */
export const LOCAL_ERRORS = {
  usage: 2,
  config_invalid: 2,
  policy_invalid: 2,
  address_in_use: 1,
  socket_in_use: 1,
  data_dir_in_use: 1,
  data_dir_invalid: 1,
  storage_failed: 1,
  identity_missing: 1,
  identity_invalid: 1,
  certificate_rejected: 1,
  agent_unreachable: 1,
  not_found: 1,
  conflict: 1,
  invalid_argument: 1,
  forbidden: 1,
  too_large: 1,
  join_failed: 1,
  not_joined: 1,
  timeout: 1,
} as const;

export type LocalErrorCode = keyof typeof LOCAL_ERRORS;

export interface GrapevineErrorOptions {
  readonly cause?: unknown;
  readonly executed?: Executed;
  /** Default as `executed`. */
  readonly saved?: Saved;
  readonly retryable?: boolean;
}

export class GrapevineError extends Error {
  /** The short code, as used on the wire. */
  readonly short: RequestErrorCode | LocalErrorCode;
  readonly executed: Executed;
  readonly saved: Saved;
  readonly retryable: boolean;
  readonly overloaded: boolean;
  /** HTTP status for request errors, 0 for local ones. */
  readonly status: number;

  constructor(
    short: RequestErrorCode | LocalErrorCode,
    message: string,
    options: GrapevineErrorOptions = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.name = "GrapevineError";
    this.short = short;
    const known: CatalogueRow | undefined = isRequestErrorCode(short)
      ? REQUEST_ERRORS[short]
      : undefined;
    this.executed = options.executed ?? known?.executed ?? "no";
    this.saved = options.saved ?? this.executed;
    this.retryable = options.retryable ?? known?.retryable ?? false;
    this.overloaded = known?.overloaded ?? false;
    this.status = known?.status ?? 0;
  }

  /** ERR_GRAPEVINE_…, stable across versions. */
  get code(): string {
    return `ERR_GRAPEVINE_${this.short.toUpperCase()}`;
  }
}

export function isRequestErrorCode(code: string): code is RequestErrorCode {
  return Object.hasOwn(REQUEST_ERRORS, code);
}

export function isLocalErrorCode(code: string): code is LocalErrorCode {
  return Object.hasOwn(LOCAL_ERRORS, code);
}

/** The error of a request whose response has not begun in time; it names the setting that lifts the limit. */
export function idleTimeout(what: string): GrapevineError {
  return new GrapevineError("idle_timeout", `${what}; ${IDLE_TIMEOUT_REMEDY}`);
}

export const IDLE_TIMEOUT_REMEDY =
  "if it may take longer, set timeouts.request in an HTTPRoute of the service";

/** The error of a command whose --output names a file that must be kept. */
export function wouldOverwrite(path: string): GrapevineError {
  const remedy = "move it or choose another --output";
  return new GrapevineError(
    "conflict",
    `${path} already exists and would be overwritten; ${remedy}`,
  );
}

export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/** The result of `read`, or undefined if it throws: for callers to whom the reason is of no use. */
export function orUndefined<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
