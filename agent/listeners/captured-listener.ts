/** Listens inside a container, a pod or this host, for the connections that its rules redirect. */
import { isIPv6 } from "node:net";
import type { MeshView } from "../../core/view.ts";
import { originalDestination } from "../../transport/capture/original-destination.ts";
import { duplicateDescriptor } from "../../transport/duplicate-descriptor.ts";
import {
  createCaptureListener,
  type Listener,
  type ListenerOptions,
} from "../../transport/http/listener.ts";
import type { CapturedTargets } from "./captured-targets.ts";

export interface CapturedPort {
  /** A listening socket of this process. Each thread listens on a copy. */
  readonly descriptor: number;
  /** Undefined on the host. */
  readonly workload: string | undefined;
  readonly pod: string | undefined;
}

/** Every client is a local program, although its address may be that of its container. */
const EVERYONE = ["0.0.0.0/0", "::/0"];

export function openCapturedListener(
  options: ListenerOptions,
  { descriptor, workload, pod }: CapturedPort,
  targets: CapturedTargets,
  view: () => MeshView,
): Promise<Listener> {
  const isHost = workload === undefined;
  const isSix = isIPv6(options.host);
  return createCaptureListener({
    ...options,
    descriptor: duplicateDescriptor(descriptor),
    trustedProxies: EVERYONE,
    // In another namespace, a client may have the same address and port as a connection of the agent.
    ...(isHost ? {} : { isOwn: () => false }),
    user: isHost
      ? undefined
      : { service: workload, isAuthenticated: true, namespace: workload.split("/")[0], pod },
    watchers: targets.watchers,
    callOf: (socket) => {
      const dialled = originalDestination(socket, isSix);
      return dialled && targets.find(dialled, view(), isHost);
    },
  });
}
