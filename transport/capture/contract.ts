/**
 * What an agent and its privileged parent tell each other. The parent does not trust the agent: it takes
 * addresses and ports, never the text of rules, and reveals nothing else of the container engine.
 */
import type { HostPort } from "../addresses.ts";

/** On 127.0.0.1 and ::1 of each captured namespace. */
export const CAPTURE_PORT = 15_006;
/** Queries for the namespace's first DNS server arrive here, those for the second at the next port. */
export const FIRST_DNS_PORT = 15_054;
export const RESOLVERS_MAX = 4;
/** Takes the connections to an XBackend's host name at ports that it does not declare. */
export const RELAY_PORT = 15_058;
/** Marks the queries that the agent forwards, which must not return to it. */
export const FORWARDING_MARK = 0x3a9;
/** Marks the connections that the agent makes from a caller's address, and numbers their routing table. */
export const CALLER_MARK = 0x3aa;
/** Names resolve to these addresses. Even without the rules, a call to one never leaves its namespace. */
export const NAMES_BLOCK = "127.78.0.0/16";
/** The same for namespaces that have only IPv6: the last 32 bits are the IPv4 address. */
export const NAMES_PREFIX_IPV6 = "fd67:7261:7065::";
/** The host names of XBackends resolve to these, in containers. */
export const HOSTS_BLOCK = "127.79.0.0/16";
export const HOSTS_BLOCK_IPV6 = `${NAMES_PREFIX_IPV6}7f4f:0/112`;
export const HOST_NAMESPACE = "/proc/self/ns/net";
/** Gives the agent the number of the descriptor at which it receives others. */
export const CHANNEL_VARIABLE = "_GRAPEVINE_DESCRIPTOR_CHANNEL";

export interface NamespaceRules {
  /** False: connections that were captured continue, but no new ones are. */
  readonly isCapturing: boolean;
  readonly guardedPorts: readonly number[];
  /** If set, all ports but these are guarded. */
  readonly openPorts?: readonly number[] | undefined;
  /** Those that may dial guarded ports. */
  readonly hostAddresses: readonly string[];
  readonly resolvers: readonly string[];
}

/** The address of a pod all of whose ports are guarded, except these. */
export interface ClosedAddress {
  readonly host: string;
  readonly openPorts: readonly number[];
}

/** A TCP port of the host that leads to a container. */
export interface PublishedPort extends HostPort {
  readonly containerPort: number;
}

export interface NetworkNamespace {
  readonly path: string;
  readonly addresses: readonly string[];
  /** The distinct contents of /proc/PID/cgroup of its processes, as far as the parent can see them. */
  readonly cgroups: readonly string[];
}

/** One that runs and has labels under grapevine.dev/. */
export interface Container {
  readonly id: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The names of those that it has from its image. */
  readonly imageLabels: readonly string[];
  /** Stands for a path in requests. Containers of a pod share it. */
  readonly namespace: string | undefined;
  /** Why it has no `namespace` or no `resolvers`, or "". */
  readonly problem: string;
  /** IPv4 first. */
  readonly addresses: readonly string[];
  readonly resolvers: readonly string[];
  /** Not paused or stopping, and healthy if it has a health check. */
  readonly isReady: boolean;
}

export interface EngineState {
  /** While the engine does not answer: those that were known and still run. */
  readonly containers: readonly Container[];
  /** Why the engine does not answer, or "". */
  readonly problem: string;
}

export type ParentRequest =
  /** For all later loads. Calls to `refused` ones are reset instead of captured. */
  | {
      readonly kind: "targets";
      readonly targets: readonly HostPort[];
      readonly refused?: readonly HostPort[];
    }
  /**
   * `verify`: looks whether another program has removed or replaced the rules. Yields true, once, for a container that
   * may have looked up names before it had any rules.
   */
  | {
      readonly kind: "load";
      readonly path: string;
      readonly rules: NamespaceRules;
      readonly verify: boolean;
    }
  | { readonly kind: "unload"; readonly path: string }
  | {
      readonly kind: "guard";
      readonly addresses: readonly HostPort[];
      readonly closed?: readonly ClosedAddress[] | undefined;
    }
  /** Yields a listening socket for IPv4, and one for IPv6 if the system has it. */
  | { readonly kind: "listen"; readonly path: string }
  /** The same at RELAY_PORT. */
  | { readonly kind: "relay"; readonly path: string }
  /** Yields a TCP and a UDP socket that stand in for the resolver at this index. */
  | {
      readonly kind: "resolver";
      readonly path: string;
      readonly index: number;
      readonly isIPv6: boolean;
    }
  /** Yields an unconnected socket with FORWARDING_MARK. */
  | {
      readonly kind: "forwarder";
      readonly path: string;
      readonly isTcp: boolean;
      readonly isIPv6: boolean;
    }
  /** Yields a TCP socket that is bound to the address of another pod, and reaches only this namespace. */
  | { readonly kind: "caller"; readonly path: string; readonly address: string }
  | { readonly kind: "addresses"; readonly path: string }
  /** Those at `known` paths are listed without addresses and cgroups. */
  | { readonly kind: "survey"; readonly folder: string; readonly known?: readonly string[] };

export type ToParent = ParentRequest & { readonly id: number };

export type ToAgent =
  | {
      readonly kind: "reply";
      readonly id: number;
      readonly value?: unknown;
      /** How many wait in the channel. */
      readonly descriptors?: number;
      readonly error?: string;
    }
  | { readonly kind: "engine"; readonly state: EngineState }
  /** Without CAP_KILL, the parent cannot signal a process of another user. */
  | { readonly kind: "signal"; readonly signal: NodeJS.Signals };
