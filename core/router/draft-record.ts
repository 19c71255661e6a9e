/**
 * Drafts the decision record of a new request, and the rows of its attempts. Fields that are not known yet are
 * null or empty. Released records are reused.
 */

import { ObjectPool } from "../collections/object-pool.ts";
import { RECORDED_TEXT_CHARS_MAX } from "../limits.ts";
import { type AttemptRecord, type DecisionRecord, type Draft, HIDDEN_QUERY } from "../record.ts";
import type { WallMillis } from "../types.ts";
import type { CandidateChoice } from "./candidates.ts";
import type { OutboundRequest } from "./front.ts";

const NONE: readonly never[] = [];

const spareRecords = new ObjectPool<Draft<DecisionRecord>>();
/** Lists of one attempt. */
const spareAttempts = new ObjectPool<Draft<AttemptRecord>[]>();

/** Allows the record to be reused. It must satisfy `isOrdinary`, and nothing may refer to it or its attempt any more. */
export function releaseRecord(record: DecisionRecord): void {
  spareAttempts.give(record.attempts as AttemptRecord[]);
  spareRecords.give(record);
}

export function draftRecord(
  id: string,
  request: OutboundRequest,
  startedWallMs: WallMillis,
): Draft<DecisionRecord> {
  const { head, destination } = request;
  const record = spareRecords.take() ?? blankRecord();
  record.id = id;
  record.startedWallMs = startedWallMs;
  record.listener = request.listener;
  record.remote = request.remote;
  record.claimedCaller = request.user === undefined ? null : bounded(request.user.service);
  record.kind = head.kind;
  record.method = head.method;
  record.authority = bounded(head.authority);
  record.path = withoutQuery(head.path);
  record.destination = destination.kind;
  record.service = bounded(destination.kind === "mesh" ? destination.service : destination.host);
  record.port = destination.port;
  record.named = (destination.kind === "mesh" && (destination.instance ?? "")) || null;
  record.key = request.key === undefined ? null : bounded(request.key);
  // The other fields that an ordinary request may have set. The rest still have their initial values.
  record.caller = record.traceparent = record.route = record.settings = record.headMs = null;
  record.preference = record.candidates = record.attempts = NONE;
  record.viewVersion = record.ringVersion = record.retryTokens = record.durationMs = 0;
  record.requestBytes = record.responseBytes = record.status = 0;
  record.grpcStatus = record.dataPolicy = null;
  record.outcome = "failed";
  return record;
}

/** Returns `earlier` and the row of one more attempt. Outside the mesh, there is no choice of instances. */
export function draftAttempt(
  earlier: readonly Draft<AttemptRecord>[],
  choice: CandidateChoice | undefined,
  startMs: number,
): readonly Draft<AttemptRecord>[] {
  const spare = earlier.length === 0 ? spareAttempts.take() : undefined;
  const rows = spare ?? earlier.concat(blankAttempt());
  const row = rows[earlier.length] as Draft<AttemptRecord>;
  const target = choice?.target;
  row.number = rows.length;
  row.instance = target?.id ?? "";
  row.agent = target?.instance.agent ?? "";
  row.agentName = target?.instance.agentName ?? "";
  row.rank = choice?.rank ?? -1;
  row.reason = choice?.reason ?? "outside";
  row.startMs = startMs;
  row.breaker = "";
  row.headMs = row.endMs = row.grpcStatus = null;
  row.outcome = "running";
  row.status = 0;
  return rows;
}

function blankRecord(): Draft<DecisionRecord> {
  return {
    id: "",
    startedWallMs: 0 as WallMillis,
    durationMs: 0,
    listener: "",
    remote: "",
    caller: null,
    claimedCaller: null,
    kind: "http",
    method: "",
    authority: "",
    path: "",
    traceparent: null,
    destination: "mesh",
    service: "",
    port: 0,
    route: null,
    settings: null,
    dataPolicy: null,
    named: null,
    key: null,
    viewVersion: 0,
    ringVersion: 0,
    preference: NONE,
    candidates: NONE,
    attempts: NONE,
    notRetried: null,
    retryTokens: 0,
    requestBytes: 0,
    responseBytes: 0,
    headMs: null,
    outcome: "failed",
    status: 0,
    grpcStatus: null,
    error: null,
    errorMessage: null,
    executed: null,
  };
}

function blankAttempt(): Draft<AttemptRecord> {
  return {
    number: 0,
    instance: "",
    agent: "",
    agentName: "",
    rank: -1,
    reason: "",
    breaker: "",
    startMs: 0,
    headMs: null,
    endMs: null,
    outcome: "running",
    status: 0,
    grpcStatus: null,
    error: null,
    errorMessage: null,
    executed: null,
    fault: null,
  };
}

function withoutQuery(target: string): string {
  const query = target.indexOf("?");
  const path = query < 0 ? target : target.slice(0, query);
  // Fragments are not meant to be sent, but some carry tokens.
  const fragment = path.indexOf("#");
  if (query < 0 && fragment < 0) return bounded(path);
  return bounded(fragment < 0 ? path : path.slice(0, fragment)) + HIDDEN_QUERY;
}

function bounded(text: string): string {
  if (text.length <= RECORDED_TEXT_CHARS_MAX) return text;
  // A plain slice would keep the whole string in memory.
  return ` ${text.slice(0, RECORDED_TEXT_CHARS_MAX)}…`.slice(1);
}
