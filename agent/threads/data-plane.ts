/** Where an agent serves requests: in data threads or in its main thread. The daemon does not know which. */
import type { BreakerState } from "../../core/router/policy.ts";
import type { InstanceView } from "../../core/view.ts";
import type { NodeListener, ThreadSeams } from "../../node/contract.ts";
import type { DataSnapshot } from "../../node/data-node.ts";
import type { HostPort } from "../../transport/addresses.ts";
import type {
  LinkTransportOptions,
  RunningLinkTransport,
} from "../../transport/link/link-transport.ts";
import type { DataLoop } from "../../transport/loop/data-loop.ts";
import type {
  ListenerTarget,
  ServiceFront,
  ServiceListener,
} from "../listeners/service-listener.ts";
import type { MetricsRegistry } from "../telemetry/metrics.ts";
import type { ReportSources } from "./thread-reports.ts";
import type { WholeUpdate } from "./thread-updates.ts";

export interface DataPlane {
  readonly dataLoop: DataLoop;
  /** How far the records of its requests may be out of order. */
  readonly recordsLateMs: number;
  /** Returns the main thread's links. Rejects with `address_in_use`. */
  openLinks(options: Omit<LinkTransportOptions, "bind">): Promise<RunningLinkTransport>;
  /** Called once, before the node is created with the result. */
  attach(sources: DataPlaneSources): Attachment;
  /** Without a target, the listener is the HTTP proxy. Rejects with `address_in_use` or `invalid_argument`. */
  listen(address: HostPort, name: string, target?: ListenerTarget): Promise<ServiceListener>;
  /** Serves applications; until then, their connections wait. */
  open(): Promise<void>;
  update(change: WholeUpdate): void;
  /** One for each thread that serves requests. */
  snapshots(): readonly DataSnapshot[];
  /** The state that concerns operators most, if threads differ. */
  breakerOf(instance: InstanceView): BreakerState;
  status(): ThreadsStatus;
  /** Resolves once all updates have taken effect, and the requests that are over have been reported. */
  settled(timeoutMs?: number): Promise<void>;
  stop(): Promise<void>;
}

export interface DataPlaneSources extends ReportSources {
  readonly registry: MetricsRegistry;
  /** For listeners in the main thread. */
  readonly front: () => ServiceFront;
}

export interface Attachment {
  readonly threads?: ThreadSeams;
  readonly listener: NodeListener;
}

export interface ThreadsStatus {
  /** How many serve requests now, and how many should. 0 if the main thread does. */
  readonly running: number;
  readonly wanted: number;
  /** Threads that have crashed and were replaced. */
  readonly restarts: number;
  /** Why there are fewer than configured, or "". */
  readonly problem: string;
}
