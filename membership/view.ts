/**
 * Builds the snapshots that the rest of the node reads: members from the failure detector,
 * described by their documents, and services from the documents of members that are present. A
 * service that was only offered by members now dead or gone stays in the view without instances for
 * as long as their documents are stored, so that callers learn that it is down, not that the name
 * does not exist.
 *
 * Only what was touched is rebuilt, and unchanged results keep their object identity, so that
 * readers can compare by reference. This matters when a new node learns of ten thousand owners in
 * small batches and most services change with each of them. The previous document of a restarted
 * member stays in effect until the new one arrives, because its registrations are persisted and
 * will return.
 */

import { serviceKey } from "../core/names.ts";
import { readKeptCertificate } from "../core/trust/certificate.ts";
import type { Millis, NodeId, ServiceKey, ServiceProtocol } from "../core/types.ts";
import {
  compareInstances,
  type InstanceView,
  type MemberView,
  type MeshView,
  type ServiceDeclaration,
  type ServiceView,
} from "../core/view.ts";
import { DeclaredServices } from "./declared-services.ts";
import type { MemberRow } from "./detector/member-rows.ts";
import type { InstanceEntry, OwnerDocument } from "./directory/document.ts";
import { instanceKey } from "./directory/document-fields.ts";
import { LayeredMap } from "./view-map.ts";

/** The part of a member row that views show. */
export type ViewedRow = Omit<MemberRow, "accuser" | "basis" | "accusers">;

/** The part of the directory that views are built from. */
export interface DirectoryReader {
  get(owner: NodeId): OwnerDocument | undefined;
  failing(owner: NodeId): ReadonlySet<string>;
}

/** The visible instances of an owner, and what they were built from. */
interface Offer {
  readonly document: OwnerDocument;
  readonly failing: ReadonlySet<string>;
  readonly external: readonly InstanceEntry[];
  /** By instance key. */
  readonly instances: ReadonlyMap<string, InstanceView>;
}

const NONE_EXTERNAL: readonly InstanceEntry[] = [];

export class ViewBuilder {
  readonly #directory: DirectoryReader;
  readonly #rows = new Map<NodeId, ViewedRow>();
  readonly #offered = new Map<NodeId, Offer>();
  /** The visible instances by service and owner. */
  readonly #byService = new Map<ServiceKey, Map<NodeId, readonly InstanceView[]>>();
  /** All instances of a service in order, before conflicts are flagged. */
  readonly #inOrder = new Map<ServiceKey, readonly InstanceView[]>();
  /** Protocols of services offered by owners that are now dead or gone, by service and owner. */
  readonly #former = new Map<ServiceKey, Map<NodeId, ServiceProtocol>>();
  readonly #formerOf = new Map<NodeId, ReadonlySet<ServiceKey>>();
  /** Caches copies with the conflict flag, so that they keep their object identity, too. */
  readonly #flagged = new WeakMap<InstanceView, InstanceView>();
  /** Servers outside the mesh, which every node reaches directly. */
  #external: readonly InstanceEntry[] = [];
  #members = LayeredMap.empty<NodeId, MemberView>();
  #leavers: ReadonlySet<NodeId> = new Set();
  readonly #declared = new DeclaredServices();
  #registered = LayeredMap.empty<ServiceKey, ServiceView>();
  /** The registered services, with what policies declare. */
  #services = LayeredMap.empty<ServiceKey, ServiceView>();
  #view: MeshView;

  constructor(options: { readonly self: NodeId; readonly directory: DirectoryReader }) {
    this.#directory = options.directory;
    const { self } = options;
    this.#view = this.#next(0, self);
  }

  /** Takes effect with the next update, as instances of this node. */
  setExternal(entries: readonly InstanceEntry[]): void {
    this.#external = entries;
  }

  /** Takes effect with the next update. Returns whether anything has changed. */
  setDeclared(declarations: readonly ServiceDeclaration[]): boolean {
    return this.#declared.replace(declarations);
  }

