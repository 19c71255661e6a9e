/** One rule of a route, applied to the requests that it matches. */
import type {
  AttemptLimits,
  Backend,
  BackendCheck,
  DirectAnswer,
  RouteDecision,
  RouteNote,
  RoutePreview,
} from "../../core/router/routing.ts";
import type { PinnedInstance, Session, SessionRule } from "../../core/router/sessions.ts";
import type { Random } from "../../core/seams.ts";
import type { ServiceKey } from "../../core/types.ts";
import { durationMs } from "../documents/duration.ts";
import type { RuleSpec } from "../documents/routes.ts";
import type { ResolveBackend } from "./backends.ts";
import { type Filters, readFilters } from "./filters.ts";
import { modifiedTarget } from "./paths.ts";
import { redirect } from "./redirect.ts";
import type { RequestFacts } from "./request-facts.ts";
import { readSession, sessionToken } from "./session.ts";
import { Split } from "./split.ts";

const RETRIES_DEFAULT = 1;
const BACKOFF_DEFAULT_MS = 25;

interface Share {
  /** Undefined if the reference is invalid; its share of requests then fails. */
  readonly backend: Backend | undefined;
  readonly filters: Filters | undefined;
}

export class Rule {
  /** Such as "HTTPRoute shop/orders, rule canary". */
  readonly title: string;
  /** Why the rule is closed, whichever services exist. */
  readonly #fault: string | undefined;
  /** Those with weight. */
  readonly #targets: readonly Backend[];
  readonly #redirects: boolean;
  readonly #filters: Filters;
  /** Including those without weight, whose sessions continue. */
  readonly #backends: readonly Share[];
  readonly #split: Split<Share>;
  readonly #limits: AttemptLimits;
  readonly #session: SessionRule | undefined;
  /** Such as "shop/orders 95%, shop/orders-v2 5%". */
  readonly #shares: string;
  readonly #services: readonly ServiceKey[];

