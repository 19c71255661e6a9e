/** Validates health checks, as part of a registration (schema.ts). */
import { HOST_LENGTH_MAX, readCheckRequest } from "./check-request.ts";
import { type Fields, hasControl, kindOf } from "./fields.ts";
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

const THRESHOLD = { type: "integer", minimum: 1, maximum: THRESHOLD_MAX } as const;
/** Every field of a check, as JSON Schema: for the reader below, the reference and editors. */
export const CHECK_PROPERTIES = {
  type: {
    type: "string",
    enum: ["http", "tcp", "grpc", "ttl", "exec", "https", "grpcs"],
    description:
      "`http`: a GET is answered with 2xx or 3xx (over HTTP/2 for `h2c` and `grpc` services). " +
      "`tcp`: a connection is accepted. `grpc`: `grpc.health.v1.Health/Check` answers SERVING. " +
      "`ttl`: the application reports over the local API. `exec`: a command exits with 0 and leaves " +
      "no children running. `https` and `grpcs`: `http` and `grpc` over TLS, with any certificate.",
    examples: ["http"],
  },
  intervalMs: {
    type: "integer",
    minimum: INTERVAL_MS_MIN,
    maximum: INTERVAL_MS_MAX,
    default: INTERVAL_MS_DEFAULT,
    description: "Time between the starts of two runs, varied by a tenth.",
    examples: [10_000],
  },
  timeoutMs: {
    type: "integer",
    minimum: TIMEOUT_MS_MIN,
    maximum: TIMEOUT_MS_MAX,
    default: TIMEOUT_MS_DEFAULT,
    description: "Time after which a run fails. A command is killed together with its children.",
    examples: [500],
  },
  unhealthyAfter: {
    ...THRESHOLD,
    default: UNHEALTHY_AFTER_DEFAULT,
    description: "Consecutive failures that make the instance unhealthy. Always 1 for `ttl`.",
    examples: [3],
  },
  healthyAfter: {
    ...THRESHOLD,
    default: HEALTHY_AFTER_DEFAULT,
    description: "Consecutive successes that make the instance healthy.",
    examples: [2],
  },
  path: {
    type: "string",
    pattern: "^/",
    default: "/",
    description: "For `http` and `https`: path to request.",
    examples: ["/healthz"],
  },
  service: {
    type: "string",
    maxLength: SERVICE_LENGTH_MAX,
    default: "",
    description:
      "For `grpc` and `grpcs`: name of the service to ask about; empty for the server as a whole.",
    examples: ["shop.Orders"],
  },
  host: {
    type: "string",
    maxLength: HOST_LENGTH_MAX,
    description:
      "For `http`, `https`, `grpc` and `grpcs`: `Host` or `:authority` of the request. By default " +
      "`serverName`, or else the instance's address.",
    examples: ["shop.example.org"],
  },
  headers: {
    type: "object",
    additionalProperties: { type: "string" },
    description: "For `http`, `https`, `grpc` and `grpcs`: further headers of the request.",
    examples: [{ "x-forwarded-proto": "https" }],
  },
  serverName: {
    type: "string",
    maxLength: SERVER_NAME_LENGTH_MAX,
    default: "",
    description:
      "For `https` and `grpcs`: host name to send in the handshake; by default that of `host`.",
    examples: ["orders.example.com"],
  },
  ttlMs: {
    type: "integer",
    minimum: TTL_MS_MIN,
    maximum: TTL_MS_MAX,
    default: TTL_MS_DEFAULT,
    description: "For `ttl`: time without a report after which the instance is unhealthy.",
    examples: [60_000],
  },
  command: {
    type: ["string", "array"],
    items: { type: "string" },
    description: "For `exec`: shell command, or a program and its arguments.",
    examples: [["/usr/bin/pg_isready", "-q"]],
  },
} as const;

const TYPES: readonly CheckType[] = CHECK_PROPERTIES.type.enum;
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
const ALL = Object.keys(CHECK_PROPERTIES);