  /**
   * Updates the view from all members (undefined if none has changed) and the owners whose
   * documents or vitals may have changed. Returns the same view if there is no visible change.
   */
  update(rows: readonly ViewedRow[] | undefined, touched: Iterable<NodeId>, now: Millis): MeshView {
    if (rows === undefined) return this.apply([], [], touched, now);
    const changed = rows.filter((row) => !isSameRow(this.#rows.get(row.id), row));
    const present = new Set(rows.map((row) => row.id));
    const removed = [...this.#rows.keys()].filter((id) => !present.has(id));
    return this.apply(changed, removed, touched, now);
  }

  /** Like update, for callers that know which members have changed and which were removed. */
  apply(
    changed: readonly ViewedRow[],
    removed: readonly NodeId[],
    touched: Iterable<NodeId>,
    now: Millis,
  ): MeshView {
    const owners = new Set(touched);
    for (const row of changed) {
      this.#rows.set(row.id, row);
      owners.add(row.id);
    }
    for (const id of removed) {
      this.#rows.delete(id);
      owners.add(id);
    }
    const members = new Map<NodeId, MemberView | undefined>();
    const services: Touched = new Map();
    for (const owner of owners) this.#rebuildOwner(owner, now, members, services);
    const rebuilt = this.#rebuildServices(services);
    if (members.size === 0 && rebuilt.size === 0) return this.#view;
    this.#members = this.#members.with(members);
    this.#leavers = leaversAfter(this.#leavers, members);
    this.#services = this.#services.with(rebuilt);
    this.#view = this.#next(this.#view.version + 1, this.#view.self);
    return this.#view;
  }

  /** Returns the services of the view that have changed. */
  #rebuildServices(touched: Touched): ReadonlyMap<ServiceKey, ServiceView | undefined> {
    const registered = new Map<ServiceKey, ServiceView | undefined>();
    for (const [key, changedOwners] of touched) {
      const service = this.#rebuildService(key, changedOwners);
      if (service !== this.#registered.get(key)) registered.set(key, service);
    }
    this.#registered = this.#registered.with(registered);
    const isExternal = (key: ServiceKey) =>
      this.#external.some(({ namespace, name }) => serviceKey(namespace, name) === key);
    const rebuilt = new Map<ServiceKey, ServiceView | undefined>();
    for (const key of this.#declared.affectedBy(registered.keys())) {
      const service = this.#declared.build(key, this.#registered, isExternal);
      if (service !== this.#services.get(key)) rebuilt.set(key, service);
    }
    return rebuilt;
  }

  #next(version: number, self: NodeId): MeshView {
    const [members, leavers, services] = [this.#members, this.#leavers, this.#services];
    return { version, self, members, leavers, services };
  }

  #rebuildOwner(
    owner: NodeId,
    now: Millis,
    members: Map<NodeId, MemberView | undefined>,
    services: Touched,
  ): void {
    const row = this.#rows.get(owner);
    const document = this.#directory.get(owner);
    const previous = this.#members.get(owner);
    const member = row === undefined ? undefined : memberView(row, document);
    if (!isSameFlat(previous, member)) members.set(owner, member);
    const isDown = row !== undefined && (row.state === "dead" || row.state === "left");
    const isThere = row !== undefined && !isDown;
    this.#remember(owner, isDown ? document : undefined, services);
    this.#offer(owner, isThere ? document : undefined, now, services);
  }

  /** Updates the services remembered for an owner that is down. */
  #remember(owner: NodeId, document: OwnerDocument | undefined, services: Touched): void {
    const before = this.#formerOf.get(owner);
    if (before === undefined && document === undefined) return;
    for (const key of before ?? []) {
      const owners = this.#former.get(key);
      owners?.delete(owner);
      if (owners?.size === 0) this.#former.delete(key);
      touch(services, key, owner);
    }
    this.#formerOf.delete(owner);
    if (document === undefined || document.instances.length === 0) return;
    const offered = new Set<ServiceKey>();
    for (const { namespace, name, protocol } of document.instances) {
      const key = serviceKey(namespace, name);
      const owners = this.#former.get(key) ?? new Map<NodeId, ServiceProtocol>();
      this.#former.set(key, owners.set(owner, protocol));
      offered.add(key);
      touch(services, key, owner);
    }
    this.#formerOf.set(owner, offered);
  }

  /** Replaces the instances of an owner and collects the services that this changes. */
  #offer(owner: NodeId, document: OwnerDocument | undefined, now: Millis, services: Touched): void {
    const before = this.#offered.get(owner);
    if (before === undefined && document === undefined) return;
    const failing = this.#directory.failing(owner);
    const isOwn = owner === this.#view.self && document !== undefined;
    const external = isOwn ? this.#external : NONE_EXTERNAL;
    const isSameSource = document === before?.document && failing === before?.failing;
    if (isSameSource && external === before?.external) return;
    const previous = before?.instances;
    const offered = new Map<string, InstanceView>();
    const touched = new Map<ServiceKey, InstanceView[]>();
    for (const entry of [...(document?.instances ?? []), ...external]) {
      const key = instanceKey(entry);
      const known = previous?.get(key);
      const since = known?.since ?? now;
      // Maintenance of this host does not affect servers elsewhere.
      const host = external.includes(entry) ? { ...document, maintenance: undefined } : document;
      const fresh = instanceView(entry, host as HostFacts, failing.has(key), since);
      const isSame = known !== undefined && isSameInstance(known, fresh);
      offered.set(key, isSame ? known : fresh);
      if (!isSame) touched.set(fresh.service, []);
    }
    for (const [key, known] of previous ?? []) {
      if (!offered.has(key)) touched.set(known.service, []);
    }
    if (offered.size === 0 || document === undefined) this.#offered.delete(owner);
    else this.#offered.set(owner, { document, failing, external, instances: offered });
    if (touched.size === 0) return;
    for (const instance of offered.values()) touched.get(instance.service)?.push(instance);
    for (const [service, instances] of touched) {
      touch(services, service, owner);
      this.#index(service, owner, instances);
    }
  }

  #index(service: ServiceKey, owner: NodeId, instances: readonly InstanceView[]): void {
    const agents = this.#byService.get(service) ?? new Map<NodeId, readonly InstanceView[]>();
    if (instances.length === 0) agents.delete(owner);
    else agents.set(owner, instances);
    if (agents.size === 0) this.#byService.delete(service);
    else this.#byService.set(service, agents);
  }

