/**
 * The applications' load in a run: requests with and without a key, some of which must not run
 * twice, from random nodes to random services over the production router and links. Each request is
 * counted and its outcome reported to the trace. Times and targets are counter-based draws, so that
 * removing a fault from a plan leaves them unchanged.
 */
import { serviceKey } from "../../core/names.ts";
import type { InstanceEntry } from "../../membership/directory/document.ts";
import { drawBelow, drawFloat, mix, streamKey } from "../engine/draws.ts";
import type { EventOf } from "../faults/fault-site.ts";
import type { SimAgent } from "../node/agent.ts";
import { ask, type Question } from "../node/caller.ts";
import type { Fleet } from "../node/fleet.ts";
import { GUARDED_SERVICE, TRUSTED_WORKLOAD } from "../node/guarded.ts";
import type { Host } from "../node/host.ts";
import { LIMITED_SERVICE } from "../node/limited.ts";
import { callTally } from "../node/tally.ts";
import { type Plan, protocolOf } from "../plans/plan.ts";
import { LARGE_BYTES } from "./payload.ts";
import { type DrawnRequest, drawRequest, furnished } from "./requests.ts";

/** Number of requests in a burst, and of the keys that they share. */
const BURST_REQUESTS = 8;
const BURST_KEYS = 4;
/** The response size for bursts. */
const SHORT_BYTES = 16;
const ACTORS = 40;
/** Occasionally, this many nodes call the same actor simultaneously. */
const CONTENDERS = 4;
const CONTENDED_SHARE = 0.25;
/**
 * One in this many nodes offers the rate-limited service; applications exceed its limit by this
 * factor.
 */
const LIMITED_STRIDE = 4;
/** Agents that share a limit talk to each other all the time; more of them find nothing more. */
const LIMITED_BELOW = 20;
const EXCESS = 3;
/** One in this many nodes offers the guarded service; some of them must not call it themselves. */
const GUARDED_STRIDE = 3;

export interface RequestCounts {
  sent: number;
  answered: number;
  failed: number;
}

export class Workload {
  readonly counts: RequestCounts = { sent: 0, answered: 0, failed: 0 };
  readonly #fleet: Fleet;
  #number = 0;
  /** How often all nodes were asked at the end: again if the mesh did not stay converged. */
  #looks = 0;
  #isOver = false;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /** Writes the initial registrations to a machine's disk, before its first start. */
  furnish(host: Host): void {
    const { plan } = this.#fleet;
    const { limitPerSecond, guardedPerSecond } = plan.workload;
    const id = `n${host.index}`;
    const own = furnished(plan, host.index);
    if (limitPerSecond !== undefined && isLimited(host.index)) {
      own.push({ service: LIMITED_SERVICE, id });
    }
    if (guardedPerSecond !== undefined && host.index % GUARDED_STRIDE === 0) {
      own.push({ service: GUARDED_SERVICE, id });
    }
    for (const { service, id } of own) {
      const key = `default/${service}/${id}`;
      host.disk.putRegistration(key, instanceOf(plan, service, id));
      this.#fleet.emit({ kind: "registered", node: host.index, instance: key });
    }
  }

