/** Session persistence of a rule, in both published versions of the API. */
import { hash32 } from "../../core/hash.ts";
import { targetText } from "../../core/http/syntax.ts";
import type { Backend } from "../../core/router/routing.ts";
import type { SessionRule } from "../../core/router/sessions.ts";
import { durationMs } from "../documents/duration.ts";
import type { SessionSpec } from "../documents/references.ts";
import type { RequestFacts } from "./request-facts.ts";

export function readSession(
  spec: SessionSpec,
  rule: string,
  backends: readonly Backend[],
): SessionRule {
  const { type = "Cookie", sessionName, absoluteTimeout, idleTimeout } = spec;
  const { cookie = {}, cookieConfig = {}, header } = spec;
  const isCookie = type === "Cookie";
  const given = isCookie ? cookie.name : header?.name;
  return {
    rule,
    kind: isCookie ? "cookie" : "header",
    name: given ?? sessionName ?? `session-${hash32(rule).toString(16)}`,
    path: targetText(cookie.path ?? "/"),
    lifeMs: durationMs(absoluteTimeout ?? "0s"),
    idleMs: durationMs(idleTimeout ?? "0s"),
    isPermanent: (cookie.lifetimeType ?? cookieConfig.lifetimeType) === "Permanent",
    backends,
  };
}

/** Returns the session token sent by the client, if any. */
export function sessionToken({ kind, name }: SessionRule, facts: RequestFacts): string | undefined {
  return kind === "header" ? facts.header(name.toLowerCase()) : cookieOf(name, facts);
}

export function cookieOf(name: string, facts: RequestFacts): string | undefined {
  for (const part of facts.header("cookie")?.split(/[;,]/) ?? []) {
    const equals = part.indexOf("=");
    if (part.slice(0, equals).trim() === name) return part.slice(equals + 1).trim();
  }
  return undefined;
}