  #rebuildService(key: ServiceKey, changed: ReadonlySet<NodeId>): ServiceView | undefined {
    const instances = this.#reorder(key, changed);
    const [first] = instances;
    const protocol = first?.protocol ?? this.#former.get(key)?.values().next().value;
    if (protocol === undefined) return undefined;
    const known = this.#registered.get(key);
    if (first === undefined && known?.instances.length === 0 && known.protocol === protocol) {
      return known;
    }
    const slash = key.indexOf("/");
    return {
      key,
      namespace: key.slice(0, slash),
      name: key.slice(slash + 1),
      protocol,
      instances: instances.map((instance, at) =>
        instances[at - 1]?.id === instance.id ? this.#asConflict(instance) : instance,
      ),
    };
  }

  /** The service's instances in order, with those of the changed owners replaced. */
  #reorder(key: ServiceKey, changed: ReadonlySet<NodeId>): readonly InstanceView[] {
    const byOwner = this.#byService.get(key);
    const before = this.#inOrder.get(key) ?? [];
    if (byOwner === undefined) {
      this.#inOrder.delete(key);
      return [];
    }
    const kept = before.filter(({ agent }) => !changed.has(agent));
    const fresh = [...changed].flatMap((owner) => byOwner.get(owner) ?? []);
    const instances = merged(kept, fresh.sort(compareInstances));
    this.#inOrder.set(key, instances);
    return instances;
  }

  /** If two agents register the same instance id, the smaller NodeId wins on every node. */
  #asConflict(instance: InstanceView): InstanceView {
    const known = this.#flagged.get(instance);
    if (known !== undefined) return known;
    const flagged = { ...instance, conflict: true };
    this.#flagged.set(instance, flagged);
    return flagged;
  }
}

/** Returns the same set if these changes of members do not affect it. */
export function leaversAfter(
  before: ReadonlySet<NodeId>,
  members: ReadonlyMap<NodeId, MemberView | undefined>,
): ReadonlySet<NodeId> {
  let leavers: Set<NodeId> | undefined;
  for (const [id, member] of members) {
    const isLeaver = member?.leaving === true || member?.maintenance !== undefined;
    if (isLeaver === before.has(id)) continue;
    leavers ??= new Set(before);
    if (isLeaver) leavers.add(id);
    else leavers.delete(id);
  }
  return leavers ?? before;
}

