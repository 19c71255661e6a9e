/** The filters of HTTPRoute and GRPCRoute. */
import {
  boolean,
  choice,
  type Infer,
  integer,
  list,
  type ObjectOf,
  object,
  type Rule,
  refine,
  type Schema,
  shaped,
  text,
} from "../../core/schema/schema.ts";
import {
  BACKEND,
  HEADER_NAME,
  headerValue,
  LOCAL_REF,
  PORT,
  PRECISE_HOSTNAME,
} from "./references.ts";

export const METHODS = [
  "GET",
  "HEAD",
  "POST",
  "PUT",
  "DELETE",
  "CONNECT",
  "OPTIONS",
  "TRACE",
  "PATCH",
];
export const METHOD = choice(...METHODS);

/** These fields frame the body or concern a single connection, so each hop sets its own. */
const HOP_FIELDS = [
  ...["connection", "content-length", "keep-alive", "proxy-connection", "te", "trailer"],
  ...["transfer-encoding", "upgrade"],
];

const CHANGEABLE_NAME = shaped<string>(HEADER_NAME, (value, path, problems) => {
  HEADER_NAME(value, path, problems);
  if (!HOP_FIELDS.includes(String(value).toLowerCase())) return;
  problems.push({ path, message: `${value} is set by every proxy and cannot be changed` });
});

const HEADERS = list(
  object({ name: CHANGEABLE_NAME, value: headerValue(4_096) }, ["name", "value"]),
  {
    max: 16,
    unique: "name",
  },
);
const HEADER_MODIFIER = object({
  set: HEADERS,
  add: HEADERS,
  remove: list(CHANGEABLE_NAME, { max: 16 }),
});

const PATH_MODIFIER = object(
  {
    type: choice("ReplaceFullPath", "ReplacePrefixMatch"),
    replaceFullPath: text("a path without spaces", /^[^\s]*$/, 1_024),
    replacePrefixMatch: text("a path without spaces", /^[^\s]*$/, 1_024),
  },
  ["type"],
  ({ type, replaceFullPath, replacePrefixMatch }, blame) => {
    const isFull = type === "ReplaceFullPath";
    const [wanted, other] = isFull
      ? [replaceFullPath, replacePrefixMatch]
      : [replacePrefixMatch, replaceFullPath];
    const names = ["replaceFullPath", "replacePrefixMatch"];
    const [name, otherName] = isFull ? names : names.toReversed();
    if (wanted === undefined) blame(`${name} is missing; type ${type} needs it`);
    if (other !== undefined) blame(`does not belong to type ${type}`, otherName as string);
  },
);

const MIRROR = object(
  {
    backendRef: BACKEND,
    percent: integer(0, 100),
    fraction: object(
      { numerator: integer(0, 2 ** 31), denominator: integer(1, 2 ** 31) },
      ["numerator"],
      ({ numerator, denominator = 100 }, blame) => {
        if (numerator <= denominator) return;
        blame(`must not exceed the denominator ${denominator}`, "numerator");
      },
    ),
  },
  ["backendRef"],
  ({ percent, fraction }, blame) => {
    if (percent !== undefined && fraction !== undefined) {
      blame("has a percent and a fraction; give one of them");
    }
  },
);

/** "*" must be the only entry. */
function aloneIfWildcard(field: string): Rule {
  return (cors, blame) => {
    const values = cors[field];
    if (Array.isArray(values) && values.length > 1 && values.includes("*")) {
      blame('has other values in addition to "*"', field);
    }
  };
}

