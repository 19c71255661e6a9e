/** The form of a mesh file. Each part both checks a value and describes itself for editors. */
import { LABEL } from "../../core/names.ts";
import { isRecord } from "../../core/trust/fields.ts";
import * as schema from "../../policies/documents/schema.ts";
import * as amounts from "./amounts.ts";

export const MESH_FORMAT = 1;
export const HOSTS_MAX = 1_000;
const SERVICES_MAX = 1_000;
const HOUR_MS = 3_600_000;

/** A number, or text such as "250ms" or "2 or unlimited?". */
export type Amount = string | number | boolean;

export interface RequestSpec {
  readonly to?: string;
  readonly writes?: Amount;
  readonly timeout?: Amount;
  readonly method?: string;
  readonly path?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface CallSpec extends RequestSpec {
  readonly to: string;
  readonly times?: Amount;
  readonly optional?: Amount;
}

export interface ParallelSpec {
  readonly parallel: readonly (string | CallSpec)[];
  readonly sequential?: Amount;
}

export interface ClientSpec extends RequestSpec {
  readonly name?: string;
  readonly gateway?: string;
  readonly host?: string;
  readonly workload?: string;
  readonly rate: Amount;
  readonly via?: readonly string[];
}

export interface ServiceSpec {
  readonly hosts: readonly string[];
  readonly time?: Amount | Readonly<Record<string, Amount>>;
  readonly errors?: Amount;
  readonly workers?: Amount;
  readonly protocol?: "http" | "grpc";
  readonly port?: number;
  readonly traceparent?: Amount;
  readonly actor?: { readonly keys: Amount; readonly hottest?: Amount };
  readonly calls?: readonly (string | CallSpec | ParallelSpec)[];
}

export interface MeshSpec {
  readonly version?: number;
  readonly namespace?: string;
  readonly pseudonyms?: string;
  readonly zones: Readonly<Record<string, readonly string[]>>;
  readonly network?: { readonly sameZone?: Amount; readonly otherZone?: Amount };
  readonly clients: readonly ClientSpec[];
  readonly services: Readonly<Record<string, ServiceSpec>>;
}

type Json = Readonly<Record<string, unknown>>;
interface Part {
  readonly check: schema.Schema;
  readonly json: Json;
}

const about = (description: string, { check, json }: Part): Part => ({
  check,
  json: { description, ...json },
});

function text(what: string, form: RegExp): Part {
  return { check: schema.text(what, form, 1_024), json: { type: "string", pattern: form.source } };
}

/** `what` completes "must be ...". Both halves of a guess are checked. */
function amount(what: string, read: amounts.ReadAmount, min: number, max: number): Part {
  const check: schema.Schema = (value, path, problems) => {
    for (const each of amounts.readGuess(value) ?? [value]) {
      const number = typeof each === "object" ? undefined : read(each);
      const isEndless = typeof each === "string" && number === Number.POSITIVE_INFINITY;
      if (number !== undefined && (isEndless || (number >= min && number <= max))) continue;
      const hint = / or /.test(String(each)) ? '; a guess ends in "?"' : "";
      problems.push({ path, message: `must be ${what}, not ${JSON.stringify(each)}${hint}` });
    }
  };
  return { check, json: { type: ["string", "number", "boolean"] } };
}

function list(item: Part, min: number, max: number): Part {
  const json = { type: "array", items: item.json, minItems: min, maxItems: max };
  return { check: schema.list(item.check, { min, max }), json };
}

function object(fields: Readonly<Record<string, Part>>, ...required: string[]): Part {
  const mapped = <Key extends keyof Part>(key: Key) =>
    Object.fromEntries(Object.entries(fields).map(([name, part]) => [name, part[key]]));
  return {
    check: schema.object(mapped("check"), required),
    json: { type: "object", properties: mapped("json"), required, additionalProperties: false },
  };
}

/** An object whose keys are chosen by its author. */
function map(key: Part, item: Part, min: number, max: number): Part {
  const check: schema.Schema = (value, path, problems) => {
    const entries = isRecord(value) ? Object.entries(value) : undefined;
    if (entries === undefined || entries.length < min || entries.length > max) {
      problems.push({ path, message: `must be an object with ${min} to ${max} entries` });
      return;
    }
    for (const [name, entry] of entries) {
      const wrong = schema.problemsIn(key.check, name, [...path, name]);
      problems.push(...wrong.map((problem) => ({ ...problem, isName: true })));
      item.check(entry, [...path, name], problems);
    }
  };
  const json = { type: "object", propertyNames: key.json, additionalProperties: item.json };
  return { check, json };
}

function either(isFirst: (value: unknown) => boolean, first: Part, second: Part): Part {
  return {
    check: (value, ...rest) => (isFirst(value) ? first : second).check(value, ...rest),
    json: { anyOf: [first.json, second.json] },
  };
}

const label = LABEL.source.slice(1, -1);
const NAME = text("a name of lower-case letters, digits and hyphens", LABEL);
const PLACE = text("the name of a host or zone", /^[A-Za-z0-9][\w.-]{0,252}$/);
const SERVICE = text(
  "NAME or NAMESPACE/NAME in lower case",
  new RegExp(`^(?:${label}/)?${label}$`),
);
const TIME = amount("a duration of up to 1h, such as 25ms", amounts.durationMs, 0, HOUR_MS);
const SHARE = amount("a share from 0% to 100%", amounts.share, 0, 1);
const FLAG = amount("true or false", amounts.flag, 0, 1);
const DELAY = amount("a duration of up to 1s, such as 0.5ms", amounts.durationMs, 0, 1_000);
export const readTimeout = amounts.orEndless("none", amounts.durationMs);
export const readWorkers = amounts.orEndless("unlimited", amounts.count);

const REQUEST = {
  to: about("The service that is called.", SERVICE),
  writes: about("The share of POST requests, which are not safe to repeat. Default 0%.", SHARE),
  timeout: about(
    "When the caller gives up. Default none.",
    amount("a duration such as 2s, or none", readTimeout, 1, HOUR_MS),
  ),
  method: about("Instead of `writes`.", text("a method such as PUT", /^(?!CONNECT$)[A-Z]{1,20}$/)),
  path: about("For routes that match it. Default /.", text("a path", /^\/[!-~]*$/)),
  headers: about(
    "For routes that match them.",
    map(text("the name of a header", /^[\w-]+$/), text("printable ASCII", /^[ -~]*$/), 0, 32),
  ),
};

const CALL = either(
  (value) => !isRecord(value),
  SERVICE,
  object(
    {
      ...REQUEST,
      times: about(
        "Calls for each request, all at once; 0.3 is one in 30% of them. Default 1.",
        amount("a number from 0 to 1000", amounts.factor, 0, 1_000),
      ),
      optional: about("The request succeeds even if this call fails. Default false.", FLAG),
    },
    "to",
  ),
);

const STEP = either(
  (value) => isRecord(value) && "parallel" in value,
  object(
    {
      parallel: about("Calls that run at the same time.", list(CALL, 1, 64)),
      sequential: about("They run one after another after all; for a guess.", FLAG),
    },
    "parallel",
  ),
  CALL,
);

const QUANTILES = map(text("a percentile such as p50", /^p(?!0+$)\d{1,2}(?:\.\d+)?$/), TIME, 1, 16);
const KEYS = amount("a whole number from 1 to 10000000", amounts.count, 1, 10_000_000);

const SERVICE_FIELDS = {
  hosts: about(
    "Hosts, or whole zones, with one instance each; name one twice for two.",
    list(PLACE, 0, HOSTS_MAX),
  ),
  time: about("Its own time, without calls and queue.", either(isRecord, QUANTILES, TIME)),
  errors: about("The share of requests that fail by themselves. Default 0%.", SHARE),
  workers: about(
    "Requests that an instance works on at a time; others wait. Default unlimited.",
    amount("a whole number from 1, or unlimited", readWorkers, 1, 1_000_000),
  ),
  protocol: { check: schema.choice("http", "grpc"), json: { enum: ["http", "grpc"] } },
  port: about("The port that callers and routes name. Default 80.", {
    check: schema.integer(1, 65_535),
    json: { type: "integer" },
  }),
  traceparent: about("It passes this header on to its calls. Default false.", FLAG),
  actor: about(
    "Makes it an actor type: the number of keys, and the share of calls for the hottest.",
    object({ keys: KEYS, hottest: SHARE }, "keys"),
  ),
  calls: about("What it calls for each request, one after another.", list(STEP, 0, 64)),
};

const CLIENT_FIELDS = {
  ...REQUEST,
  name: about("Its name in reports and expectations. Default: what it calls.", SERVICE),
  gateway: about("Instead of `to`: the Gateway through which it enters.", SERVICE),
  host: about("The host that it asks a Gateway for.", text("a host name", /^[\w.-]+(?::\d+)?$/)),
  workload: about("Its identity, for access policies. Default: that of its host.", SERVICE),
  rate: about(
    "Requests per second.",
    amount("a rate of up to 1000000, such as 8 or 30/min", amounts.perSecond, 0, 1_000_000),
  ),
  via: about("The hosts or zones where it enters. Default all.", list(PLACE, 1, HOSTS_MAX)),
};

const MESH = object(
  {
    version: { check: schema.anything, json: { const: MESH_FORMAT } },
    namespace: about("Of services and policies that name none.", NAME),
    pseudonyms: about("The key of the pseudonyms in its policies.", text("a word", /^\w+$/)),
    zones: about("The hosts of each zone.", map(PLACE, list(PLACE, 1, HOSTS_MAX), 1, 250)),
    network: about("One-way delays.", object({ sameZone: DELAY, otherZone: DELAY })),
    clients: about("Traffic from outside.", list(object(CLIENT_FIELDS, "rate"), 1, SERVICES_MAX)),
    services: map(SERVICE, object(SERVICE_FIELDS, "hosts"), 1, SERVICES_MAX),
  },
  ...["zones", "clients", "services"],
);

/** Nothing else is said about a file of a later format. */
export function problemOfVersion(value: unknown): schema.Problem | undefined {
  const { version = MESH_FORMAT } = isRecord(value) ? value : {};
  if (version === MESH_FORMAT || version === `${MESH_FORMAT}`) return undefined;
  const remedy = typeof version === "number" && version > MESH_FORMAT ? "; upgrade Grapevine" : "";
  return { path: ["version"], message: `must be ${MESH_FORMAT}${remedy}` };
}

export function problemsOfForm(value: unknown): readonly schema.Problem[] {
  const problem = problemOfVersion(value);
  return problem === undefined ? schema.problemsIn(MESH.check, value) : [problem];
}

/** The policies that follow the mesh in its file are left to their own schemas. */
export const MESH_JSON_SCHEMA: Json = {
  $schema: "http://json-schema.org/draft-07/schema#",
  title: "A mesh for Grapevine to simulate",
  if: { required: ["kind"] },
  else: MESH.json,
};
