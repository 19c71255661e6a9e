/** Connects the data threads with the other parts of an agent. */

import { ONE_WAY } from "../../core/link/config.ts";
import type { NodeId } from "../../core/types.ts";
import type { LeavingData } from "../../node/leaving.ts";
import type { Maintenance } from "../registrations/maintenance.ts";
import type { Registrations } from "../registrations/registrations.ts";
import type { Attachment } from "./data-plane.ts";
import type { DataThreads } from "./data-threads.ts";
import type { InstanceData } from "./messages.ts";
import type { ReportSources, ThreadReports } from "./thread-reports.ts";

/** The listener also tells the threads what they need to know. */
export function attachThreads(
  threads: DataThreads,
  reports: ThreadReports,
  sources: ReportSources,
): Attachment {
  const seams = {
    shared: threads.shared,
    linkConfig: { features: ONE_WAY },
    certificateOf: (peer: NodeId) => reports.certificateOf(peer),
    leaving: (own: LeavingData) => leavingOfAll(threads, own),
  };
  const { listener, node } = sources;
  return {
    threads: seams,
    listener: {
      ...listener,
      onView: (view, former) => {
        threads.updates.setView(view);
        listener.onView?.(view, former);
      },
      onPolicies: () => {
        threads.updates.setPolicies(node().policies.enforced());
        listener.onPolicies?.();
      },
      onRevocations: () => {
        threads.tellTrust();
        listener.onRevocations?.();
      },
      onMemberEvent: (event) => {
        if (event.kind === "dead" || event.kind === "left") {
          threads.tellGone(event.peer, event.kind === "dead");
          reports.forgetPeer(event.peer);
        }
        listener.onMemberEvent(event);
      },
    },
  };
}

/** The instances of this host, for the threads. */
export function instanceData(
  registrations: Pick<Registrations, "targets" | "healthOf">,
  maintenance: Pick<Maintenance, "covers">,
): InstanceData[] {
  return registrations.targets().map(({ served, ports }) => {
    const isInMaintenance = maintenance.covers(served.service, served.id);
    const health = registrations.healthOf(served.service, served.id);
    return { served, ports, health, isInMaintenance };
  });
}

function leavingOfAll(threads: DataThreads, own: LeavingData): LeavingData {
  let hasRefused = false;
  const sum = (numberOf: (state: ReturnType<DataThreads["states"]>[number]) => number) =>
    threads.states().reduce((all, state) => all + numberOf(state), 0);
  return {
    gate: {
      get inFlight() {
        return own.gate.inFlight + sum(({ served }) => served);
      },
      drain: () => {
        own.gate.drain();
        void threads.ask({ kind: "refuse" }).then(() => {
          hasRefused = true;
        });
      },
    },
    links: {
      drain: (now, done) => {
        const told = new Promise<void>((resolve) => own.links.drain(now, resolve));
        void Promise.all([told, threads.ask({ kind: "depart" })]).then(() => done());
      },
    },
    isInboundIdle: () =>
      own.isInboundIdle() &&
      hasRefused &&
      threads.states().every(({ isInboundIdle }) => isInboundIdle),
    requests: {
      get inFlight() {
        return own.requests.inFlight + sum(({ requests }) => requests.inFlight);
      },
      remaining: () => {
        const ownRemaining = own.requests.remaining();
        return () => ownRemaining() + sum(({ remaining }) => remaining);
      },
    },
  };
}
