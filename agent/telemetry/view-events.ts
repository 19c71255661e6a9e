/**
 * Derives events about members and instances from the difference between consecutive views, so that
 * events can never contradict the view.
 */

import { getOrCreate } from "../../core/collections/maps.ts";
import type { NodeId } from "../../core/types.ts";
import type { InstanceView, MemberView, MeshView } from "../../core/view.ts";
import { FOUND_DETAIL } from "../../observe/changes.ts";
import { placeOf } from "../../observe/roster.ts";
import { type Standing, Standings } from "../../observe/standing.ts";
import type { MeshEventSubject, MeshEventType } from "./events.ts";

export type Publish = (type: MeshEventType, subject: MeshEventSubject) => void;

/** Findings take their start from these events, so they are published even if they are no news. */
const DATING: ReadonlySet<MeshEventType> = new Set([
  "instance.failing",
  "instance.passing",
  "instance.conflict",
]);

export interface ViewEventSources {
  /** The agent is still learning what the mesh looked like before it started. */
  isStarting(): boolean;
  isRevoked(member: NodeId): boolean;
  /** The members that an earlier run of this agent knew. */
  readonly acquaintances: Iterable<NodeId>;
}

export class ViewEvents {
  readonly #onEvent: Publish;
  readonly #sources: ViewEventSources;
  /** The acquaintances that have not appeared yet, which may take until a partition heals. */
  readonly #awaited: Set<NodeId>;
  /** Those that appear in the view that is being compared. */
  readonly #found = new Set<NodeId>();
  /** The members that were last reported as revoked or replaced. Bounded by the members in the view. */
  readonly #dismissed = new Map<NodeId, Standing>();
  #view: MeshView | undefined;
  /**
   * The instances of members that are dead or have left. They are not deregistered, because they
   * return with their member. Bounded by the members in the view.
   */
  readonly #away = new Map<NodeId, Map<string, InstanceView>>();

  constructor(publish: Publish, sources: ViewEventSources) {
    this.#onEvent = publish;
    this.#sources = sources;
    this.#awaited = new Set(sources.acquaintances);
  }

  /** Publishes the differences, members first, in the order of the newer view. */
  onView(after: MeshView, before: MeshView): void {
    this.#found.clear();
    this.#view = after;
    if (before.members !== after.members) {
      const standings = new Standings(after, this.#sources.isRevoked);
      for (const member of after.members.values()) {
        if (member.name !== "" && this.#awaited.delete(member.id)) this.#found.add(member.id);
        this.#publishMember(before.members.get(member.id), member, standings.of(member));
      }
      this.#publishDismissals(after, standings);
    }
    if (before.services !== after.services) this.#publishServices(before, after);
    if (before.members === after.members) return;
    for (const member of before.members.values()) {
      if (after.members.has(member.id)) continue;
      this.#away.delete(member.id);
      this.#dismissed.delete(member.id);
      this.#publish(member.id, "member.forgotten", memberSubject(member));
    }
    this.#publishNotReturned(after);
  }

  /** A revocation does not change the view until the member has missed some probes. */
  onRevocations(): void {
    if (this.#view === undefined) return;
    this.#found.clear();
    this.#publishDismissals(this.#view, new Standings(this.#view, this.#sources.isRevoked));
  }

  /** Whether the member was reported as revoked or replaced, which explains its silence. */
  isDismissed(member: NodeId): boolean {
    return this.#dismissed.has(member);
  }

  /** What an agent learns at its start has happened earlier, and the others have reported it then. */
  #publish(member: NodeId, type: MeshEventType, subject: MeshEventSubject): void {
    if (!this.#sources.isStarting() && !this.#found.has(member)) this.#onEvent(type, subject);
    else if (DATING.has(type)) this.#onEvent(type, { ...subject, detail: FOUND_DETAIL });
  }

  #publishDismissals(view: MeshView, standings: Standings): void {
    for (const member of view.members.values()) {
      const standing = standings.of(member);
      const reported = this.#dismissed.get(member.id);
      if (standing === (reported ?? member.state)) continue;
      if (standing === member.state) this.#dismissed.delete(member.id);
      else this.#dismissed.set(member.id, standing);
      this.#publish(member.id, `member.${standing}`, memberSubject(member));
    }
  }

  #publishMember(before: MemberView | undefined, after: MemberView, standing: Standing): void {
    if (before === after) return;
    // A member that has said goodbye has left, whoever takes its name.
    const isOrdinary = standing === after.state || after.state === "left";
    if (!after.self && isOrdinary && !this.isDismissed(after.id)) this.#publishState(before, after);
    const { maintenance } = after;
    if (maintenance === before?.maintenance) return;
    const subject = memberSubject(after);
    if (maintenance === undefined) this.#publish(after.id, "member.resumed", subject);
    else this.#publish(after.id, "member.maintenance", { ...subject, ...reasonOf(maintenance) });
  }

  /** A member is announced only once its document, which has its name, has arrived. */
  #publishState(before: MemberView | undefined, after: MemberView): void {
    if (after.name === "") return;
    const subject = memberSubject(after);
    const known = before?.name === "" ? undefined : before;
    if (known === undefined) {
      this.#publish(after.id, "member.joined", subject);
      if (after.state !== "alive") this.#publish(after.id, `member.${after.state}`, subject);
    } else if (known.state !== after.state) {
      this.#publish(after.id, `member.${after.state}`, subject);
    }
    if (after.leaving && known?.leaving !== true && after.state !== "left") {
      this.#publish(after.id, "member.leaving", subject);
    }
  }

