/**
 * The stream of events in the mesh and on this agent, for people and scripts (`grapevine events`).
 * Events may be missed; the view has the authoritative state. A bounded history shows late
 * subscribers how the current state came about.
 */

/** Events kept for late subscribers. */
const HISTORY_MAX = 1_000;

export type MeshEventType =
  | "member.joined"
  | "member.alive"
  | "member.suspect"
  | "member.dead"
  | "member.left"
  | "member.revoked"
  | "member.replaced"
  | "member.leaving"
  | "member.maintenance"
  | "member.resumed"
  | "member.forgotten"
  | "instance.registered"
  | "instance.updated"
  | "instance.deregistered"
  | "instance.expired"
  | "instance.passing"
  | "instance.failing"
  | "instance.maintenance"
  | "instance.conflict"
  | "breaker.open"
  | "breaker.half-open"
  | "breaker.closed"
  | "policy.created"
  | "policy.changed"
  | "policy.deleted"
  | "link.opened"
  | "link.closed"
  | "agent.ready"
  | "agent.draining"
  | "agent.reloaded"
  | "certificates.revoked"
  | "certificate.issued"
  | "certificate.renewed"
  | "roots.changed"
  | "forward.added"
  | "forward.removed";

/** The subject of an event; fields that do not apply are absent. */
export interface MeshEventSubject {
  /** A member's name and id. */
  readonly member?: string;
  readonly memberId?: string;
  /** "namespace/name". */
  readonly service?: string;
  readonly instance?: string;
  /** Name of the agent that the instance runs on. */
  readonly agent?: string;
  /** "HTTPRoute shop/orders". */
  readonly policy?: string;
  readonly detail?: string;
}

export interface MeshEvent extends MeshEventSubject {
  /** Increases by one with each event since the agent started: a gap means missed events. */
  readonly seq: number;
  /** ISO 8601, UTC. */
  readonly time: string;
  readonly type: MeshEventType;
}

export class EventBus {
  readonly #wallMs: () => number;
  readonly #history: MeshEvent[] = [];
  readonly #subscribers = new Set<(event: MeshEvent) => void>();
  #seq = 0;

  constructor(wallMs: () => number) {
    this.#wallMs = wallMs;
  }

  publish(type: MeshEventType, subject: MeshEventSubject): void {
    this.#seq += 1;
    const time = new Date(this.#wallMs()).toISOString();
    const event: MeshEvent = { seq: this.#seq, time, type, ...subject };
    this.#history.push(event);
    if (this.#history.length > HISTORY_MAX) this.#history.shift();
    for (const subscriber of this.#subscribers) subscriber(event);
  }

  /** Calls `subscriber` for each new event until the returned function is called. */
  subscribe(subscriber: (event: MeshEvent) => void): () => void {
    this.#subscribers.add(subscriber);
    return () => this.#subscribers.delete(subscriber);
  }

  /** The newest `last` events, oldest first. */
  recent(last: number): readonly MeshEvent[] {
    return last <= 0 ? [] : this.#history.slice(-last);
  }
}
