/** The form of a mesh file. */
import { LABEL } from "../../core/names.ts";
import type { Problem } from "../../core/schema/problem.ts";
import {
  about,
  anything,
  choice,
  either,
  type Infer,
  integer,
  type JsonSchema,
  list,
  map,
  type ObjectOf,
  object,
  problemsIn,
  type Schema,
  shaped,
  text,
} from "../../core/schema/schema.ts";
import { isRecord } from "../../core/trust/fields.ts";
import * as amounts from "./amounts.ts";

export const MESH_FORMAT = 1;
export const HOSTS_MAX = 1_000;
const SERVICES_MAX = 1_000;
const HOUR_MS = 3_600_000;

/** A number, or text such as "250ms" or "2 or unlimited?". */
export type Amount = string | number | boolean;

export type RequestSpec = ObjectOf<typeof REQUEST>;
export type CallSpec = Exclude<Infer<typeof CALL>, string>;
export type ClientSpec = MeshSpec["clients"][number];
export type ServiceSpec = MeshSpec["services"][string];
export type MeshSpec = Infer<typeof MESH>;

const TEXT_LENGTH_MAX = 1_024;
const shortText = (what: string, form: RegExp) => text(what, form, TEXT_LENGTH_MAX);

/** `what` completes "must be ...". Both halves of a guess are checked. */
function amount(what: string, read: amounts.ReadAmount, min: number, max: number): Schema<Amount> {
  return shaped({ json: { type: ["string", "number", "boolean"] } }, (value, path, problems) => {
    for (const each of amounts.readGuess(value) ?? [value]) {
      const number = typeof each === "object" ? undefined : read(each);
      const isEndless = typeof each === "string" && number === Number.POSITIVE_INFINITY;
      if (number !== undefined && (isEndless || (number >= min && number <= max))) continue;
      const hint = / or /.test(String(each)) ? '; a guess ends in "?"' : "";
      problems.push({ path, message: `must be ${what}, not ${JSON.stringify(each)}${hint}` });
    }
  });
}

const label = LABEL.source.slice(1, -1);
const NAME = shortText("a name of lower-case letters, digits and hyphens", LABEL);
const PLACE = shortText("the name of a host or zone", /^[A-Za-z0-9][\w.-]{0,252}$/);
const SERVICE = shortText(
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
  method: about(
    "Instead of `writes`.",
    shortText("a method such as PUT", /^(?!CONNECT$)[A-Z]{1,20}$/),
  ),
  path: about("For routes that match it. Default /.", shortText("a path", /^\/[!-~]*$/)),
  headers: about(
    "For routes that match them.",
    map(shortText("the name of a header", /^[\w-]+$/), shortText("printable ASCII", /^[ -~]*$/), {
      max: 32,
    }),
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
    ["to"],
  ),
);

const PARALLEL = object(
  {
    parallel: about("Calls that run at the same time.", list(CALL, { min: 1, max: 64 })),
    sequential: about("They run one after another after all; for a guess.", FLAG),
  },
  ["parallel"],
);
const STEP = either((value) => isRecord(value) && "parallel" in value, PARALLEL, CALL);

const QUANTILES = map(shortText("a percentile such as p50", /^p(?!0+$)\d{1,2}(?:\.\d+)?$/), TIME, {
  min: 1,
  max: 16,
});
const KEYS = amount("a whole number from 1 to 10000000", amounts.count, 1, 10_000_000);

const SERVICE_FIELDS = {
  hosts: about(
    "Hosts, or whole zones, with one instance each; name one twice for two.",
    list(PLACE, { max: HOSTS_MAX }),
  ),
  time: about("Its own time, without calls and queue.", either(isRecord, QUANTILES, TIME)),
  errors: about("The share of requests that fail by themselves. Default 0%.", SHARE),
  workers: about(
    "Requests that an instance works on at a time; others wait. Default unlimited.",
    amount("a whole number from 1, or unlimited", readWorkers, 1, 1_000_000),
  ),
  protocol: choice("http", "grpc"),
  port: about("The port that callers and routes name. Default 80.", integer(1, 65_535)),
  traceparent: about("It passes this header on to its calls. Default false.", FLAG),
  actor: about(
    "Makes it an actor type: the number of keys, and the share of calls for the hottest.",
    object({ keys: KEYS, hottest: SHARE }, ["keys"]),
  ),
  calls: about("What it calls for each request, one after another.", list(STEP, { max: 64 })),
};

const CLIENT_FIELDS = {
  ...REQUEST,
  name: about("Its name in reports and expectations. Default: what it calls.", SERVICE),
  gateway: about("Instead of `to`: the Gateway through which it enters.", SERVICE),
  host: about(
    "The host that it asks a Gateway for.",
    shortText("a host name", /^[\w.-]+(?::\d+)?$/),
  ),
  workload: about("Its identity, for access policies. Default: that of its host.", SERVICE),
  rate: about(
    "Requests per second.",
    amount("a rate of up to 1000000, such as 8 or 30/min", amounts.perSecond, 0, 1_000_000),
  ),
  via: about(
    "The hosts or zones where it enters. Default all.",
    list(PLACE, { min: 1, max: HOSTS_MAX }),
  ),
};

const MESH = object(
  {
    version: shaped<number>({ json: { const: MESH_FORMAT } }, anything),
    namespace: about("Of services and policies that name none.", NAME),
    pseudonyms: about("The key of the pseudonyms in its policies.", shortText("a word", /^\w+$/)),
    zones: about(
      "The hosts of each zone.",
      map(PLACE, list(PLACE, { min: 1, max: HOSTS_MAX }), { min: 1, max: 250 }),
    ),
    network: about("One-way delays.", object({ sameZone: DELAY, otherZone: DELAY })),
    clients: about(
      "Traffic from outside.",
      list(object(CLIENT_FIELDS, ["rate"]), { min: 1, max: SERVICES_MAX }),
    ),
    services: map(SERVICE, object(SERVICE_FIELDS, ["hosts"]), { min: 1, max: SERVICES_MAX }),
  },
  ["zones", "clients", "services"],
);

/** Nothing else is said about a file of a later format. */
export function problemOfVersion(value: unknown): Problem | undefined {
  const { version = MESH_FORMAT } = isRecord(value) ? value : {};
  if (version === MESH_FORMAT || version === `${MESH_FORMAT}`) return undefined;
  const remedy = typeof version === "number" && version > MESH_FORMAT ? "; upgrade Grapevine" : "";
  return { path: ["version"], message: `must be ${MESH_FORMAT}${remedy}` };
}

export function problemsOfForm(value: unknown): readonly Problem[] {
  const problem = problemOfVersion(value);
  return problem === undefined ? problemsIn(MESH, value) : [problem];
}

/** The policies that follow the mesh in its file are left to their own schemas. */
export const MESH_JSON_SCHEMA: JsonSchema = {
  $schema: "http://json-schema.org/draft-07/schema#",
  title: "A mesh for Grapevine to simulate",
  if: { required: ["kind"] },
  else: MESH.json,
};
