/**
 * One agent's report to another about itself and its traffic, sent as the response to a call over their
 * link. The query states what is already known, so the report contains only what is new, plus older buckets
 * if there is space left. Everything that a peer sends is checked here.
 */
import { decode, encode } from "../core/codec.ts";
import { isBytes, isRecord } from "../core/trust/fields.ts";
import type { ClosedBucket, NumberedFlow } from "./history.ts";
import {
  count,
  listOf,
  number,
  oneOf,
  or,
  orNull,
  type RowOf,
  row,
  text,
} from "./tolerant-reader.ts";

/** In place of the version of an actor call. */
const QUESTION_MARK = 0xd0;
const VERSION = 1;
/** A call of a link has room for 256 KiB. */
const ANSWER_BYTES_MAX = 224 * 1024;
const FLOW_BYTES_MAX = 96 * 1024;
const BUCKET_OVERHEAD = 12;
/** The names of the fields, and their lengths. */
const FLOW_OVERHEAD = 72;
const EVENTS_MAX = 200;
const ROWS_MAX = 500;

export type ReportQuestion = RowOf<typeof readReportQuestion>;

export type ReportedEvent = RowOf<typeof event>;

export type Doubt = RowOf<typeof doubt>;

export type BrokenInstance = RowOf<typeof breaker>;

/** An address that an agent advertises, and that its peers have dialled in vain. */
export type UnreachedAddress = RowOf<typeof unreached>;

/** A process that hosts an actor type. Counts are of the last half minute; the rest is as in its vitals. */
export type HostCondition = RowOf<typeof hostVitals> & Partial<RowOf<typeof storeMismatch>>;

export interface TrustCondition {
  /** Why the agent cannot renew, use or store a certificate; "" if all is well. */
  readonly problem: string;
  /** The number of live issuers that it knows. */
  readonly issuers: number;
  /** Members that it has muted recently, and how many bad signatures they have sent. */
  readonly forgers: readonly { readonly agent: string; readonly count: number }[];
  /** Members whose release does not enforce all revocations. Absent from reports of earlier releases. */
  readonly olderAgents?: readonly string[];
}

export const OLDER_AGENTS_MAX = 50;

/** A finding that an agent makes about its platform, a port of a Gateway, or a pod or a container whose calls it does not take. */
export type Concern = RowOf<typeof concern>;

export const CONCERNS_MAX = 50;

/** A health check whose server answers, but with a status that fails it. */
export type FailedCheck = RowOf<typeof failedCheck>;

export const FAILED_CHECKS_MAX = 50;

/** The current condition of an agent. */
export interface Condition {
  readonly wallMs: number;
  readonly startedMs: number;
  readonly links: number;
  /** Event-loop delay of the last half minute, in sum. */
  readonly delayMs: number;
  readonly descriptors: number;
  /** 0: unknown. */
  readonly descriptorsMax: number;
  /** Why it is not ready; "" if it is. */
  readonly unready: string;
  /** Absent from reports of earlier releases. */
  readonly unreached?: readonly UnreachedAddress[];
  /** Absent or null in reports of earlier releases. */
  readonly trust?: TrustCondition | null;
  /** "allow" or "deny"; read as "unknown" from reports of earlier releases. */
  readonly egress?: string;
  /** Members that it does not consider alive. */
  readonly doubts: readonly Doubt[];
  /** Members that only others reach, and for how long. */
  readonly detours: readonly { readonly agent: string; readonly ms: number }[];
  /** Its breakers that are not closed. */
  readonly breakers: readonly BrokenInstance[];
  /** Attempts under way at the instances of other agents. */
  readonly waiting: readonly { readonly agent: string; readonly count: number }[];
  /** Those with durable types, or in trouble. Absent from reports of earlier releases. */
  readonly actorHosts?: readonly HostCondition[];
  /** Absent from reports of earlier releases. */
  readonly concerns?: readonly Concern[];
  /** Absent from reports of earlier releases. */
  readonly failedChecks?: readonly FailedCheck[];
  /** Actors that are active here. */
  readonly activations: readonly RowOf<typeof activations>[];
}

