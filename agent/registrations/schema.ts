/**
 * Parses registrations strictly: the body of a PUT, an entry under `services:` in the
 * configuration, or a row on disk. The result is a Registration or the complete list of problems.
 */

import { isActorService } from "../../core/actors/definition.ts";
import { DEFAULT_NAMESPACE, isLabel, LABEL, parseServiceName } from "../../core/names.ts";
import type { ServiceProtocol } from "../../core/types.ts";
import { SERVICE_PROTOCOLS } from "../../core/types.ts";
import { parseHostPort } from "../../transport/addresses.ts";
import { CHECK_PROPERTIES, readCheck } from "./check-schema.ts";
import type { Problem } from "./fields.ts";
import { Fields, hasControl } from "./fields.ts";
import type { RegisteredPort, Registration } from "./registration.ts";
import { describeTarget } from "./registration.ts";

/** Ports per instance. */
export const PORTS_PER_INSTANCE_MAX = 16;
/** Tags per instance; they are sent to every agent. */
const TAGS_MAX = 32;
const TAG_KEY = /^[A-Za-z][A-Za-z0-9_./-]{0,62}$/;
const TAG_VALUE_LENGTH_MAX = 255;
const VERSION_LENGTH_MAX = 64;
/** The directory's limit. */
const WEIGHT_MAX = 1_000;
const ADDRESS_LENGTH_MAX = 255;
/** Shorter leases would expire between renewals on a busy host. */
const LEASE_MS_MIN = 1_000;
const LEASE_MS_MAX = 24 * 3_600_000;
/** Size of sockaddr_un.sun_path, without the terminating zero byte. */
const UNIX_PATH_BYTES_MAX = process.platform === "darwin" ? 103 : 107;
/** Used by callers that specify no port. */
const HTTP_SERVICE_PORT = 80;
const PORT_MAX = 65_535;

const NAMESPACE_LENGTH_MAX = 63;
const SERVICE_PORT = {
  type: "integer",
  minimum: 1,
  maximum: PORT_MAX,
  description:
    "Port that callers dial. Defaults to 80, and for `tcp` services to the port of the instance.",
  examples: [80],
} as const;

/** Every field of a registration, as JSON Schema: for the reader below, the reference and editors. */
export const REGISTRATION_PROPERTIES = {
  name: {
    type: "string",
    maxLength: 127,
    description: "Name of the service: a DNS label, optionally after its namespace.",
    examples: ["shop/web"],
  },
  namespace: {
    type: "string",
    maxLength: NAMESPACE_LENGTH_MAX,
    default: DEFAULT_NAMESPACE,
    description: "Namespace of the service, if `name` does not contain it.",
    examples: ["shop"],
  },
  id: {
    type: "string",
    pattern: LABEL.source,
    description:
      "Name of the instance, unique in the service. Defaults to the agent's name and port.",
    examples: ["web-1"],
  },
  ports: {
    type: "array",
    minItems: 1,
    maxItems: PORTS_PER_INSTANCE_MAX,
    items: {
      type: "object",
      properties: {
        port: {
          type: "integer",
          minimum: 1,
          maximum: PORT_MAX,
          description: "Port on 127.0.0.1 where the instance listens.",
        },
        servicePort: SERVICE_PORT,
      },
      required: ["port"],
      additionalProperties: false,
    },
    description:
      "Ports on 127.0.0.1 where the instance listens, each with the `servicePort` that callers dial.",
    examples: [[{ port: 8080 }]],
  },
  address: {
    type: "string",
    maxLength: ADDRESS_LENGTH_MAX,
    description: "Instead of `ports`: the address where the instance listens.",
    examples: ["127.0.0.2:8080"],
  },
  unix: {
    type: "string",
    pattern: "^/",
    description: "Instead of `ports`: absolute path of the Unix socket where the instance listens.",
    examples: ["/run/web.sock"],
  },
  servicePort: SERVICE_PORT,
  protocol: {
    type: "string",
    enum: SERVICE_PROTOCOLS,
    default: "http",
    description: "Protocol of the instance. It is never guessed.",
    examples: ["tcp"],
  },
  version: {
    type: "string",
    maxLength: VERSION_LENGTH_MAX,
    default: "",
    description: "Version of the program.",
    examples: ["2.4.1"],
  },
  weight: {
    type: "integer",
    minimum: 0,
    maximum: WEIGHT_MAX,
    default: 1,
    description:
      "Share of the traffic compared with other instances; 0 receives no new requests. For requests " +
      "with a key it counts as at most four times the service's median.",
    examples: [5],
  },
  tags: {
    type: "object",
    maxProperties: TAGS_MAX,
    additionalProperties: { type: "string", maxLength: TAG_VALUE_LENGTH_MAX },
    default: {},
    description: "Labels of the instance.",
    examples: [{ tier: "gold" }],
  },
  check: {
    type: "object",
    properties: CHECK_PROPERTIES,
    required: ["type"],
    additionalProperties: false,
    description: "Health check. An instance without one counts as healthy.",
    examples: [{ type: "http", path: "/healthz" }],
  },
  leaseMs: {
    type: "integer",
    minimum: LEASE_MS_MIN,
    maximum: LEASE_MS_MAX,
    description:
      "Time in milliseconds after which the registration ends unless it is renewed. Only over the " +
      "local API: an instance that the file declares has no lease.",
    examples: [30_000],
  },
} as const;
const KNOWN = Object.keys(REGISTRATION_PROPERTIES);

