/** The input of the verdict's rules. */
import type { Finding } from "./contract.ts";
import type { Part } from "./part.ts";
import type { ReportedEvent } from "./report.ts";
import type { JudgedService } from "./services.ts";
import type { Sum } from "./sum.ts";
import type { KnownNode, Surroundings } from "./surroundings.ts";
import type { Tally } from "./tally.ts";

export interface Validity {
  readonly notBefore: number;
  readonly notAfter: number;
  /** Set if an issuer has signed the certificate. */
  readonly delegation?: object | undefined;
}

/** A fault that an operator has injected. */
export interface Drill {
  readonly name: string;
  readonly services: readonly string[];
  /** "10% of the attempts answered with 503" */
  readonly effect: string;
  readonly since: number;
  readonly until: number;
  /** The command that ends it, if that is not `grapevine policy delete`. */
  readonly ending?: string;
}

/** A change of a policy that came into force lately. */
export interface AppliedChange {
  readonly at: number;
  readonly kind: string;
  /** "HTTPRoute shop/orders". */
  readonly policy: string;
  readonly change: "created" | "changed" | "deleted";
  readonly signer: string;
  /** What it affects, before or after: "shop/orders", or "shop/*". */
  readonly services: readonly string[];
  /** The command that undoes it. */
  readonly undo: string;
  /** When the object returned to what it was before. */
  readonly undoneAt: number | null;
}

export interface Facts {
  readonly at: number;
  readonly surroundings: Surroundings;
  readonly services: readonly JudgedService[];
  readonly tally: Tally;
  /** What is known of each agent, by name. */
  readonly parts: ReadonlyMap<string, Part>;
  /** Of the agent that answers, the oldest first. */
  readonly events: readonly ReportedEvent[];
  /** By the name of the node. */
  readonly certificates: ReadonlyMap<string, Validity>;
  readonly drills: readonly Drill[];
  /** The oldest first. */
  readonly policyChanges: readonly AppliedChange[];
  /** Unmet requirements, unserved listeners and certificates that end; these are known only for the present. */
  readonly violations: readonly Finding[];
  readonly troubleSince: (
    what: keyof Sum & ("breakdowns" | "failures" | "refused" | "limited" | "unretried"),
    service: string,
    /** Counts only the requests at this instance, or of this caller. */
    only?: { readonly instance?: string; readonly from?: string },
  ) => number;
  readonly slowSince: (service: string, instance: string, limitMs: number) => number;
}

export type FindingsOf = (facts: Facts) => readonly Finding[];

/** When an event of this type last happened to the subject; the moment itself if it is not known. */
export function eventTime(
  { events, at }: Facts,
  type: string,
  subject: string,
  service = "",
): number {
  const found = events.findLast(
    (event) =>
      event.at <= at &&
      event.type === type &&
      event.subject === subject &&
      event.service === service,
  );
  return found?.at ?? at;
}

/** The node does not answer queries, although no node considers it dead. */
export function isSilent({ state }: KnownNode, part: Part | undefined): boolean {
  if (part === undefined || state === "dead" || state === "left") return false;
  // One that never answered is not given a second chance: `status` asks only once.
  return part.missed >= 2 || (part.missed === 1 && part.condition === undefined);
}
