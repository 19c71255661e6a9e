/** Finds individual requests on all agents: each has a record of those that entered the mesh there. */
import type { DecisionRecord } from "../../core/record.ts";
import type { Records } from "../../core/records.ts";
import type { NodeId } from "../../core/types.ts";
import type { RequestDetail, RequestList, Unheard } from "../../observe/contract.ts";
import {
  decodeRequests,
  encodeRequests,
  findRequests,
  type RequestQuestion,
  type RequestReport,
  type RequestsQuestion,
  readRequestQuestion,
} from "../../observe/request-report.ts";
import { nameOfMember } from "../../observe/surroundings.ts";
import { detailOf, rowsOf, type Serving, type Sighting } from "../../observe/trace.ts";
import { ASKED_MAX, type Queries } from "../queries/queries.ts";
import type { ServedRequests } from "../telemetry/served-requests.ts";

const ROWS_SHOWN_MAX = 200;
/** About the number that all agents together return; each returns at least a few. */
const ROWS_ASKED = 1_000;
const ROWS_EACH_MIN = 10;

export type RequestFilter = Omit<RequestsQuestion, "kind" | "count">;

export interface RequestSearchOptions {
  readonly queries: Queries;
  readonly records: Records;
  readonly served: ServedRequests;
  /** The services whose requests a member may see, by its certificate. */
  readonly observedBy: (member: NodeId) => readonly string[];
  /** Whether a member is inside the regions to which a record is confined. */
  readonly mayObserve: (member: NodeId, record: DecisionRecord) => boolean;
}

export class RequestSearch {
  readonly #options: RequestSearchOptions;

  constructor(options: RequestSearchOptions) {
    this.#options = options;
    for (const kind of ["requests", "trace"]) {
      options.queries.handle(kind, (fields, peer) => this.#answer(fields, peer));
    }
  }

  /** One row for each trace, the newest first. */
  async list(filter: RequestFilter): Promise<RequestList> {
    const { queries, observedBy } = this.#options;
    const agents = queries.view().members.size;
    const share = Math.floor(ROWS_ASKED / Math.max(1, agents));
    const count = Math.min(ROWS_SHOWN_MAX, Math.max(ROWS_EACH_MIN, share));
    const { before } = filter;
    const question = { ...filter, kind: "requests", before: Math.round(before), count } as const;
    // The dashboard repeats this query.
    const { sightings, unheard } = await this.#find(question, ASKED_MAX);
    const observed = observedBy(queries.view().self);
    return { rows: rowsOf(sightings, ROWS_SHOWN_MAX), observed, ...unheard };
  }

  /** Everything that is known of a request, by its id or by that of its trace. */
  async detail(id: string): Promise<Unheard & { readonly detail: RequestDetail | undefined }> {
    const found = await this.#find({ kind: "trace", id });
    const detail = detailOf(found.sightings, found.servings);
    if (detail === undefined || detail.trace === id) return { detail, ...found.unheard };
    // Only the agent that created the request's id can map it to a trace.
    const { sightings, servings, unheard } = await this.#find({ kind: "trace", id: detail.trace });
    return { detail: detailOf(sightings, servings), ...unheard };
  }

  #answer(fields: Record<string, unknown>, peer: NodeId): Uint8Array | undefined {
    const { queries, records, observedBy, mayObserve } = this.#options;
    const question = readRequestQuestion(fields);
    if (question === undefined) return undefined;
    const observed = observedBy(peer);
    const found = findRequests(records, question, observed).filter(({ record }) =>
      mayObserve(peer, record),
    );
    const servings = observed.length === 0 ? [] : this.#servingsOf(question);
    return encodeRequests(found, queries.clock.wall(), servings);
  }

  /** What was served here, by this host's own clock. */
  #servingsOf(question: RequestQuestion): Serving[] {
    if (question.kind !== "trace") return [];
    const { clock, view } = this.#options.queries;
    const { members } = view();
    const offsetMs = clock.wall() - clock.now();
    return this.#options.served.of(question.id).map(({ peer, instance, startedMs, ms }) => {
      const member = members.get(peer);
      const caller = member === undefined ? peer : nameOfMember(member);
      return { caller, instance, at: startedMs + offsetMs, ms };
    });
  }

  async #find(
    question: RequestQuestion,
    askedMax = Number.POSITIVE_INFINITY,
  ): Promise<RequestReport & { readonly unheard: Unheard }> {
    const { queries, records } = this.#options;
    const view = queries.view();
    const self = view.members.get(view.self);
    const agent = self === undefined ? view.self : nameOfMember(self);
    const sightings: Sighting[] = findRequests(records, question).map(({ record, from }) => ({
      agent,
      aheadMs: 0,
      from,
      record,
    }));
    const servings = this.#servingsOf(question);
    const { answers, ...unheard } = await queries.askAll({
      askedMax,
      ask: async (peer) => {
        const { reply, atMs } = await queries.ask(peer, question);
        return reply && decodeRequests(reply, nameOfMember(peer), atMs);
      },
    });
    for (const { value } of answers) {
      sightings.push(...value.sightings);
      servings.push(...value.servings);
    }
    return { sightings, servings, unheard };
  }
}