  #publishServices(before: MeshView, after: MeshView): void {
    for (const service of after.services.values()) {
      const earlier = before.services.get(service.key);
      if (earlier === service) continue;
      this.#publishInstances(earlier?.instances ?? [], service.instances, after);
    }
    for (const [key, service] of before.services) {
      if (!after.services.has(key)) this.#publishInstances(service.instances, [], after);
    }
  }

  #publishInstances(
    before: readonly InstanceView[],
    after: readonly InstanceView[],
    view: MeshView,
  ): void {
    const earlier = new Map(before.map((instance) => [placeOf(instance), instance]));
    for (const instance of after) {
      const place = placeOf(instance);
      const known = earlier.get(place) ?? this.#takeAway(instance.agent, place);
      earlier.delete(place);
      if (known !== instance) this.#publishInstance(known, instance);
    }
    for (const [place, gone] of earlier) {
      if (isSelected(gone)) continue;
      if (isUp(view.members.get(gone.agent))) {
        this.#publish(gone.agent, "instance.deregistered", instanceSubject(gone));
      } else {
        getOrCreate(this.#away, gone.agent, () => new Map()).set(place, gone);
      }
    }
  }

  #publishInstance(known: InstanceView | undefined, instance: InstanceView): void {
    const subject = instanceSubject(instance);
    if (!isSelected(instance)) {
      if (known === undefined) this.#publish(instance.agent, "instance.registered", subject);
      else if (changed(known, instance)) this.#publish(instance.agent, "instance.updated", subject);
    }
    const healthBefore = known?.health ?? "passing";
    if (instance.health !== healthBefore) {
      this.#publish(instance.agent, `instance.${instance.health}`, {
        ...subject,
        ...reasonOf(instance.maintenance),
      });
    }
    if (instance.conflict && known?.conflict !== true)
      this.#publish(instance.agent, "instance.conflict", subject);
  }

  /** Removes and returns the instance as it was when its member disappeared. */
  #takeAway(agent: NodeId, place: string): InstanceView | undefined {
    const away = this.#away.get(agent);
    const known = away?.get(place);
    away?.delete(place);
    return known;
  }

  /** Deregisters instances that did not return with their member. */
  #publishNotReturned(view: MeshView): void {
    for (const [agent, instances] of this.#away) {
      const member = view.members.get(agent);
      if (!isUp(member) || member?.name === "") continue;
      this.#away.delete(agent);
      for (const gone of instances.values()) {
        this.#publish(gone.agent, "instance.deregistered", instanceSubject(gone));
      }
    }
  }
}

function isUp(member: MemberView | undefined): boolean {
  return member?.state === "alive" || member?.state === "suspect";
}

/** A Service object shows the instance once more, under a name that nobody has registered. */
function isSelected({ service, registered }: InstanceView): boolean {
  return registered !== undefined && registered.service !== service;
}

function changed(before: InstanceView, after: InstanceView): boolean {
  return (
    before.address !== after.address ||
    before.protocol !== after.protocol ||
    before.version !== after.version ||
    before.weight !== after.weight ||
    before.ports.join() !== after.ports.join() ||
    JSON.stringify(before.tags) !== JSON.stringify(after.tags)
  );
}

function memberSubject(member: MemberView): MeshEventSubject {
  const { id: memberId, name } = member;
  return name === "" ? { memberId } : { member: name, memberId };
}

export function instanceSubject(instance: InstanceView): MeshEventSubject {
  const agent = instance.agentName === "" ? instance.agent : instance.agentName;
  return { service: instance.service, instance: instance.id, agent };
}

/** The reason for maintenance, if one was given. */
function reasonOf(maintenance: string | undefined): Pick<MeshEventSubject, "detail"> {
  return maintenance === undefined || maintenance === "" ? {} : { detail: maintenance };
}