const CORS_HEADERS = list(HEADER_NAME, { max: 64 });
const CORS = object(
  {
    allowOrigins: list(
      text(
        "an origin such as https://example.com, https://*.example.com or *",
        /^(?:\*|[a-zA-Z][a-zA-Z0-9+\-.]+:\/\/[^:/?#\s]+(?::[0-9]{1,5})?)$/,
        253,
      ),
      { max: 64 },
    ),
    allowCredentials: boolean,
    allowMethods: list(choice(...METHODS, "*"), { max: 9 }),
    allowHeaders: CORS_HEADERS,
    exposeHeaders: CORS_HEADERS,
    maxAge: integer(1, 2 ** 31),
  },
  [],
  aloneIfWildcard("allowOrigins"),
  aloneIfWildcard("allowMethods"),
  aloneIfWildcard("allowHeaders"),
);

const ALLOWED_HEADERS = list(HEADER_NAME, { max: 64 });
const EXTERNAL_AUTH = object(
  {
    protocol: choice("HTTP", "GRPC"),
    backendRef: BACKEND,
    grpc: object({ allowedHeaders: ALLOWED_HEADERS }),
    http: object({
      path: text("a path", /^[^\s]*$/, 1_024),
      allowedHeaders: ALLOWED_HEADERS,
      allowedResponseHeaders: ALLOWED_HEADERS,
    }),
    forwardBody: object({ maxSize: integer(0, 2 ** 16) }),
  },
  ["protocol", "backendRef"],
);

const HTTP_FILTERS = {
  requestHeaderModifier: HEADER_MODIFIER,
  responseHeaderModifier: HEADER_MODIFIER,
  requestMirror: MIRROR,
  requestRedirect: object({
    scheme: choice("http", "https"),
    hostname: PRECISE_HOSTNAME,
    path: PATH_MODIFIER,
    port: PORT,
    statusCode: choice(301, 302, 303, 307, 308),
  }),
  urlRewrite: object({ hostname: PRECISE_HOSTNAME, path: PATH_MODIFIER }),
  cors: CORS,
  externalAuth: EXTERNAL_AUTH,
  extensionRef: LOCAL_REF,
};

const GRPC_FILTERS = {
  requestHeaderModifier: HEADER_MODIFIER,
  responseHeaderModifier: HEADER_MODIFIER,
  requestMirror: MIRROR,
  extensionRef: LOCAL_REF,
};

/** Returns "RequestHeaderModifier" for requestHeaderModifier. */
function typeOf(field: string): string {
  if (field === "cors") return "CORS";
  if (field === "urlRewrite") return "URLRewrite";
  return field.charAt(0).toUpperCase() + field.slice(1);
}

export type Filter = { readonly type: string } & ObjectOf<typeof HTTP_FILTERS>;
export type HeaderModifier = Infer<typeof HEADER_MODIFIER>;
export type PathModifier = Infer<typeof PATH_MODIFIER>;
export type RequestRedirect = Infer<typeof HTTP_FILTERS.requestRedirect>;
export type RequestMirror = Infer<typeof MIRROR>;
export type CorsFilter = Infer<typeof CORS>;

const REPEATABLE = ["RequestMirror", "ExtensionRef"];

/** Up to 16 filters, each with exactly the field that corresponds to its type. */
function filters(fields: Partial<typeof HTTP_FILTERS>): Schema<readonly Filter[]> {
  const types = new Map(Object.keys(fields).map((field) => [typeOf(field), field]));
  const filter = object(
    { type: choice(...types.keys()), ...(fields as typeof HTTP_FILTERS) },
    ["type"],
    (value: Readonly<Record<string, unknown>>, blame) => {
      const wanted = types.get(value["type"] as string) as string;
      if (value[wanted] === undefined)
        blame(`${wanted} is missing; type ${value["type"]} needs it`);
      for (const field of Object.keys(fields)) {
        if (field === wanted || value[field] === undefined) continue;
        blame(`does not belong to type ${value["type"]}`, field);
      }
    },
  );
  return refine(list(filter, { max: 16 }), (all, blame) => {
    const seen = new Set<string>();
    for (const [at, { type }] of all.entries()) {
      if (seen.has(type) && !REPEATABLE.includes(type)) {
        blame(`${type} may appear once in a rule`, at, "type");
      }
      seen.add(type);
    }
    if (seen.has("RequestRedirect") && seen.has("URLRewrite")) {
      blame("RequestRedirect and URLRewrite exclude each other");
    }
  });
}

export const HTTP_ROUTE_FILTERS = filters(HTTP_FILTERS);
export const GRPC_ROUTE_FILTERS = filters(GRPC_FILTERS);