export type ReadRegistration =
  | { readonly ok: true; readonly registration: Registration }
  | { readonly ok: false; readonly problems: readonly Problem[] };

/**
 * Parses a registration. `name` is "web" or "shop/web". The default namespace is "default"; without
 * `id`, the agent chooses one. Exactly one of `ports`, `address` and `unix` must be present.
 */
export function readRegistration(input: unknown): ReadRegistration {
  const problems: Problem[] = [];
  const fields = Fields.of(input, KNOWN, "", problems);
  if (fields === undefined) return { ok: false, problems };
  const names = readNames(fields);
  const id = readId(fields);
  const protocol =
    fields.oneOf("protocol", SERVICE_PROTOCOLS) ?? REGISTRATION_PROPERTIES.protocol.default;
  const ports = readPorts(fields, protocol);
  const version =
    fields.text("version", VERSION_LENGTH_MAX, true) ?? REGISTRATION_PROPERTIES.version.default;
  const weight = fields.integer("weight", 0, WEIGHT_MAX) ?? REGISTRATION_PROPERTIES.weight.default;
  const tags = readTags(fields);
  const check = readCheck(fields);
  const leaseMs = fields.integer("leaseMs", LEASE_MS_MIN, LEASE_MS_MAX);
  if (problems.length > 0 || names === undefined || ports === undefined) {
    return { ok: false, problems };
  }
  return {
    ok: true,
    registration: { ...names, id, protocol, ports, version, weight, tags, check, leaseMs },
  };
}

function readNames(fields: Fields): { namespace: string; name: string } | undefined {
  if (!fields.has("name")) return fields.problem("name", "is missing");
  const text = fields.text("name", REGISTRATION_PROPERTIES.name.maxLength);
  const namespace = fields.text("namespace", NAMESPACE_LENGTH_MAX);
  if (text === undefined) return undefined;
  const parsed = parseServiceName(text);
  if (parsed === undefined) return fields.problem("name", notALabel(text));
  if (isActorService(parsed.name)) {
    return fields.problem(
      "name",
      `"${parsed.name}" is reserved for actor types, which cannot be registered`,
    );
  }
  if (namespace === undefined) return parsed;
  if (!isLabel(namespace)) return fields.problem("namespace", notALabel(namespace));
  if (text.includes("/") && namespace !== parsed.namespace) {
    return fields.problem(
      "namespace",
      `"${namespace}" differs from the namespace in the name "${text}"`,
    );
  }
  return { namespace, name: parsed.name };
}

/** Explains that a string is not a DNS label. */
export function notALabel(text: string): string {
  const shown = JSON.stringify(text.slice(0, 64));
  return `${shown} is not a DNS label: 1 to 63 of a-z, 0-9 and "-", with no "-" at either end`;
}

function readId(fields: Fields): string | undefined {
  const id = fields.text("id", 63);
  if (id === undefined || isLabel(id)) return id;
  return fields.problem("id", notALabel(id));
}

