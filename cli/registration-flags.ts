/**
 * The flags of `register` and `run` that describe an instance, and the request body made from them.
 * Only the syntax of the flags is checked here; the agent validates the values.
 */

import { InvalidValue, readDialAddress, readDuration, readPair } from "../agent/config/values.ts";
import { isLabel } from "../core/names.ts";
import { closest } from "../core/schema/closest.ts";
import { SERVICE_PROTOCOLS } from "../core/types.ts";
import {
  type Flag,
  type FlagReader,
  pathFlag,
  repeatedFlag,
  usageError,
  valueFlag,
} from "./command.ts";

export const REGISTRATION_FLAGS: readonly Flag[] = [
  repeatedFlag(
    "port",
    "PORT[:SERVICE_PORT]",
    "port on 127.0.0.1, and the port callers use; may be repeated",
  ),
  valueFlag("address", "HOST:PORT", "instead of --port: any address"),
  pathFlag("unix", "PATH", "instead of --port: a Unix socket"),
  valueFlag("instance", "ID", "id of the instance: a DNS label, unique within the service", {
    fallback: "<agent>-<port>",
  }),
  valueFlag("protocol", SERVICE_PROTOCOLS.join("|"), "protocol of the instance", {
    fallback: "http",
    complete: SERVICE_PROTOCOLS,
  }),
  valueFlag("version", "VERSION", "version of the program"),
  valueFlag("weight", "WEIGHT", "share of the traffic; 0 receives no new requests", {
    fallback: "1",
  }),
  repeatedFlag("tag", "KEY=VALUE", "tag; may be repeated"),
  valueFlag("check", "http[s]:/PATH|tcp|grpc[s]|ttl|exec:COMMAND", "health check", {
    complete: ["http:/", "https:/", "tcp", "grpc", "grpcs", "ttl", "exec:"],
  }),
  valueFlag(
    "check-interval",
    "DURATION",
    "time between checks; for ttl: how long a report stays valid",
  ),
  valueFlag("check-timeout", "DURATION", "time after which a check fails", { fallback: "2s" }),
  valueFlag("check-host", "HOST", "Host or :authority of an http[s] or grpc[s] check", {
    fallback: "the instance's address",
  }),
  repeatedFlag(
    "check-header",
    "NAME:VALUE",
    "header of an http[s] or grpc[s] check; may be repeated",
  ),
  valueFlag("check-server-name", "HOST", "host name that an https or grpcs check asks for"),
];

type Check = Readonly<Record<string, string | number | Readonly<Record<string, string>>>>;

export interface RegistrationBody {
  readonly ports?: readonly { readonly port: number; readonly servicePort?: number }[];
  readonly address?: string;
  readonly unix?: string;
  readonly protocol?: string;
  readonly version?: string;
  readonly weight?: number;
  readonly tags?: Readonly<Record<string, string>>;
  readonly check?: Check;
  readonly leaseMs?: number;
}

/** The id in the path of the local API; with "_" the agent chooses one. Throws `usage`. */
export function readInstanceId(values: FlagReader): string {
  const id = values.one("instance");
  if (id === undefined) return "_";
  if (isLabel(id)) return id;
  throw usageError(
    `--instance: "${id}" is not a DNS label (1 to 63 of a-z, 0-9 and "-", no "-" at either end)`,
  );
}

/** Throws `usage`. */
export function readRegistrationBody(values: FlagReader): RegistrationBody {
  const protocol = values.one("protocol");
  if (protocol !== undefined && !SERVICE_PROTOCOLS.some((known) => known === protocol)) {
    const list = SERVICE_PROTOCOLS.join(", ").replace(/, (?=\w+$)/, " or ");
    throw usageError(`--protocol: expects ${list}, not "${protocol}"`);
  }
  const version = values.one("version");
  const weight = values.one("weight");
  const tags = values.many("tag").map((text) => reading("tag", () => readPair(text)));
  const check = readCheck(values);
  return {
    ...readPlace(values),
    ...(protocol === undefined ? {} : { protocol }),
    ...(version === undefined ? {} : { version }),
    ...(weight === undefined ? {} : { weight: wholeNumber("weight", weight, 0, 1_000) }),
    ...(tags.length === 0 ? {} : { tags: Object.fromEntries(tags) }),
    ...(check === undefined ? {} : { check }),
  };
}

