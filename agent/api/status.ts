/** The answer of GET /v1/status. */

import type { KubernetesNames } from "../../core/dns/kubernetes-names.ts";
import type { MemberView } from "../../core/view.ts";
import type { UnreachedAddress } from "../../observe/report.ts";
import type { Standings } from "../../observe/standing.ts";
import type { DataLoop } from "../../transport/loop/data-loop.ts";
import type { TrustStatus } from "../identity/administration.ts";
import type { OutOfService } from "../registrations/maintenance.ts";
import type { ThreadsStatus } from "../threads/data-plane.ts";

export interface NodeStatus
  extends Pick<MemberView, "id" | "name" | "zone" | "region" | "version"> {
  readonly pid: number;
  readonly uptimeMs: number;
  readonly ready: boolean;
  /** Why it is not ready. */
  readonly reasons: readonly string[];
  readonly draining: boolean;
  /** ISO 8601. */
  readonly certificateExpiresAt: string;
  readonly maintenance: readonly OutOfService[];
  /** Open links of the data plane. */
  readonly links: number;
  /** HOST:PORT with the actual port, or "off"; for `socket`, its path. */
  readonly addresses: {
    readonly bind: string;
    readonly link: string;
    readonly proxy: string;
    readonly admin: string;
    readonly dns: string;
    readonly socket: string;
  };
  /** HOST:PORT at which this agent tells its peers to reach it. */
  readonly advertised?: { readonly bind: string; readonly link: string };
  /** Absent in earlier releases. */
  readonly trust?: TrustStatus;
  /** Those of the two that its peers have dialled in vain. */
  readonly unreached?: readonly UnreachedAddress[];
  /**
   * The block of virtual addresses, or "off". `problems`: names whose address does not work, and
   * why.
   */
  readonly vip: { readonly block: string; readonly problems: readonly string[] };
  /** Absent unless services also have the names that Kubernetes gives them. */
  readonly kubernetesNames?: KubernetesNames | undefined;
  /** Whose calls it captures: "off", "host", "docker", "podman" or "kubernetes". */
  readonly capture?: string;
  /** Ports that the agent keeps trying to open. */
  readonly closedPorts: readonly { readonly of: string; readonly problem: string }[];
  /** "portable" is slower. `problem`: why libsodium could not be loaded, or "". */
  readonly encryption: {
    readonly library: "libsodium" | "portable";
    /** Of links to agents that prefer the same; others use ChaCha20-Poly1305. */
    readonly cipher: "AES-256-GCM" | "ChaCha20-Poly1305";
    readonly problem: string;
  };
  /** `problem`: why epoll cannot be used although it was asked for, or "". */
  readonly dataLoop: DataLoop;
  /** What serves TLS at Gateways. `problem`: why it is `net` although the data loop is epoll, or "". */
  readonly tlsLoop: DataLoop;
  readonly dataThreads: ThreadsStatus;
  readonly members: ReturnType<Standings["counts"]>;
  readonly services: number;
}
