import type { InstanceEntry } from "../../membership/directory/document.ts";

/** The address at which the agent reaches a port of a local instance. */
export type LocalTarget =
  | { readonly host: string; readonly port: number }
  /** `within`: the directory that must contain the socket after symbolic links are resolved. */
  | { readonly unix: string; readonly within?: string };

export interface RegisteredPort {
  /** The port that callers dial: 80 in http://web.mesh. */
  readonly servicePort: number;
  readonly target: LocalTarget;
}

/** What an HTTP or gRPC check adds to its request. */
export interface CheckRequest {
  /** Sent as Host or :authority, instead of the instance's address. */
  readonly host?: string;
  /** By name in lower case. */
  readonly headers?: Readonly<Record<string, string>>;
}

export type CheckSpec = CheckRequest & {
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** Consecutive failures until a passing instance is failing. */
  readonly unhealthyAfter: number;
  /** Consecutive successes until a failing instance is passing. */
  readonly healthyAfter: number;
} & (
    | { readonly type: "http"; readonly path: string }
    /** Like "http" and "grpc", over TLS. `serverName` is sent as SNI. */
    | { readonly type: "https"; readonly path: string; readonly serverName: string }
    | { readonly type: "grpcs"; readonly service: string; readonly serverName: string }
    | { readonly type: "tcp" }
    /** `service` is sent in grpc.health.v1.Health/Check; "" means the whole server. */
    | { readonly type: "grpc"; readonly service: string }
    /** The application sends reports; no report within `ttlMs` is a failure. */
    | { readonly type: "ttl"; readonly ttlMs: number }
    /** A program and its arguments; exit code 0 is a success. */
    | { readonly type: "exec"; readonly command: readonly string[] }
  );

export type CheckType = CheckSpec["type"];

export interface Registration
  extends Pick<InstanceEntry, "namespace" | "name" | "protocol" | "version" | "tags"> {
  /** Undefined: the agent chooses `<agent>-<port>`. */
  readonly id: string | undefined;
  /** At least one; service ports are distinct. */
  readonly ports: readonly RegisteredPort[];
  /** Relative share of the traffic; 0 receives no new requests. */
  readonly weight: number;
  readonly check: CheckSpec | undefined;
  /**
   * If set, the registration expires unless renewed within this time, and is not stored on disk.
   */
  readonly leaseMs: number | undefined;
}

/** "127.0.0.1:8080", "[::1]:8080" or "unix:/run/web.sock". */
export function describeTarget(target: LocalTarget): string {
  if ("unix" in target) return `unix:${target.unix}`;
  const host = target.host.includes(":") ? `[${target.host}]` : target.host;
  return `${host}:${target.port}`;
}

/**
 * The distinct targets of an instance, separated by commas. At most 255 characters, the directory's
 * limit, even for sixteen ports on 127.0.0.1.
 */
export function describeAddress(ports: readonly RegisteredPort[]): string {
  return [...new Set(ports.map((port) => describeTarget(port.target)))].join(",");
}

/** The id of an instance that was registered without one. */
export function defaultInstanceId(agentName: string, ports: readonly RegisteredPort[]): string {
  const first = ports[0];
  const suffix =
    first === undefined ? "" : "unix" in first.target ? first.servicePort : first.target.port;
  const label = `${suffix}`;
  const room = 63 - label.length - 1;
  return `${agentName.slice(0, room).replace(/-+$/, "")}-${label}`;
}