export interface AgentReport extends Condition {
  readonly flows: readonly NumberedFlow[];
  /** More flows follow in the next answer, and buckets only after the last. */
  readonly hasMoreFlows: boolean;
  readonly events: readonly ReportedEvent[];
  /** Complete from `from` to before `until`; empty buckets are left out. */
  readonly buckets: readonly ClosedBucket[];
  readonly from: number;
  readonly until: number;
}

/** Where a report takes its histories from. */
export interface ReportSource {
  readonly open: number;
  readonly oldest: number;
  flowsAfter(id: number): readonly NumberedFlow[];
  closedBefore(bucket: number): Iterable<ClosedBucket>;
  eventsAfter(seq: number): readonly ReportedEvent[];
}

/** `bytesMax` bounds the buckets in it. */
export function composeReport(
  question: ReportQuestion,
  condition: Condition,
  source: ReportSource,
  bytesMax = ANSWER_BYTES_MAX - FLOW_BYTES_MAX,
): AgentReport {
  const { flows, hasMoreFlows } = takeFlows(source.flowsAfter(question.flow));
  const events = source.eventsAfter(question.event).slice(-EVENTS_MAX);
  const known = { from: question.oldest, until: question.next };
  const chosen = hasMoreFlows
    ? { buckets: [], from: source.open, until: source.open }
    : takeBuckets(source, known, bytesMax);
  return { ...condition, flows, hasMoreFlows, events, ...chosen };
}

function takeFlows(all: readonly NumberedFlow[]) {
  let bytes = 0;
  const flows: NumberedFlow[] = [];
  for (const flow of all) {
    bytes += Object.values(flow).join().length + FLOW_OVERHEAD;
    if (bytes > FLOW_BYTES_MAX) return { flows, hasMoreFlows: true };
    flows.push(flow);
  }
  return { flows, hasMoreFlows: false };
}

/** What is newer than the known range and then what is older, as long as there is space. */
function takeBuckets(
  source: ReportSource,
  known: { readonly from: number; readonly until: number },
  space: number,
) {
  const buckets: ClosedBucket[] = [];
  let left = space;
  let from = source.open;
  for (const closed of source.closedBefore(source.open)) {
    const [bucket, rows] = closed;
    if (bucket >= known.from && bucket < known.until) {
      from = known.from;
      continue;
    }
    // A bucket that fits into no answer is left out.
    if (rows.length + BUCKET_OVERHEAD <= space) {
      left -= rows.length + BUCKET_OVERHEAD;
      if (left < 0) return { buckets, from, until: source.open };
      buckets.push(closed);
    }
    from = bucket;
  }
  return { buckets, from: source.oldest, until: source.open };
}

/** Whether a call of a peer is a question about this agent. */
export function isQuestion(payload: Uint8Array): boolean {
  return payload[0] === QUESTION_MARK;
}

export function encodeQuestion(question: object): Uint8Array {
  const body = encode(question);
  const bytes = new Uint8Array(body.length + 2);
  bytes.set([QUESTION_MARK, VERSION]);
  bytes.set(body, 2);
  return bytes;
}

/** The fields of a question; undefined for anything malformed, or of a version to come. */
export function decodeQuestion(payload: Uint8Array): Record<string, unknown> | undefined {
  if (payload[0] !== QUESTION_MARK || payload[1] !== VERSION) return undefined;
  const fields = decode(payload.subarray(2));
  return isRecord(fields) ? fields : undefined;
}

/** Undefined if it is another question. */
export const readReportQuestion = row({
  kind: oneOf("report"),
  /** The last flow and event that are known. */
  flow: count,
  event: count,
  /** All buckets from `oldest` and before `next` are known; both 0 at first. */
  oldest: count,
  next: count,
});

export function encodeReport(report: AgentReport): Uint8Array {
  return encode(report);
}

/** Undefined if the answer is not a report. */
export function decodeReport(bytes: Uint8Array): AgentReport | undefined {
  return readReport(decode(bytes));
}