function readPlace(values: FlagReader): RegistrationBody {
  const given = ["port", "address", "unix"].filter((name) => values.has(name));
  if (given.length === 0) {
    throw usageError(
      "the address of the instance is missing: give --port PORT, --address or --unix",
    );
  }
  if (given.length > 1) {
    throw usageError(`give only one of --${given.join(" and --")}: an instance has one address`);
  }
  const address = values.one("address");
  if (address !== undefined) return { address: reading("address", () => readDialAddress(address)) };
  const unix = values.one("unix");
  if (unix !== undefined) {
    if (unix.startsWith("/")) return { unix };
    throw usageError(
      `--unix: "${unix}" is not an absolute path; the agent may have another working directory`,
    );
  }
  return { ports: values.many("port").map(readPort) };
}

function readPort(text: string): { port: number; servicePort?: number } {
  const match = /^(\d{1,5})(?::(\d{1,5}))?$/.exec(text);
  if (match === null) {
    throw usageError(`--port: expects PORT or PORT:SERVICE_PORT such as 8080:80, not "${text}"`);
  }
  const [, port = "", servicePort] = match;
  const local = wholeNumber("port", port, 1, 65_535);
  if (servicePort === undefined) return { port: local };
  return { port: local, servicePort: wholeNumber("port", servicePort, 1, 65_535) };
}

function readCheck(values: FlagReader): Check | undefined {
  const [intervalMs, timeoutMs] = ["check-interval", "check-timeout"].map((flag) => {
    const given = values.one(flag);
    return given === undefined ? undefined : reading(flag, () => readDuration(given));
  });
  const text = values.one("check");
  if (text === undefined) {
    const stray = REGISTRATION_FLAGS.find(
      ({ name }) => name.startsWith("check-") && values.has(name),
    );
    if (stray !== undefined) throw usageError(`--${stray.name} needs --check`);
    return undefined;
  }
  const check = readCheckType(text, intervalMs);
  const serverName = values.one("check-server-name");
  if (serverName !== undefined && check["type"] !== "https" && check["type"] !== "grpcs") {
    throw usageError("--check-server-name needs --check https:/PATH or --check grpcs");
  }
  if (timeoutMs !== undefined && check["type"] === "ttl") {
    throw usageError(
      "--check-timeout has no effect on ttl; --check-interval says how long a report is valid",
    );
  }
  return {
    ...check,
    ...readCheckRequest(values, check),
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...(serverName === undefined ? {} : { serverName }),
  };
}

function readCheckRequest(values: FlagReader, { type }: Check): Check {
  const given = ["check-host", "check-header"].find((flag) => values.has(flag));
  if (given !== undefined && !/^(?:http|grpc)s?$/.test(String(type))) {
    throw usageError(`--${given} needs --check http[s]:/PATH or --check grpc[s]`);
  }
  const host = values.one("check-host");
  const headers = values.many("check-header").map((text) => {
    const [, name, value = ""] = /^([^:]+):(.*)$/.exec(text) ?? [];
    if (name !== undefined) return [name, value.trim()];
    throw usageError(`--check-header: expects NAME:VALUE, not "${text}"`);
  });
  return {
    ...(host === undefined ? {} : { host }),
    ...(headers.length === 0 ? {} : { headers: Object.fromEntries(headers) }),
  };
}

function readCheckType(text: string, intervalMs: number | undefined): Check {
  const colon = text.indexOf(":");
  const type = colon < 0 ? text : text.slice(0, colon);
  const rest = colon < 0 ? undefined : text.slice(colon + 1);
  const every = intervalMs === undefined ? {} : { intervalMs };
  switch (type) {
    case "http":
    case "https":
      if (rest !== undefined && !rest.startsWith("/")) break;
      return { type, path: rest ?? "/", ...every };
    case "tcp":
      if (rest !== undefined) break;
      return { type, ...every };
    case "grpc":
    case "grpcs":
      return { type, ...(rest ? { service: rest } : {}), ...every };
    case "ttl":
      if (rest !== undefined) break;
      return { type, ...(intervalMs === undefined ? {} : { ttlMs: intervalMs }) };
    case "exec":
      if (!rest) break;
      return { type, command: rest, ...every };
  }
  const meant = closest(type, ["http", "tcp", "grpc", "ttl", "exec", "https", "grpcs"]);
  const advice = meant === undefined || meant === type ? "" : `; did you mean ${meant}?`;
  throw usageError(
    `--check: expects http[s]:/PATH, tcp, grpc[s], ttl or exec:COMMAND, not "${text}"${advice}`,
  );
}

function wholeNumber(flag: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= min && value <= max) return value;
  throw usageError(`--${flag}: expects a whole number from ${min} to ${max}, not "${text}"`);
}

/** Adds the flag's name to errors about its value. */
export function reading<Value>(flag: string, read: () => Value): Value {
  try {
    return read();
  } catch (problem) {
    if (!(problem instanceof InvalidValue)) throw problem;
    throw usageError(`${/^[a-z]/.test(flag) ? `--${flag}` : flag}: ${problem.message}`);
  }
}