/** The check of a registration, with defaults; undefined if absent or invalid. */
export function readCheck(registration: Fields): CheckSpec | undefined {
  const fields = registration.object("check", ALL);
  if (fields === undefined) return undefined;
  if (!fields.has("type")) {
    return fields.problem("type", `is missing: one of ${TYPES.join(", ")}`);
  }
  const type = fields.oneOf("type", TYPES);
  if (type === undefined) return undefined;
  const allowed = new Set([...COMMON, ...EXTRA[type]]);
  for (const key of ALL) {
    if (fields.has(key) && !allowed.has(key)) {
      fields.problem(key, `is not a field of "${type}" checks`);
    }
  }
  const common = {
    intervalMs:
      fields.integer("intervalMs", INTERVAL_MS_MIN, INTERVAL_MS_MAX) ?? INTERVAL_MS_DEFAULT,
    timeoutMs: fields.integer("timeoutMs", TIMEOUT_MS_MIN, TIMEOUT_MS_MAX) ?? TIMEOUT_MS_DEFAULT,
    unhealthyAfter: fields.integer("unhealthyAfter", 1, THRESHOLD_MAX) ?? UNHEALTHY_AFTER_DEFAULT,
    healthyAfter: fields.integer("healthyAfter", 1, THRESHOLD_MAX) ?? HEALTHY_AFTER_DEFAULT,
    ...(allowed.has("host") ? readCheckRequest(fields) : {}),
  };
  switch (type) {
    case "tcp":
      return { ...common, type };
    case "http":
      return { ...common, type, path: readPath(fields) };
    case "https":
      return { ...common, type, path: readPath(fields), serverName: readServerName(fields) };
    case "grpc":
      return { ...common, type, service: readService(fields) };
    case "grpcs":
      return { ...common, type, service: readService(fields), serverName: readServerName(fields) };
    case "ttl":
      return {
        ...common,
        type,
        ttlMs: fields.integer("ttlMs", TTL_MS_MIN, TTL_MS_MAX) ?? TTL_MS_DEFAULT,
      };
    case "exec":
      return { ...common, type, command: readCommand(fields) };
    default:
      return type satisfies never;
  }
}

function readService(fields: Fields): string {
  return fields.text("service", SERVICE_LENGTH_MAX, true) ?? CHECK_PROPERTIES.service.default;
}

function readServerName(fields: Fields): string {
  const name = fields.text("serverName", SERVER_NAME_LENGTH_MAX, true) ?? "";
  if (!/^[\w.-]*$/.test(name) || /^[\d.]+$/.test(name)) {
    fields.problem("serverName", "must be a host name without a port, and not an address");
  }
  return name;
}

function readPath(fields: Fields): string {
  const path = fields.text("path", 2_048) ?? CHECK_PROPERTIES.path.default;
  // Prevents header injection into the request of the check.
  if (!/^\/[\x21-\x7e]*$/.test(path)) {
    fields.problem("path", 'must start with "/" and contain only visible ASCII characters');
  }
  return path;
}

/** A string is run by the shell; a list is a program with its arguments. */
function readCommand(fields: Fields): readonly string[] {
  const value = fields.raw("command");
  if (typeof value === "string" && value !== "" && value.length <= COMMAND_LENGTH_MAX) {
    if (!value.includes("\0")) return ["/bin/sh", "-c", value];
    fields.problem("command", "must not contain a zero byte");
    return [];
  }
  if (!Array.isArray(value)) {
    const found = value === undefined ? "it is missing" : `this is ${kindOf(value)}`;
    fields.problem("command", `must be a shell command or a list of strings; ${found}`);
    return [];
  }
  const texts = value.filter((part) => typeof part === "string" && !part.includes("\0"));
  const length = texts.join(" ").length;
  if (
    texts.length !== value.length ||
    texts.length === 0 ||
    texts[0] === "" ||
    hasControl(texts[0])
  ) {
    fields.problem("command", "must be a program and its arguments, as a list of strings");
  } else if (texts.length > COMMAND_ARGUMENTS_MAX || length > COMMAND_LENGTH_MAX) {
    const limits = `${COMMAND_ARGUMENTS_MAX} arguments and ${COMMAND_LENGTH_MAX} characters`;
    fields.problem("command", `is longer than ${limits}`);
  }
  return texts;
}
