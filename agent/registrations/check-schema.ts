/** Validates health checks, as part of a registration (schema.ts). */
import {
  about,
  anything,
  choice,
  conforms,
  type Infer,
  integer,
  isAbsent,
  object,
  shaped,
  string,
  typeName,
} from "../../core/schema/schema.ts";
import { CHECK_HEADERS, CHECK_HOST, checkRequestOf } from "./check-request.ts";
import { checked, crossChecked, hasControl, plainText } from "./field-schemas.ts";
import type { CheckSpec, CheckType } from "./registration.ts";

const INTERVAL_MS_DEFAULT = 5_000;
/** More frequent checks would put more load on the instance than its callers. */
const INTERVAL_MS_MIN = 100;
const INTERVAL_MS_MAX = 3_600_000;
const TIMEOUT_MS_DEFAULT = 2_000;
const TIMEOUT_MS_MIN = 10;
const TIMEOUT_MS_MAX = 300_000;
const TTL_MS_DEFAULT = 30_000;
const TTL_MS_MIN = 100;
const TTL_MS_MAX = 24 * 3_600_000;
/** A single failure may be a network glitch. */
const UNHEALTHY_AFTER_DEFAULT = 2;
const HEALTHY_AFTER_DEFAULT = 1;
const THRESHOLD_MAX = 100;
const SERVICE_LENGTH_MAX = 256;
const SERVER_NAME_LENGTH_MAX = 253;
const COMMAND_ARGUMENTS_MAX = 64;
const COMMAND_LENGTH_MAX = 4_096;
const COMMAND_FORM = "must be a shell command or a list of strings";

const THRESHOLD = integer(1, THRESHOLD_MAX);

/** Its form prevents header injection into the request of the check. */
const PATH = checked(plainText(2_048), (path) =>
  /^\/[\x21-\x7e]*$/.test(path)
    ? undefined
    : 'must start with "/" and contain only visible ASCII characters',
);

const SERVER_NAME = checked(plainText(SERVER_NAME_LENGTH_MAX, { mayBeEmpty: true }), (name) => {
  const isValid = /^[\w.-]*$/.test(name) && !/^[\d.]+$/.test(name);
  return isValid ? undefined : "must be a host name without a port, and not an address";
});

/** A string is run by the shell; a list is a program with its arguments. */
const COMMAND = checked(
  shaped<string | readonly string[]>(
    { json: { type: ["string", "array"], items: string.json } },
    anything,
  ),
  refusalOfCommand,
);

export const CHECK_FIELDS = {
  type: about(
    "`http`: a GET is answered with 2xx or 3xx (over HTTP/2 for `h2c` and `grpc` services). " +
      "`tcp`: a connection is accepted. `grpc`: `grpc.health.v1.Health/Check` answers SERVING. " +
      "`ttl`: the application reports over the local API. `exec`: a command exits with 0 and leaves " +
      "no children running. `https` and `grpcs`: `http` and `grpc` over TLS, with any certificate.",
    choice("http", "tcp", "grpc", "ttl", "exec", "https", "grpcs"),
    { examples: ["http"] },
  ),
  intervalMs: about(
    "Time between the starts of two runs, varied by a tenth.",
    integer(INTERVAL_MS_MIN, INTERVAL_MS_MAX),
    { default: INTERVAL_MS_DEFAULT, examples: [10_000] },
  ),
  timeoutMs: about(
    "Time after which a run fails. A command is killed together with its children.",
    integer(TIMEOUT_MS_MIN, TIMEOUT_MS_MAX),
    { default: TIMEOUT_MS_DEFAULT, examples: [500] },
  ),
  unhealthyAfter: about(
    "Consecutive failures that make the instance unhealthy. Always 1 for `ttl`.",
    THRESHOLD,
    { default: UNHEALTHY_AFTER_DEFAULT, examples: [3] },
  ),
  healthyAfter: about("Consecutive successes that make the instance healthy.", THRESHOLD, {
    default: HEALTHY_AFTER_DEFAULT,
    examples: [2],
  }),
  path: about("For `http` and `https`: path to request.", PATH, {
    pattern: "^/",
    default: "/",
    examples: ["/healthz"],
  }),
  service: about(
    "For `grpc` and `grpcs`: name of the service to ask about; empty for the server as a whole.",
    plainText(SERVICE_LENGTH_MAX, { mayBeEmpty: true }),
    { default: "", examples: ["shop.Orders"] },
  ),
  host: about(
    "For `http`, `https`, `grpc` and `grpcs`: `Host` or `:authority` of the request. By default " +
      "`serverName`, or else the instance's address.",
    CHECK_HOST,
    { examples: ["shop.example.org"] },
  ),
  headers: about(
    "For `http`, `https`, `grpc` and `grpcs`: further headers of the request.",
    CHECK_HEADERS,
    { examples: [{ "x-forwarded-proto": "https" }] },
  ),
  serverName: about(
    "For `https` and `grpcs`: host name to send in the handshake; by default that of `host`.",
    SERVER_NAME,
    { default: "", examples: ["orders.example.com"] },
  ),
  ttlMs: about(
    "For `ttl`: time without a report after which the instance is unhealthy.",
    integer(TTL_MS_MIN, TTL_MS_MAX),
    { default: TTL_MS_DEFAULT, examples: [60_000] },
  ),
  command: about("For `exec`: shell command, or a program and its arguments.", COMMAND, {
    examples: [["/usr/bin/pg_isready", "-q"]],
  }),
};

