/** What the router asks about requests of pods, so that Kubernetes' NetworkPolicy holds in the mesh. */
import type { GrapevineError } from "../errors.ts";
import type { InstanceView, LocalInstance } from "../view.ts";

/** What the calling pod speaks. */
export type PodProtocol = "tcp" | "http" | "http2";

/** An attempt of a pod, at the agent of its instance. */
export interface PodCall {
  readonly instance: LocalInstance;
  readonly isTunnel: boolean;
  /** Its SPIFFE id. */
  readonly caller: string;
  readonly description: string;
}

/** `pod` is the UID of a pod on this host. */
export interface PodNetwork {
  /** Describes the caller to the agent of the instance; "" if that has no use for it. */
  describe(pod: string, to: InstanceView | undefined, protocol?: PodProtocol): string;
  /** Returns why the pod must not call the instance. Without one, the call is for an actor or leaves the mesh. */
  refusal(pod: string, to: InstanceView | undefined, port: number): GrapevineError | undefined;
}
