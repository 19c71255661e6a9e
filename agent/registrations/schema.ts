/**
 * Parses registrations strictly: the body of a PUT, an entry under `services:` in the
 * configuration, or a row on disk. The result is a Registration or the complete list of problems.
 */

import { isActorService } from "../../core/actors/definition.ts";
import { DEFAULT_NAMESPACE, LABEL, parseServiceName } from "../../core/names.ts";
import {
  about,
  choice,
  conforms,
  type Infer,
  integer,
  isAbsent,
  list,
  object,
  type Rule,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { SERVICE_PROTOCOLS } from "../../core/types.ts";
import { parseHostPort } from "../../transport/addresses.ts";
import { CHECK, checkOf } from "./check-schema.ts";
import {
  checked,
  crossChecked,
  DNS_LABEL,
  fieldProblems,
  hostPort,
  type Problem,
  pairs,
  plainText,
  SERVICE_NAME,
} from "./field-schemas.ts";
import { describeTarget, type RegisteredPort, type Registration } from "./registration.ts";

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

const PORT = integer(1, PORT_MAX);
const SERVICE_PORT = about(
  "Port that callers dial. Defaults to 80, and for `tcp` services to the port of the instance.",
  PORT,
  { examples: [80] },
);
const PORT_ENTRY = object(
  { port: about("Port on 127.0.0.1 where the instance listens.", PORT), servicePort: SERVICE_PORT },
  ["port"],
);
const PLACES = ["ports", "address", "unix"] as const;

const NAME = checked(SERVICE_NAME, (text) => {
  const name = text.slice(text.indexOf("/") + 1);
  return isActorService(name)
    ? `"${name}" is reserved for actor types, which cannot be registered`
    : undefined;
});

const UNIX_PATH = checked(plainText(4_096), (path) => {
  if (!path.startsWith("/")) return `"${path}" is not an absolute path`;
  const bytes = Buffer.byteLength(path);
  if (bytes <= UNIX_PATH_BYTES_MAX) return undefined;
  return `is ${bytes} bytes long; the system's limit for Unix sockets is ${UNIX_PATH_BYTES_MAX}`;
});

const TAG_VALUE = plainText(TAG_VALUE_LENGTH_MAX, { mayBeEmpty: true });
const TAGS = pairs(TAGS_MAX, TAG_VALUE_LENGTH_MAX, (name, value) => {
  if (!TAG_KEY.test(name)) {
    return "a tag name must be a letter followed by up to 62 letters, digits, _ . / or -";
  }
  if (conforms(TAG_VALUE, value)) return undefined;
  return `must be a string of at most ${TAG_VALUE_LENGTH_MAX} characters`;
});

export const REGISTRATION_FIELDS = {
  name: about("Name of the service: a DNS label, optionally after its namespace.", NAME, {
    examples: ["shop/web"],
  }),
  namespace: about("Namespace of the service, if `name` does not contain it.", DNS_LABEL, {
    default: DEFAULT_NAMESPACE,
    examples: ["shop"],
  }),
  id: about(
    "Name of the instance, unique in the service. Defaults to the agent's name and port.",
    DNS_LABEL,
    { pattern: LABEL.source, examples: ["web-1"] },
  ),
  protocol: about("Protocol of the instance. It is never guessed.", choice(...SERVICE_PROTOCOLS), {
    default: "http",
    examples: ["tcp"],
  }),
  ports: about(
    "Ports on 127.0.0.1 where the instance listens, each with the `servicePort` that callers dial.",
    list(PORT_ENTRY, { min: 1, max: PORTS_PER_INSTANCE_MAX }),
    { examples: [[{ port: 8080 }]] },
  ),
  address: about(
    "Instead of `ports`: the address where the instance listens.",
    hostPort(ADDRESS_LENGTH_MAX, 1),
    { examples: ["127.0.0.2:8080"] },
  ),
  unix: about(
    "Instead of `ports`: absolute path of the Unix socket where the instance listens.",
    UNIX_PATH,
    { pattern: "^/", examples: ["/run/web.sock"] },
  ),
  servicePort: SERVICE_PORT,
  version: about("Version of the program.", plainText(VERSION_LENGTH_MAX, { mayBeEmpty: true }), {
    default: "",
    examples: ["2.4.1"],
  }),
  weight: about(
    "Share of the traffic compared with other instances; 0 receives no new requests. For requests " +
      "with a key it counts as at most four times the service's median.",
    integer(0, WEIGHT_MAX),
    { default: 1, examples: [5] },
  ),
  tags: about("Labels of the instance.", TAGS, {
    default: {},
    examples: [{ tier: "gold" }],
  }),
  check: about("Health check. An instance without one counts as healthy.", CHECK, {
    examples: [{ type: "http", path: "/healthz" }],
  }),
  leaseMs: about(
    "Time in milliseconds after which the registration ends unless it is renewed. Only over the " +
      "local API: an instance that the file declares has no lease.",
    integer(LEASE_MS_MIN, LEASE_MS_MAX),
    { examples: [30_000] },
  ),
};

const REGISTRATION = crossChecked(object(REGISTRATION_FIELDS, ["name"]), (given, blame) => {
  checkNamespace(given, blame);
  const places = PLACES.filter((place) => !isAbsent(given[place]));
  if (places.length === 0) {
    blame('the address of the instance is missing: set "ports", "address" or "unix"');
  } else if (places.length > 1) {
    blame(`set only one of ${places.join(" and ")}: an instance has one address`);
  } else if (places[0] === "ports") {
    checkServicePorts(given, blame);
  }
});

const checkNamespace: Rule = ({ name, namespace }, blame) => {
  if (!conforms(NAME, name) || !conforms(DNS_LABEL, namespace)) return;
  if (!name.includes("/") || name.startsWith(`${namespace}/`)) return;
  blame(`"${namespace}" differs from the namespace in the name "${name}"`, "namespace");
};

const checkServicePorts: Rule = ({ ports, servicePort, protocol }, blame) => {
  if (!isAbsent(servicePort)) blame("belongs in the entries of ports", "servicePort");
  if (!Array.isArray(ports) || ports.length > PORTS_PER_INSTANCE_MAX) return;
  const taken = new Set<number>();
  for (const [at, entry] of ports.entries()) {
    const { port: own, servicePort: asked } = isRecord(entry) ? entry : {};
    if (!conforms(PORT, own)) continue;
    const port = conforms(PORT, asked) ? asked : defaultServicePort(protocol, own);
    if (taken.has(port)) {
      const advice = 'give each port its own "servicePort"';
      blame(`two ports have the service port ${port}; ${advice}`, "ports", at, "servicePort");
    }
    taken.add(port);
  }
};

export type ReadRegistration =
  | { readonly ok: true; readonly registration: Registration }
  | { readonly ok: false; readonly problems: readonly Problem[] };

/**
 * Parses a registration. `name` is "web" or "shop/web". The default namespace is "default"; without
 * `id`, the agent chooses one. Exactly one of `ports`, `address` and `unix` must be present.
 */
export function readRegistration(input: unknown): ReadRegistration {
  if (!conforms(REGISTRATION, input)) {
    const problems = fieldProblems(REGISTRATION, input);
    return { ok: false, problems: problems.sort((left, right) => rankOf(left) - rankOf(right)) };
  }
  const names = parseServiceName(input.name) as NonNullable<ReturnType<typeof parseServiceName>>;
  const tags = Object.entries(input.tags ?? {}).sort(([left], [right]) => (left < right ? -1 : 1));
  const registration = {
    namespace: input.namespace ?? names.namespace,
    name: names.name,
    id: input.id ?? undefined,
    protocol: input.protocol ?? "http",
    ports: portsOf(input),
    version: input.version ?? "",
    weight: input.weight ?? 1,
    tags: Object.fromEntries(tags),
    check: isAbsent(input.check) ? undefined : checkOf(input.check),
    leaseMs: input.leaseMs ?? undefined,
  };
  return { ok: true, registration };
}

/** Unknown fields come first, since a misspelling often explains the other problems. */
function rankOf({ path }: Problem): number {
  const [field] = path.split(/[.[]/);
  // The only problems of a registration as a whole concern its address.
  return Object.keys(REGISTRATION_FIELDS).indexOf(field || "ports");
}

function portsOf(given: Infer<typeof REGISTRATION>): readonly RegisteredPort[] {
  const { ports, address, unix, servicePort, protocol } = given;
  if (unix) return [{ servicePort: servicePort ?? HTTP_SERVICE_PORT, target: { unix } }];
  const target = address ? parseHostPort(address) : undefined;
  if (target !== undefined) {
    return [{ servicePort: servicePort ?? defaultServicePort(protocol, target.port), target }];
  }
  return (ports ?? []).map(({ port, servicePort: asked }) => ({
    servicePort: asked ?? defaultServicePort(protocol, port),
    target: { host: "127.0.0.1", port },
  }));
}

function defaultServicePort(protocol: unknown, port: number): number {
  return protocol === "tcp" ? port : HTTP_SERVICE_PORT;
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