function readPorts(
  fields: Fields,
  protocol: ServiceProtocol,
): readonly RegisteredPort[] | undefined {
  const given = ["ports", "address", "unix"].filter((key) => fields.has(key));
  const only = given[0];
  if (only === undefined) {
    return fields.problem(
      "",
      'the address of the instance is missing: set "ports", "address" or "unix"',
    );
  }
  if (given.length > 1) {
    return fields.problem(
      "",
      `set only one of ${given.join(" and ")}: an instance has one address`,
    );
  }
  if (only === "ports") return readPortList(fields, protocol);
  const servicePort = fields.integer("servicePort", 1, PORT_MAX);
  if (only === "unix") {
    const unix = readUnixPath(fields);
    if (unix === undefined) return undefined;
    return [{ servicePort: servicePort ?? HTTP_SERVICE_PORT, target: { unix } }];
  }
  const text = fields.text("address", ADDRESS_LENGTH_MAX);
  if (text === undefined) return undefined;
  const target = parseHostPort(text);
  if (target === undefined || target.port === 0) {
    return fields.problem("address", `"${text}" is not HOST:PORT or [IPV6]:PORT`);
  }
  return [{ servicePort: servicePort ?? defaultServicePort(protocol, target.port), target }];
}

function defaultServicePort(protocol: ServiceProtocol, port: number): number {
  return protocol === "tcp" ? port : HTTP_SERVICE_PORT;
}

function readPortList(fields: Fields, protocol: ServiceProtocol): RegisteredPort[] | undefined {
  if (fields.has("servicePort")) {
    fields.problem("servicePort", "belongs in the entries of ports");
  }
  const list = fields.list("ports", 1, PORTS_PER_INSTANCE_MAX);
  if (list === undefined) return undefined;
  const ports: RegisteredPort[] = [];
  for (const [at, item] of list.entries()) {
    const entry = Fields.of(item, ["port", "servicePort"], `ports[${at}]`, fields.problems);
    if (entry === undefined) continue;
    if (!entry.has("port")) entry.problem("port", "is missing");
    const port = entry.integer("port", 1, PORT_MAX);
    const asked = entry.integer("servicePort", 1, PORT_MAX);
    if (port === undefined) continue;
    const servicePort = asked ?? defaultServicePort(protocol, port);
    if (ports.some((other) => other.servicePort === servicePort)) {
      const advice = 'give each port its own "servicePort"';
      entry.problem("servicePort", `two ports have the service port ${servicePort}; ${advice}`);
      continue;
    }
    ports.push({ servicePort, target: { host: "127.0.0.1", port } });
  }
  return ports.length === list.length ? ports : undefined;
}

function readUnixPath(fields: Fields): string | undefined {
  const path = fields.text("unix", 4096);
  if (path === undefined) return undefined;
  if (!path.startsWith("/")) return fields.problem("unix", `"${path}" is not an absolute path`);
  const bytes = Buffer.byteLength(path);
  if (bytes > UNIX_PATH_BYTES_MAX) {
    const limit = `the system's limit for Unix sockets is ${UNIX_PATH_BYTES_MAX}`;
    return fields.problem("unix", `is ${bytes} bytes long; ${limit}`);
  }
  return path;
}

function readTags(fields: Fields): Readonly<Record<string, string>> {
  const value = fields.raw("tags");
  if (value === undefined) return {};
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    fields.problem("tags", "must be an object with string values");
    return {};
  }
  const entries = Object.entries(value);
  if (entries.length > TAGS_MAX) {
    fields.problem("tags", `has ${entries.length} entries; the limit is ${TAGS_MAX}`);
    return {};
  }
  const tags: [string, string][] = [];
  for (const [key, tag] of entries) {
    const at = `tags.${key.slice(0, 64)}`;
    if (!TAG_KEY.test(key)) {
      fields.problem(
        at,
        "a tag name must be a letter followed by up to 62 letters, digits, _ . / or -",
      );
    } else if (
      typeof tag !== "string" ||
      tag.length > TAG_VALUE_LENGTH_MAX ||
      hasControl(tag) ||
      !tag.isWellFormed()
    ) {
      fields.problem(at, `must be a string of at most ${TAG_VALUE_LENGTH_MAX} characters`);
    } else {
      tags.push([key, tag]);
    }
  }
  tags.sort(([left], [right]) => (left < right ? -1 : 1));
  return Object.fromEntries(tags);
}

/** The inverse of readRegistration, for storage. */
export function writeRegistration(registration: Registration): Record<string, unknown> {
  const { ports, ...rest } = registration;
  const [first] = ports;
  const loopback = ports.every(({ target }) => "host" in target && target.host === "127.0.0.1");
  if (loopback || first === undefined) {
    const list = ports.map(({ servicePort, target }) => ({
      port: "port" in target ? target.port : 0,
      servicePort,
    }));
    return { ...rest, ports: list };
  }
  const place =
    "unix" in first.target
      ? { unix: first.target.unix }
      : { address: describeTarget(first.target) };
  return { ...rest, ...place, servicePort: first.servicePort };
}