  constructor(title: string, spec: RuleSpec, resolve: ResolveBackend, random: Random) {
    this.title = title;
    this.#filters = readFilters(spec.filters, resolve, random);
    const { backendRefs = [] } = spec;
    const shares = backendRefs.map((ref): Share => {
      const filters = ref.filters && readFilters(ref.filters, resolve, random);
      return { backend: resolve(ref), filters };
    });
    const weights = backendRefs.map(({ weight = 1 }) => weight);
    this.#backends = shares;
    this.#split = new Split(shares, weights, random);
    this.#limits = limitsOf(spec);
    const backends = shares.flatMap(({ backend }) => backend ?? []);
    const { sessionPersistence } = spec;
    this.#session = sessionPersistence && readSession(sessionPersistence, title, backends);
    this.#shares = sharesText(shares, weights);
    this.#targets = shares.flatMap(({ backend }, at) => (weights[at] === 0 ? [] : (backend ?? [])));
    this.#services = this.#targets.map(({ service }) => service);
    const used = shares.filter((_, at) => weights[at] !== 0).map(({ filters }) => filters);
    const all = [this.#filters, ...used];
    this.#redirects = all.some((each) => each?.redirect !== undefined);
    const leadsOn = this.#targets.length > 0 || this.#redirects;
    const problem = all.find((each) => each?.problem !== undefined)?.problem;
    this.#fault = problem ?? (leadsOn ? undefined : "it has no backend");
  }

  /** Why requests that match it must not reach a backend; undefined for an ordinary rule. */
  closedBy(exists: BackendCheck | undefined): string | undefined {
    if (this.#fault !== undefined || this.#redirects || exists === undefined) return this.#fault;
    return this.#targets.some(exists) ? undefined : "its backend does not exist";
  }

  /** Describes what `decide` would do, without advancing the traffic split. */
  preview(facts: RequestFacts, prefix: string): Pick<RoutePreview, "outcome" | "services"> {
    const { problem, cors, redirect: redirection } = this.#filters;
    const answers = (outcome: string) => ({ outcome, services: NONE });
    if (problem !== undefined) return answers(`answers 500: ${problem}`);
    if (cors?.preflight(facts) !== undefined) return answers("answers the preflight");
    if (redirection === undefined) return { outcome: this.#shares, services: this.#services };
    const { status, location } = redirect(redirection, facts.request, prefix);
    return answers(`answers ${status}, to ${location}`);
  }

  /** `prefix`: the path by which the request was matched. */
  decide(facts: RequestFacts, prefix: string, note: RouteNote): RouteDecision {
    const { problem, cors, redirect: redirection } = this.#filters;
    if (problem !== undefined) return this.#failure(note, problem);
    const preflight = cors?.preflight(facts);
    if (preflight !== undefined) {
      return { kind: "answer", note, status: 200, fields: preflight, message: "" };
    }
    if (redirection !== undefined) return redirectAnswer(redirection, facts, prefix, note);
    const session = this.#sessionOf(facts);
    const pinned = session && facts.request.pinned?.(session);
    const share = pinned === undefined ? this.#split.next() : this.#shareOf(pinned);
    if (share?.backend === undefined) {
      return this.#failure(note, share === undefined ? "it has no backend" : "no such backend");
    }
    const { backend, filters } = share;
    if (filters?.problem !== undefined) return this.#failure(note, filters.problem);
    if (filters?.redirect !== undefined) {
      return redirectAnswer(filters.redirect, facts, prefix, note);
    }
    const rewrite = filters?.rewrite ?? this.#filters.rewrite;
    return {
      kind: "forward",
      note,
      backend,
      instance: pinned?.instance,
      target: rewrite?.path && modifiedTarget(facts.request.target, prefix, rewrite.path),
      authority: rewrite?.hostname,
      requestEdits: joined(this.#filters.requestEdits, filters?.requestEdits),
      responseEdits: joined(
        joined(this.#filters.responseEdits, filters?.responseEdits),
        cors?.edits(facts),
      ),
      mirrors: this.#mirrors(filters),
      limits: this.#limits,
      session,
    };
  }

  #sessionOf(facts: RequestFacts): Session | undefined {
    const rule = this.#session;
    return rule && { rule, token: sessionToken(rule, facts) };
  }

  #shareOf({ service, port }: PinnedInstance): Share | undefined {
    return this.#backends.find(
      ({ backend }) => backend?.service === service && backend.port === port,
    );
  }

  #mirrors(filters: Filters | undefined): readonly Backend[] {
    const mirrors = joined(this.#filters.mirrors, filters?.mirrors);
    if (mirrors.length === 0) return NONE;
    return mirrors.filter((mirror) => mirror.takesNext()).map(({ to }) => to);
  }

  #failure(note: RouteNote, why: string): DirectAnswer {
    const message = `${this.title}: ${why}`;
    return { kind: "answer", note, status: 500, fields: [], message };
  }
}

function sharesText(shares: readonly Share[], weights: readonly number[]): string {
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  if (total === 0) return "answers 500: it has no backend";
  return shares
    .map(({ backend }, at) => {
      const percent = Math.round(((weights[at] ?? 0) * 1_000) / total) / 10;
      return `${backend?.service ?? "500"} ${percent}%`;
    })
    .join(", ");
}

const NONE: readonly never[] = [];

/** Avoids a new array if either list is empty, as in most rules. */
function joined<Item>(one: readonly Item[], other: readonly Item[] = NONE): readonly Item[] {
  if (other.length === 0) return one;
  return one.length === 0 ? other : [...one, ...other];
}

function redirectAnswer(
  to: Parameters<typeof redirect>[0],
  { request }: RequestFacts,
  prefix: string,
  note: RouteNote,
): DirectAnswer {
  const { status, location } = redirect(to, request, prefix);
  return { kind: "answer", note, status, fields: ["location", location], message: "" };
}

function limitsOf({ timeouts, retry }: RuleSpec): AttemptLimits {
  const stated = timeouts?.request ?? timeouts?.backendRequest;
  const isUnlimited = typeof stated === "string" && durationMs(stated) === 0;
  return {
    requestMs: isUnlimited ? Number.POSITIVE_INFINITY : durationMs(timeouts?.request ?? "0s"),
    attemptMs: durationMs(timeouts?.backendRequest ?? "0s"),
    retry: retry && {
      statuses: retry.codes ?? [],
      retriesMax: retry.attempts ?? RETRIES_DEFAULT,
      backoffMs: retry.backoff === undefined ? BACKOFF_DEFAULT_MS : durationMs(retry.backoff),
    },
  };
}