/** Services to rebuild, each with the owners that changed. */
type Touched = Map<ServiceKey, Set<NodeId>>;

function touch(services: Touched, key: ServiceKey, owner: NodeId): void {
  const owners = services.get(key);
  if (owners === undefined) services.set(key, new Set([owner]));
  else owners.add(owner);
}

/** Merges two sorted lists. */
function merged(
  one: readonly InstanceView[],
  other: readonly InstanceView[],
): readonly InstanceView[] {
  if (other.length === 0) return one;
  const all: InstanceView[] = [];
  let at = 0;
  for (const instance of one) {
    for (let next = other[at]; next !== undefined; next = other[at]) {
      if (compareInstances(next, instance) > 0) break;
      all.push(next);
      at += 1;
    }
    all.push(instance);
  }
  for (; at < other.length; at += 1) all.push(other[at] as InstanceView);
  return all;
}

function memberView(row: ViewedRow, document: OwnerDocument | undefined): MemberView {
  return {
    id: row.id,
    name: document?.name ?? "",
    state: row.state,
    leaving: row.leaving,
    maintenance: document?.maintenance,
    self: row.self,
    bind: row.bind === "" ? (document?.bind ?? "") : row.bind,
    link: document?.link ?? "",
    zone: document?.zone ?? "",
    region: document?.region ?? "",
    certifiedRegion: document?.region
      ? (readKeptCertificate(document.certificate)?.region ?? "")
      : "",
    kinds: document?.kinds,
    epoch: row.epoch,
    incarnation: row.incarnation,
    version: document?.version ?? "",
    since: row.since,
  };
}

type HostFacts = Pick<OwnerDocument, "owner" | "name" | "epoch" | "zone" | "region"> & {
  readonly maintenance?: string | undefined;
};

function instanceView(
  entry: InstanceEntry,
  document: HostFacts,
  isFailing: boolean,
  since: Millis,
): InstanceView {
  const maintenance = document.maintenance ?? entry.maintenance;
  const checked = isFailing ? "failing" : "passing";
  return {
    id: entry.id,
    service: serviceKey(entry.namespace, entry.name),
    agent: document.owner,
    agentName: document.name,
    agentEpoch: document.epoch,
    protocol: entry.protocol,
    ports: entry.ports,
    address: entry.address,
    version: entry.version,
    weight: entry.weight,
    tags: entry.tags,
    health: maintenance === undefined ? checked : "maintenance",
    hasCheck: entry.hasCheck,
    maintenance,
    zone: document.zone,
    region: document.region,
    since,
    conflict: false,
  };
}

function isSameRow(one: ViewedRow | undefined, other: ViewedRow): boolean {
  return (
    one !== undefined &&
    one.state === other.state &&
    one.leaving === other.leaving &&
    one.self === other.self &&
    one.epoch === other.epoch &&
    one.incarnation === other.incarnation &&
    one.bind === other.bind &&
    one.since === other.since
  );
}

/** Compares members, whose fields are all primitive values. */
function isSameFlat(one: MemberView | undefined, other: MemberView | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  const keys = Object.keys(one) as (keyof MemberView)[];
  return keys.every((key) => one[key] === other[key]);
}

function isSameInstance(one: InstanceView, other: InstanceView): boolean {
  return (
    one.agentName === other.agentName &&
    one.agentEpoch === other.agentEpoch &&
    one.protocol === other.protocol &&
    one.address === other.address &&
    one.version === other.version &&
    one.weight === other.weight &&
    one.health === other.health &&
    one.hasCheck === other.hasCheck &&
    one.maintenance === other.maintenance &&
    one.zone === other.zone &&
    one.region === other.region &&
    one.ports.length === other.ports.length &&
    one.ports.every((port, at) => port === other.ports[at]) &&
    isSameTags(one.tags, other.tags)
  );
}

function isSameTags(
  one: Readonly<Record<string, string>>,
  other: Readonly<Record<string, string>>,
): boolean {
  const keys = Object.keys(one);
  return (
    keys.length === Object.keys(other).length &&
    keys.every((key) => Object.hasOwn(other, key) && one[key] === other[key])
  );
}
