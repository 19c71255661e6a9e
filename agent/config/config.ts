/** The configuration of an agent, merged from flags, variables, the file and defaults. */

import type { AddressBlock } from "../../core/dns/address-block.ts";
import type { KubernetesNames } from "../../core/dns/kubernetes-names.ts";
import type { Propagation } from "../../core/trace.ts";
import type { Requirement } from "../../policies/requirements/schema.ts";
import type { HostPort } from "../../transport/addresses.ts";
import type { Registration } from "../registrations/registration.ts";
import type { ConfigSource } from "./load.ts";
import type { OtlpSettings } from "./otlp.ts";
import type {
  CaptureChoice,
  DataLoopChoice,
  Egress,
  KubernetesRole,
  LogLevel,
} from "./settings.ts";

export const CLUSTER_DEFAULT = "default";

/** An address to listen on. */
export interface ListenAddress extends HostPort {
  /** True for defaults with --dev: if the port is taken, the next free one is used. */
  readonly movable: boolean;
  /** Nobody asked for it, so the agent does without it if the port is taken. */
  readonly isOptional?: boolean;
}

export interface AgentConfig {
  /** A DNS label. */
  readonly name: string;
  /** False for a default name: the identity's name overrides it, and --dev may append "-2". */
  readonly nameGiven: boolean;
  /** Absolute paths. */
  readonly dataDir: string;
  readonly socket: string;
  readonly socketGroup: string | undefined;
  /** Directory that must contain all Unix sockets registered over the local API. */
  readonly socketTargets: string | undefined;
  readonly bind: ListenAddress;
  readonly linkBind: ListenAddress;
  /** HOST:PORT announced to other members; undefined: derived from `bind`. */
  readonly advertise: string | undefined;
  readonly linkAdvertise: string | undefined;
  /** Undefined: off. */
  readonly httpProxy: ListenAddress | undefined;
  readonly admin: ListenAddress | undefined;
  readonly dns: ListenAddress | undefined;
  /**
   * Servers for names outside the mesh. Empty: refuse them. Undefined: use the system's servers.
   */
  readonly dnsForward: readonly HostPort[] | undefined;
  /** Block of virtual addresses; undefined: off. */
  readonly vip: AddressBlock | undefined;
  /** Undefined: off. */
  readonly kubernetesNames: KubernetesNames | undefined;
  readonly capture: CaptureChoice;
  /** A name or a number; undefined: the default. */
  readonly captureUser: string | undefined;
  /** Undefined: the engine's usual one. */
  readonly engineSocket: string | undefined;
  readonly kubernetes: KubernetesRole;
  /** Of the applications on this host, as callers: it decides which routes apply to them. */
  readonly namespace: string;
  /** HOST:PORT of seeds, without duplicates, in the given order. */
  readonly join: readonly string[];
  /** Undefined: from the identity. */
  readonly zone: string | undefined;
  readonly region: string | undefined;
  readonly labels: Readonly<Record<string, string>>;
  readonly cluster: string;
  /** Without a file, the key and the certificate are in the data directory. */
  readonly trust:
    | { readonly kind: "identity"; readonly file: string | undefined }
    | { readonly kind: "dev" };
  /** An invite, which is secret, or the path of one. */
  readonly invite: string | undefined;
  readonly egress: Egress;
  /** The rules in the file of `--require`. */
  readonly requirements: readonly Requirement[];
  /** NAME, *.DOMAIN or *, in lower case. */
  readonly allowedHosts: readonly string[];
  /** ADDRESS/BITS. */
  readonly trustedProxies: readonly string[];
  readonly drainTimeoutMs: number;
  readonly dataLoop: DataLoopChoice;
  /** 0: the main thread serves requests. */
  readonly dataThreads: number | "auto";
  readonly logLevel: LogLevel;
  /** An absolute path or "stdout"; undefined: off. */
  readonly accessLog: string | undefined;
  /** Share of new traces that are marked as sampled, from 0 to 1. */
  readonly sampledShare: number;
  readonly propagation: Propagation;
  /** Undefined if no telemetry is sent. */
  readonly otlp: OtlpSettings | undefined;
  /** Allows exec checks over the local API; those in the file are always allowed. */
  readonly enableExecChecks: boolean;
  /** Registrations declared in the file. */
  readonly services: readonly Registration[];
  /** True with --json: the ready line is one JSON object with the same fields. */
  readonly json: boolean;
  /** The source of the configuration: `loadConfig(config.source)` reloads it. */
  readonly source: ConfigSource;
}

/** Whether the agent captures calls, and thus runs under a privileged parent. */
export function needsParent({
  capture,
  kubernetes,
}: Pick<AgentConfig, "capture" | "kubernetes">): boolean {
  return capture !== "off" || kubernetes === "node";
}
