/**
 * Session affinity: a client returns a token that identifies the instance that answered its first
 * request. The token contains hashes of the rule and the instance, so it reveals nothing, and rules
 * never share sessions. A client can only select instances that the rule routes to anyway.
 */
import { hash32 } from "../hash.ts";
import type { HeaderEdit } from "../http/header-edits.ts";
import type { ServiceKey, WallMillis } from "../types.ts";
import type { InstanceView, MeshView } from "../view.ts";
import type { Backend } from "./routing.ts";

export interface SessionRule {
  /** Identifies the rule that the sessions belong to. */
  readonly rule: string;
  readonly kind: "cookie" | "header";
  /** The name of the cookie or header. */
  readonly name: string;
  readonly path: string;
  /** 0: no limit; the session lasts as long as the client keeps the token. */
  readonly lifeMs: number;
  readonly idleMs: number;
  /** The cookie persists after the browser session. */
  readonly isPermanent: boolean;
  /** All backends of the rule, including those without weight. */
  readonly backends: readonly Backend[];
}

/** A request of a rule with sessions. */
export interface Session {
  readonly rule: SessionRule;
  /** The client's token; undefined on its first request. */
  readonly token: string | undefined;
}

export interface PinnedInstance extends Backend {
  readonly instance: string;
}

const TOKEN = /^([0-9a-f]{8})([0-9a-f]{8})\.([0-9a-z]{1,9})\.([0-9a-z]{1,9})$/;

/**
 * Returns the instance of the client's session; undefined if the session has expired or the
 * instance is gone.
 */
export function pinnedInstance(
  { rule, token }: Session,
  view: MeshView,
  wall: WallMillis,
): PinnedInstance | undefined {
  const [, owner, wanted, begun = "", used = ""] = TOKEN.exec(token ?? "") ?? [];
  if (owner !== hashOf(rule.rule)) return undefined;
  const seconds = wall / 1000;
  if (rule.lifeMs > 0 && seconds > parse(begun) + rule.lifeMs / 1000) return undefined;
  if (rule.idleMs > 0 && seconds > parse(used) + rule.idleMs / 1000) return undefined;
  for (const { service, port } of rule.backends) {
    const found = view.services
      .get(service)
      ?.instances.find((each) => instanceHash(service, each.id) === wanted);
    if (found !== undefined && isUsable(found, view)) return { service, port, instance: found.id };
  }
  return undefined;
}

/** Adds the token to the response, unless the client already has it. */
export function sessionEdits(
  { rule, token = "" }: Session,
  service: ServiceKey,
  instance: string,
  wall: WallMillis,
): readonly HeaderEdit[] {
  const now = Math.floor(wall / 1000).toString(36);
  const [, owner, known, begun] = TOKEN.exec(token) ?? [];
  const wanted = instanceHash(service, instance);
  const isKnown = owner === hashOf(rule.rule) && known === wanted;
  if (isKnown && rule.idleMs === 0) return [];
  const value = `${hashOf(rule.rule)}${wanted}.${isKnown ? begun : now}.${now}`;
  if (rule.kind === "header") return [{ kind: "set", name: rule.name, value }];
  const age = rule.isPermanent ? `; Max-Age=${Math.ceil(rule.lifeMs / 1000)}` : "";
  const cookie = `${rule.name}=${value}; Path=${rule.path}${age}; HttpOnly; SameSite=Lax`;
  return [{ kind: "append", name: "Set-Cookie", value: cookie }];
}

export function isUsable({ agent, health, conflict }: InstanceView, view: MeshView): boolean {
  const state = view.members.get(agent)?.state;
  return health === "passing" && !conflict && (state === "alive" || state === "suspect");
}

function instanceHash(service: ServiceKey, id: string): string {
  return hashOf(`${service}/${id}`);
}

function hashOf(text: string): string {
  return hash32(text).toString(16).padStart(8, "0");
}

function parse(seconds: string): number {
  return Number.parseInt(seconds, 36);
}
