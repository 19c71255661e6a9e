/** The data plane of an agent without data threads: its node serves all requests itself. */
import { assert } from "../../core/assert.ts";
import type { BreakerState } from "../../core/router/policy.ts";
import type { InstanceView } from "../../core/view.ts";
import type { DataSnapshot } from "../../node/data-node.ts";
import { formatHostPort, type HostPort } from "../../transport/addresses.ts";
import {
  createLinkTransport,
  type LinkTransportOptions,
  type RunningLinkTransport,
} from "../../transport/link/link-transport.ts";
import type { DataLoop } from "../../transport/loop/data-loop.ts";
import type { ListenAddress } from "../config/config.ts";
import { listenAt } from "../listeners/listen.ts";
import {
  type ListenerTarget,
  openListener,
  type ServiceListener,
} from "../listeners/service-listener.ts";
import type { Attachment, DataPlane, DataPlaneSources, ThreadsStatus } from "./data-plane.ts";

export class MainThreadPlane implements DataPlane {
  readonly dataLoop: DataLoop;
  readonly recordsLateMs = 0;
  readonly #linkBind: ListenAddress;
  #attached: DataPlaneSources | undefined;

  constructor(linkBind: ListenAddress, dataLoop: DataLoop) {
    this.#linkBind = linkBind;
    this.dataLoop = dataLoop;
  }

  openLinks(options: Omit<LinkTransportOptions, "bind">): Promise<RunningLinkTransport> {
    return listenAt(this.#linkBind, "--link-bind", (host, port) =>
      createLinkTransport({ ...options, bind: formatHostPort(host, port) }),
    );
  }

  attach(sources: DataPlaneSources): Attachment {
    this.#attached = sources;
    return { listener: sources.listener };
  }

  listen(address: HostPort, name: string, target?: ListenerTarget): Promise<ServiceListener> {
    return openListener(this.#sources().front(), address, name, target);
  }

  snapshots(): readonly DataSnapshot[] {
    return [this.#sources().node().snapshot()];
  }

  breakerOf(instance: InstanceView): BreakerState {
    return this.#sources().node().requests.breakerOf(instance);
  }

  status(): ThreadsStatus {
    return { running: 0, wanted: 0, restarts: 0, problem: "" };
  }

  // The node and its listeners read the agent's state directly, so nobody needs to be told or awaited.
  update(): void {}
  async open(): Promise<void> {}
  async settled(): Promise<void> {}
  async stop(): Promise<void> {}

  #sources(): DataPlaneSources {
    assert(this.#attached !== undefined, "the data plane is used before it is attached");
    return this.#attached;
  }
}