const doubt = row({ name: text, state: oneOf("suspect", "dead", "left") });
const breaker = row({
  service: text,
  instance: text,
  state: oneOf("open", "half-open"),
});
const unreached = row({
  address: text,
  /** The names of those peers, as a phrase. */
  from: text,
  why: text,
  remedy: text,
});
const detour = row({ agent: text, ms: count });
const waiting = row({ agent: text, count });
const activations = row({ service: text, instance: text, count });
const hostVitals = row({
  service: text,
  instance: text,
  /** The median; null without commits. */
  commitMs: orNull(number),
  conflicts: or(count, 0),
  failedMessages: or(count, 0),
  failingSince: or(count, 0),
  stuck: or(count, 0),
  stuckSince: or(count, 0),
  dueMs: orNull(count),
  storeError: or(text, ""),
  storeFailingMs: or(count, 0),
});
const storeMismatch = row({
  /** Its store is not that of the other hosts: it refuses calls, or was not allowed to start. */
  mismatch: oneOf("running", "refused"),
  mismatchSince: count,
});
function actorHost(value: unknown): HostCondition | undefined {
  const host = hostVitals(value);
  return host && { ...host, ...storeMismatch(value) };
}
const failedCheck = row({ service: text, instance: text, status: count });
const concern = row({
  rule: or(oneOf("uncaptured", "platform", "gateway_listener"), "platform" as const),
  /** Identifies it in the whole mesh, such as the name of a pod. */
  subject: text,
  title: text,
  reason: or(text, ""),
  remedy: or(text, ""),
  isCritical: (value) => value === true,
  sinceMs: or(count, 0),
});
const flow = row<NumberedFlow>({
  id: count,
  from: text,
  to: text,
  instance: text,
  agent: text,
  parent: or(text, ""),
  rule: or(text, ""),
  method: or(text, ""),
  ending: or(text, ""),
});
const event = row({
  seq: count,
  at: count,
  /** A MeshEventType, such as "member.dead". */
  type: text,
  /** The member's or the instance's name. */
  subject: or(text, ""),
  service: or(text, ""),
  agent: or(text, ""),
  detail: or(text, ""),
});

const readReport = row<AgentReport>({
  wallMs: count,
  startedMs: count,
  links: or(count, 0),
  delayMs: or(count, 0),
  descriptors: or(count, 0),
  descriptorsMax: or(count, 0),
  unready: or(text, ""),
  egress: or(text, "unknown"),
  unreached: or(listOf(unreached, ROWS_MAX), []),
  trust: orNull(
    row<TrustCondition>({
      problem: or(text, ""),
      issuers: count,
      forgers: or(listOf(waiting, ROWS_MAX), []),
      olderAgents: or(listOf(text, OLDER_AGENTS_MAX), []),
    }),
  ),
  doubts: or(listOf(doubt, ROWS_MAX), []),
  detours: or(listOf(detour, ROWS_MAX), []),
  breakers: or(listOf(breaker, ROWS_MAX), []),
  waiting: or(listOf(waiting, ROWS_MAX), []),
  activations: or(listOf(activations, ROWS_MAX), []),
  actorHosts: or(listOf(actorHost, ROWS_MAX), []),
  concerns: or(listOf(concern, CONCERNS_MAX), []),
  failedChecks: or(listOf(failedCheck, FAILED_CHECKS_MAX), []),
  flows: listOf(flow, Number.POSITIVE_INFINITY),
  hasMoreFlows: (value) => value === true,
  events: or(listOf(event, EVENTS_MAX), []),
  buckets: listOf(readBucket, Number.POSITIVE_INFINITY),
  from: count,
  until: count,
});

function readBucket(value: unknown): ClosedBucket | undefined {
  if (!Array.isArray(value)) return undefined;
  const [bucket, rows] = value as readonly unknown[];
  const number = count(bucket);
  if (number === undefined || !isBytes(rows, ANSWER_BYTES_MAX)) return undefined;
  return [number, rows];
}
