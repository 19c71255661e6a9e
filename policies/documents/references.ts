/** Schemas for names, references and other values used by all kinds of Gateway API. */
import {
  choice,
  type Infer,
  integer,
  object,
  type Rule,
  type Schema,
  text,
} from "../../core/schema/schema.ts";

const LABEL = "[a-z0-9](?:[a-z0-9-]*[a-z0-9])?";
const HEADER = /^[A-Za-z0-9!#$%&'*+\-.^_`|~]+$/;

export const PORT = integer(1, 65_535);
export const OBJECT_NAME = text(
  "a name of a-z, 0-9, - and .",
  new RegExp(`^${LABEL}(?:\\.${LABEL})*$`),
  253,
);
export const NAMESPACE = text("a DNS label of a-z, 0-9 and -", new RegExp(`^${LABEL}$`), 63);
export const SECTION_NAME = OBJECT_NAME;
export const GROUP = text("an API group", new RegExp(`^$|^${LABEL}(?:\\.${LABEL})*$`), 253);
export const KIND = text("a kind such as Service", /^[A-Za-z](?:[A-Za-z0-9-]*[A-Za-z0-9])?$/, 63);
export const HOSTNAME = text(
  "a host name in lower case, such as example.com or *.example.com",
  new RegExp(`^(?:\\*\\.)?${LABEL}(?:\\.${LABEL})*$`),
  253,
);
export const PRECISE_HOSTNAME = text(
  "a host name in lower case without a wildcard",
  new RegExp(`^${LABEL}(?:\\.${LABEL})*$`),
  253,
);
export const HEADER_NAME = text("the name of an HTTP header", HEADER, 256);
export const DURATION = text(
  "a duration such as 500ms, 10s or 1h30m",
  /^(?:[0-9]{1,5}(?:h|m|s|ms)){1,4}$/,
  64,
);

/** Excludes characters that could end a header line. */
export function headerValue(lengthMax: number): Schema<string> {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not be there.
  return text("the value of an HTTP header", /^[^\u0000-\u0008\u000a-\u001f\u007f]+$/, lengthMax);
}

export const PARENT_REF = object(
  {
    group: GROUP,
    kind: KIND,
    namespace: NAMESPACE,
    name: OBJECT_NAME,
    sectionName: SECTION_NAME,
    port: PORT,
  },
  ["name"],
);

export const OBJECT_REF = object(
  { group: GROUP, kind: KIND, name: OBJECT_NAME, namespace: NAMESPACE },
  ["name"],
);

/** The core group has no name, but the documentation of Kubernetes calls it "core". */
export function groupOf({ group = "" }: { readonly group?: unknown }): unknown {
  return group === "core" ? "" : group;
}

const REFERENCE = {
  group: GROUP,
  kind: KIND,
  name: OBJECT_NAME,
  namespace: NAMESPACE,
  port: PORT,
} as const;

const servicePort: Rule = ({ group = "", kind = "Service", port }, blame) => {
  if (group === "" && kind === "Service" && port === undefined) {
    blame("port is missing; a reference to a Service needs one");
  }
};

export const BACKEND = object(REFERENCE, ["name"], servicePort);

const WEIGHTED = { ...REFERENCE, weight: integer(0, 1_000_000) };
export const WEIGHTED_BACKEND = object(WEIGHTED, ["name"], servicePort);

export function filteredBackend<Filters>(filters: Schema<Filters>) {
  return object({ ...WEIGHTED, filters }, ["name"], servicePort);
}

export const LOCAL_REF = object({ group: GROUP, kind: KIND, name: OBJECT_NAME }, [
  "group",
  "kind",
  "name",
]);

export const SESSION_PERSISTENCE = object(
  {
    type: choice("Cookie", "Header"),
    sessionName: HEADER_NAME,
    absoluteTimeout: DURATION,
    idleTimeout: DURATION,
    cookieConfig: object({ lifetimeType: choice("Session", "Permanent") }),
    cookie: object({
      name: HEADER_NAME,
      path: text("a path", /^\/[^;\s]*$/, 1_024),
      lifetimeType: choice("Session", "Permanent"),
    }),
    header: object({ name: HEADER_NAME }, ["name"]),
  },
  [],
  ({ cookieConfig, cookie, absoluteTimeout, type, header, sessionName }, blame) => {
    const { lifetimeType } = cookie ?? cookieConfig ?? {};
    if (lifetimeType === "Permanent" && absoluteTimeout === undefined) {
      blame("absoluteTimeout is missing; a permanent cookie needs one");
    }
    if (type === "Header" && header === undefined && sessionName === undefined) {
      blame("header is missing; sessions of type Header need its name");
    }
  },
);

export type ParentRef = Infer<typeof PARENT_REF>;
export type ObjectRef = Infer<typeof OBJECT_REF>;
export type BackendObject = Infer<typeof BACKEND>;
export type SessionSpec = Infer<typeof SESSION_PERSISTENCE>;
