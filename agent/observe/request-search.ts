/** Finds individual requests on all agents: each has a record of those that entered the mesh there. */
import type { DecisionRecord } from "../../core/record.ts";
import type { Records } from "../../core/records.ts";
import type { NodeId } from "../../core/types.ts";
import type { RequestDetail, RequestList } from "../../observe/contract.ts";
import {
  decodeRequests,
  encodeRequests,
  findRequests,
  type RequestQuestion,
  type RequestReport,
  readRequestQuestion,
} from "../../observe/request-report.ts";
import { nameOfMember } from "../../observe/surroundings.ts";
import { detailOf, rowsOf, type Serving, type Sighting } from "../../observe/trace.ts";
import type { ServedRequests } from "../telemetry/served-requests.ts";
import { type Asker, ask, forEachPeer, peersOf } from "./ask.ts";

const ROWS_SHOWN_MAX = 200;
/** About the number that all agents together return; each returns at least a few. */
const ROWS_ASKED = 1_000;
const ROWS_EACH_MIN = 10;

export interface RequestFilter {
  /** "NAMESPACE/NAME", or "" for all services. */
  readonly service: string;
  readonly isNotable: boolean;
  /** Unix milliseconds. */
  readonly before: number;
}

export class RequestSearch {
  readonly #records: Records;
  readonly #asker: Asker;
  readonly #served: ServedRequests;
  readonly #observedBy: (member: NodeId) => readonly string[];
  /** Whether a member is inside the regions to which a record is confined. */
  mayObserve: (member: NodeId, record: DecisionRecord) => boolean = () => true;

  /** `observedBy`: the services whose requests a member may see, by its certificate. */
  constructor(
    records: Records,
    served: ServedRequests,
    asker: Asker,
    observedBy: (member: NodeId) => readonly string[],
  ) {
    this.#observedBy = observedBy;
    this.#served = served;
    this.#records = records;
    this.#asker = asker;
  }

  /** One row for each trace, the newest first. */
  async list(filter: RequestFilter): Promise<RequestList> {
    const agents = this.#asker.view().members.size;
    const share = Math.floor(ROWS_ASKED / Math.max(1, agents));
    const count = Math.min(ROWS_SHOWN_MAX, Math.max(ROWS_EACH_MIN, share));
    const { before } = filter;
    const question = { ...filter, kind: "requests", before: Math.round(before), count } as const;
    const { sightings } = await this.#askAll(question);
    const observed = this.#observedBy(this.#asker.view().self);
    return { rows: rowsOf(sightings, ROWS_SHOWN_MAX), observed };
  }

  /** Everything that is known of a request, by its id or by that of its trace. */
  async detail(id: string): Promise<RequestDetail | undefined> {
    const found = await this.#askAll({ kind: "trace", id });
    const detail = detailOf(found.sightings, found.servings);
    if (detail === undefined || detail.trace === id) return detail;
    // Only the agent that created the request's id can map it to a trace.
    const { sightings, servings } = await this.#askAll({ kind: "trace", id: detail.trace });
    return detailOf(sightings, servings);
  }

  /** The answer to another agent; undefined if it asks for something else. */
  answer(peer: NodeId, fields: Record<string, unknown>): Uint8Array | undefined {
    const question = readRequestQuestion(fields);
    if (question === undefined) return undefined;
    const observed = this.#observedBy(peer);
    const found = findRequests(this.#records, question, observed).filter(({ record }) =>
      this.mayObserve(peer, record),
    );
    const servings = observed.length === 0 ? [] : this.#servingsOf(question);
    return encodeRequests(found, this.#asker.clock.wall(), servings);
  }

  /** What was served here, by this host's own clock. */
  #servingsOf(question: RequestQuestion): Serving[] {
    if (question.kind !== "trace") return [];
    const { clock, view } = this.#asker;
    const { members } = view();
    const offsetMs = clock.wall() - clock.now();
    return this.#served.of(question.id).map(({ peer, instance, startedMs, ms }) => {
      const member = members.get(peer);
      const caller = member === undefined ? peer : nameOfMember(member);
      return { caller, instance, at: startedMs + offsetMs, ms };
    });
  }

  async #askAll(question: RequestQuestion): Promise<RequestReport> {
    const view = this.#asker.view();
    const self = view.members.get(view.self);
    const agent = self === undefined ? view.self : nameOfMember(self);
    const sightings: Sighting[] = findRequests(this.#records, question).map(({ record, from }) => ({
      agent,
      aheadMs: 0,
      from,
      record,
    }));
    const servings = this.#servingsOf(question);
    await forEachPeer(peersOf(view).peers, async (peer) => {
      const { reply, atMs } = await ask(this.#asker, peer, question);
      if (reply === undefined) return;
      const report = decodeRequests(reply, nameOfMember(peer), atMs);
      sightings.push(...(report?.sightings ?? []));
      servings.push(...(report?.servings ?? []));
    });
    return { sightings, servings };
  }
}
