/**
 * Handles what data threads report, as if it had happened in the main thread: records, metrics, events and the
 * calls of peers.
 */

import type { DecisionRecord } from "../../core/record.ts";
import type { BreakerState } from "../../core/router/policy.ts";
import { encodeError } from "../../core/stream/wire-error.ts";
import type { NodeId, ServiceKey } from "../../core/types.ts";
import type { InstanceView, LocalInstance } from "../../core/view.ts";
import type { NodeListener } from "../../node/contract.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import type { AccessReport } from "../../policies/access/access-control.ts";
import { openCallerSocket } from "../../transport/capture/parent-link.ts";
import { logLinks } from "../telemetry/link-log.ts";
import type { Log } from "../telemetry/log.ts";
import type { ServedRequests } from "../telemetry/served-requests.ts";
import { BreakerChanges } from "./breaker-changes.ts";
import type { DataEvent, ToMain } from "./messages.ts";
import { deliver, type Inbox, type ServedData } from "./outbox.ts";
import type { ThreadWorker } from "./thread-worker.ts";

export interface ReportSources {
  readonly node: () => MeshNode<LocalInstance>;
  readonly listener: NodeListener;
  readonly log: Log;
  readonly served: ServedRequests;
  /** An instance that is registered with this agent. */
  readonly findInstance: (service: ServiceKey, id: string) => LocalInstance | undefined;
}

export class ThreadReports implements Inbox {
  readonly #sources: ReportSources;
  readonly #certificates = new Map<NodeId, Uint8Array>();
  readonly #breakers: BreakerChanges;

  constructor(sources: ReportSources) {
    this.#sources = sources;
    this.#breakers = new BreakerChanges((instance, state) =>
      sources.listener.onBreaker?.(instance, state),
    );
  }

  /** The certificate of a peer that has called through a data thread. */
  certificateOf(peer: NodeId): Uint8Array | undefined {
    return this.#certificates.get(peer);
  }

  forgetPeer(peer: NodeId): void {
    this.#certificates.delete(peer);
  }

  breakersOf(instance: InstanceView): readonly BreakerState[] {
    return this.#breakers.of(instance);
  }

  onThreadEnded(thread: number): void {
    this.#breakers.forget(thread);
  }

  onMessage(message: ToMain, worker: ThreadWorker): void {
    if (message.kind === "requests") deliver(message, this);
    else if (message.kind === "call") this.#onCall(message, worker);
    else if (message.kind === "event") this.#onEvent(message.event, worker.thread);
    else if (message.kind === "callerSocket") {
      const { kind, request, origin } = message;
      void openCallerSocket(origin).then((descriptor) =>
        worker.tell({ kind, request, descriptor }),
      );
    }
  }

  onRecord(record: DecisionRecord): void {
    this.#sources.listener.onRecord(record);
  }

  onAccess(report: AccessReport): void {
    this.#sources.listener.onAccess?.(report);
  }

  onServed({ peer, service, instance: id, startedAt, ms, trace, status }: ServedData): void {
    const { served, findInstance } = this.#sources;
    const registered = findInstance(service, id);
    if (registered !== undefined) served.add({ peer, registered, startedAt, trace, status }, ms);
  }

  #onCall(message: Extract<ToMain, { kind: "call" }>, worker: ThreadWorker): void {
    const { call, peer, certificate, payload, deadlineLeftMs } = message;
    if (certificate !== undefined) this.#certificates.set(peer, certificate);
    this.#sources.node().onCall(peer, payload, deadlineLeftMs, (error, reply) => {
      worker.tell({
        kind: "answer",
        call,
        error: error && encodeError(error),
        // It may be part of a larger buffer, which would be copied as a whole.
        reply: reply && Uint8Array.from(reply),
      });
    });
  }

  #onEvent(event: DataEvent, thread: number): void {
    const { node, listener, log } = this.#sources;
    switch (event.kind) {
      case "link":
        node().actors.peerCalls.onLinkChange(event.event.peer);
        listener.onLinkEvent(event.event);
        return;
      case "claim":
        listener.onForeignClaim?.(event.peer, event.workload);
        return;
      case "caller":
        node().access.seen.note(event.service, event.caller);
        return;
      case "breaker":
        this.#breakers.onChange(thread, event.instance, event.state);
        return;
      case "listener":
        log.component("proxy").debug(event.event);
        return;
      case "transport":
        // The main thread has already reported this for itself.
        if (event.event.kind !== "cipher_fallback") logLinks(log.component("links"), event.event);
        return;
      case "exception":
        log.root.error({ err: event.error, thread }, "uncaught exception in a data thread");
    }
  }
}
