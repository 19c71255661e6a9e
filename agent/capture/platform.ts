/** What runs the applications of an agent, and tells it about them: a container engine, or Kubernetes. */
import type { LocalInstance } from "../../core/view.ts";
import type { TrustLoop } from "../../membership/trust/trust-loop.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import type { Concern } from "../../observe/report.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Trust } from "../identity/trust.ts";
import type { CapturedTargets } from "../listeners/captured-targets.ts";
import type { ServiceListener } from "../listeners/service-listener.ts";
import type { PolicyAdministration } from "../policies/administration.ts";
import type { Queries } from "../queries/queries.ts";
import type { Registrations } from "../registrations/registrations.ts";
import type { EventBus } from "../telemetry/events.ts";
import type { Log } from "../telemetry/log.ts";
import type { DataPlane } from "../threads/data-plane.ts";
import type { CaptureReport } from "./wanted.ts";

/** What a platform may use of its agent. */
export interface PlatformHost {
  readonly config: AgentConfig;
  readonly log: Log;
  readonly events: EventBus;
  readonly node: MeshNode<LocalInstance>;
  readonly trust: Trust;
  readonly trustLoop: TrustLoop;
  readonly registrations: Registrations;
  readonly policies: PolicyAdministration;
  readonly queries: Queries;
  readonly dataPlane: Pick<DataPlane, "listen" | "update" | "settled">;
  readonly captured: CapturedTargets;
  /** `listener` is called whenever the view or the policies have changed. */
  onChange(listener: () => void): void;
  /** `source` is asked whenever the agent reports its condition. */
  addConcerns(source: () => readonly Concern[]): void;
  /** HOST:PORT at which peers reach the control plane. */
  address(): string;
  whenJoined(): Promise<boolean>;
  isReady(): boolean;
}

/** It is created before the agent opens its data directory, so it can still obtain an identity. */
export interface Platform {
  /** Replaces the configuration that the agent was started with. */
  readonly config?: AgentConfig;
  /** Called once the agent has joined. The ready line waits for it; a rejection stops the agent. */
  start(host: PlatformHost): Promise<void>;
  /** Undefined while it captures no calls. */
  captureReport?(): CaptureReport | undefined;
  /** Reasons for /readyz. */
  notReady(): readonly string[];
  /** The agent serves as usual until this resolves. `start` may not have been called, or have ended. */
  beforeLeave(): Promise<void>;
  /** Its listeners, if they are to end with those of the agent: it serves its own host while it leaves. */
  listeners?(): Pick<ServiceListener, "retire" | "stopListening" | "drain"> | undefined;
  stop(): Promise<void>;
}