  /** Sends requests from now until `stop`. */
  start(): void {
    const { workload } = this.#fleet.plan;
    const { callsPerSecond = 0, guardedPerSecond = 0 } = workload;
    this.#startRequests();
    if (callsPerSecond > 0) this.#scheduleCall(1, callsPerSecond);
    if (guardedPerSecond > 0) this.#scheduleFor(GUARDED_SERVICE, 0x94a2, 1, guardedPerSecond);
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Sends requests again for a while, because callers remember what happened during the faults. */
  resume(forMs: number): void {
    const { world } = this.#fleet;
    this.#isOver = false;
    this.#startRequests();
    world.plan(world.now + forMs * 1_000, undefined, "workload", () => this.stop());
  }

  /** Makes every node send a request once more after the end of the workload. */
  askAll(): void {
    const { hosts, plan, world } = this.#fleet;
    const { services, callsPerSecond = 0 } = plan.workload;
    this.#looks += 1;
    const look = this.#looks;
    for (const { agent, index, isBroken } of hosts) {
      if (agent === undefined || isBroken) continue;
      world.plan(world.now, agent.lane, "workload", () => {
        if (services > 0) this.#get(agent, `s${index % services}`, undefined, LARGE_BYTES);
        if (callsPerSecond > 0) callTally(agent, `a${index % ACTORS}`, `last ${look}-${index}`);
      });
    }
  }

  #startRequests(): void {
    const { workload } = this.#fleet.plan;
    const { requestsPerSecond, burstsPerSecond = 0, services, limitPerSecond = 0 } = workload;
    if (requestsPerSecond > 0 && services > 0) this.#scheduleNext();
    if (burstsPerSecond > 0 && services > 0) this.#scheduleBurst(1, burstsPerSecond);
    // More than the service takes.
    if (limitPerSecond > 0) {
      const { requestsPerCrowd: crowd = 1 } = workload;
      this.#scheduleFor(LIMITED_SERVICE, 0x113d, 1, (limitPerSecond * EXCESS) / crowd, crowd);
    }
  }

  #scheduleNext(): void {
    const { world, plan } = this.#fleet;
    this.#number += 1;
    const drawn = drawRequest(plan, this.#number);
    world.plan(world.now + drawn.pauseUs, undefined, "workload", () => {
      if (this.#isOver) return;
      this.#send(drawn);
      this.#scheduleNext();
    });
  }

  /** A single caller that hammers a few instances, which is what exercises breakers and budgets. */
  #scheduleBurst(number: number, perSecond: number): void {
    const { world, hosts, plan } = this.#fleet;
    const { requestsPerBurst = BURST_REQUESTS } = plan.workload;
    const key = streamKey(plan.seed, 0xb057);
    const pauseUs = Math.ceil((2_000_000 / perSecond) * drawFloat(key, number * 2));
    world.plan(world.now + pauseUs, undefined, "workload", () => {
      if (this.#isOver) return;
      this.#scheduleBurst(number + 1, perSecond);
      const { agent } = hosts[drawBelow(key, 0, hosts.length)] as Host;
      if (agent === undefined || agent.lane.isPaused) return;
      const shared = `burst ${drawBelow(key, number * 2 + 1, BURST_KEYS)}`;
      world.plan(world.now, agent.lane, "workload", () => {
        for (let sent = 0; sent < requestsPerBurst; sent += 1) {
          this.#get(agent, "s0", shared, SHORT_BYTES);
        }
      });
    });
  }

  /** Sends requests for one service from random nodes; those of a crowd share a key. */
  #scheduleFor(service: string, salt: number, number: number, perSecond: number, crowd = 1): void {
    const { world, hosts, plan } = this.#fleet;
    const key = streamKey(plan.seed, salt);
    const pauseUs = Math.ceil((2_000_000 / perSecond) * drawFloat(key, number * 2));
    world.plan(world.now + pauseUs, undefined, "workload", () => {
      if (this.#isOver) return;
      this.#scheduleFor(service, salt, number + 1, perSecond, crowd);
      const { agent } = hosts[drawBelow(key, number * 2 + 1, hosts.length)] as Host;
      if (agent === undefined || agent.lane.isPaused) return;
      const shared = crowd > 1 ? "crowd" : undefined;
      world.plan(world.now, agent.lane, "workload", () => {
        for (let sent = 0; sent < crowd; sent += 1) this.#get(agent, service, shared, SHORT_BYTES);
      });
    });
  }

  /** Any node calls any actor; sometimes several call the same one. */
  #scheduleCall(number: number, perSecond: number): void {
    const { world, hosts, plan } = this.#fleet;
    const key = streamKey(plan.seed, 0xac70);
    const pauseUs = Math.ceil((2_000_000 / perSecond) * drawFloat(key, number * 4));
    world.plan(world.now + pauseUs, undefined, "workload", () => {
      if (this.#isOver) return;
      this.#scheduleCall(number + 1, perSecond);
      const actor = `a${drawBelow(key, number * 4 + 2, ACTORS)}`;
      const callers = drawFloat(key, number * 4 + 3) < CONTENDED_SHARE ? CONTENDERS : 1;
      const first = drawBelow(key, number * 4 + 1, hosts.length);
      for (let at = 0; at < callers; at += 1) {
        this.#call(hosts[(first + at) % hosts.length] as Host, actor, `c${number}-${at}`);
      }
    });
  }

  #call({ agent }: Host, actor: string, call: string): void {
    if (agent === undefined || agent.lane.isPaused) return;
    const { world } = this.#fleet;
    world.plan(world.now, agent.lane, "workload", () => callTally(agent, actor, call));
  }