const COMMON = ["type", "intervalMs", "timeoutMs", "unhealthyAfter", "healthyAfter"];
const REQUEST = ["host", "headers"];
const EXTRA: Readonly<Record<CheckType, readonly string[]>> = {
  http: ["path", ...REQUEST],
  https: ["path", "serverName", ...REQUEST],
  grpcs: ["service", "serverName", ...REQUEST],
  tcp: [],
  grpc: ["service", ...REQUEST],
  ttl: ["ttlMs"],
  exec: ["command"],
};

export const CHECK = crossChecked(object(CHECK_FIELDS, ["type"]), (check, blame) => {
  const { type, command } = check;
  if (!conforms(CHECK_FIELDS.type, type)) return;
  for (const field of Object.keys(CHECK_FIELDS)) {
    if (isAbsent(check[field]) || COMMON.includes(field) || EXTRA[type].includes(field)) continue;
    blame(`is not a field of "${type}" checks`, field);
  }
  if (type === "exec" && isAbsent(command)) blame(`${COMMAND_FORM}; it is missing`, "command");
});

/** Fills in the defaults. */
export function checkOf(given: Infer<typeof CHECK>): CheckSpec {
  const { type } = given;
  const common = {
    intervalMs: given.intervalMs ?? INTERVAL_MS_DEFAULT,
    timeoutMs: given.timeoutMs ?? TIMEOUT_MS_DEFAULT,
    unhealthyAfter: given.unhealthyAfter ?? UNHEALTHY_AFTER_DEFAULT,
    healthyAfter: given.healthyAfter ?? HEALTHY_AFTER_DEFAULT,
    ...checkRequestOf(given.host ?? undefined, given.headers ?? {}),
  };
  const path = given.path ?? "/";
  const service = given.service ?? "";
  const serverName = given.serverName ?? "";
  const command = given.command ?? [];
  switch (type) {
    case "tcp":
      return { ...common, type };
    case "http":
      return { ...common, type, path };
    case "https":
      return { ...common, type, path, serverName };
    case "grpc":
      return { ...common, type, service };
    case "grpcs":
      return { ...common, type, service, serverName };
    case "ttl":
      return { ...common, type, ttlMs: given.ttlMs ?? TTL_MS_DEFAULT };
    case "exec":
      return {
        ...common,
        type,
        command: typeof command === "string" ? ["/bin/sh", "-c", command] : command,
      };
    default:
      return type satisfies never;
  }
}

function refusalOfCommand(value: unknown): string | undefined {
  if (typeof value === "string" && value !== "" && value.length <= COMMAND_LENGTH_MAX) {
    return value.includes("\0") ? "must not contain a zero byte" : undefined;
  }
  if (!Array.isArray(value)) return `${COMMAND_FORM}; this is ${typeName(value)}`;
  const areTexts = value.every((part) => typeof part === "string" && !part.includes("\0"));
  if (!areTexts || !value[0] || hasControl(value[0]))
    return "must be a program and its arguments, as a list of strings";
  const fits =
    value.length <= COMMAND_ARGUMENTS_MAX && value.join(" ").length <= COMMAND_LENGTH_MAX;
  return fits
    ? undefined
    : `is longer than ${COMMAND_ARGUMENTS_MAX} arguments and ${COMMAND_LENGTH_MAX} characters`;
}