  /** An application registers or removes an instance. */
  registration(event: EventOf<"register" | "deregister">): void {
    const { world, hosts, plan } = this.#fleet;
    const { agent } = hosts[event.node] as Host;
    if (agent === undefined || agent.lane.isPaused || agent.node.isLeaving) return;
    const { service, id, kind } = event;
    world.plan(world.now, agent.lane, "workload", () => {
      if (kind === "register") agent.register(instanceOf(plan, service, id));
      else agent.deregister(`default/${service}/${id}`);
    });
  }

  /** Sends many more requests from one node for a while. */
  overload({ node, forMs, requestsPerSecond, atMs }: EventOf<"overload">): void {
    const { world, plan, hosts } = this.#fleet;
    const { services } = plan.workload;
    if (services === 0 || requestsPerSecond <= 0) return;
    const key = streamKey(plan.seed, 0x07e2, atMs, node);
    const pauseUs = Math.ceil(1_000_000 / requestsPerSecond);
    const until = world.now + forMs * 1_000;
    const next = (number: number) => {
      if (this.#isOver || world.now > until) return;
      const { agent } = hosts[node] as Host;
      if (agent !== undefined && !agent.lane.isPaused) {
        const service = `s${drawBelow(key, number, Math.min(3, services))}`;
        world.plan(world.now, agent.lane, "workload", () =>
          this.#get(agent, service, undefined, SHORT_BYTES),
        );
      }
      world.plan(world.now + pauseUs, undefined, "workload", () => next(number + 1));
    };
    next(1);
  }

  #send(request: DrawnRequest): void {
    const { world, hosts } = this.#fleet;
    const { agent } = hosts[request.node] as Host;
    if (agent === undefined || agent.lane.isPaused) return;
    world.plan(world.now, agent.lane, "workload", () => {
      this.#lookUp(agent, request.service);
      this.#ask(agent, request);
    });
  }

  #lookUp(agent: SimAgent, service: string): void {
    const { fleet, host, node } = agent;
    const found = node.view().services.get(serviceKey("default", service))?.instances ?? [];
    fleet.emit({
      kind: "lookup",
      node: host.index,
      service: `default/${service}`,
      instances: found.map(({ id }) => `default/${service}/${id}`),
    });
  }

  #ask(agent: SimAgent, question: Question): void {
    this.counts.sent += 1;
    ask(agent, question, (isAnswered) => {
      this.counts[isAnswered ? "answered" : "failed"] += 1;
    });
  }

  /** Sends a request for which only the target matters. */
  #get(agent: SimAgent, service: string, key: string | undefined, responseBytes: number): void {
    const id = mix(this.#fleet.plan.seed, this.counts.sent);
    const payload = { id, requestBytes: 0, responseBytes };
    const workload = service === GUARDED_SERVICE ? TRUSTED_WORKLOAD : undefined;
    this.#ask(agent, { service, key, isIdempotent: true, payload, workload });
  }
}

function instanceOf(plan: Plan, service: string, id: string): InstanceEntry {
  return {
    namespace: "default",
    name: service,
    id,
    protocol: protocolOf(plan, service),
    ports: [80],
    address: "127.0.0.1:8080",
    version: "",
    weight: 1,
    tags: {},
  };
}

function isLimited(node: number): boolean {
  return node < LIMITED_BELOW && node % LIMITED_STRIDE === 0;
}
