/**
 * Reports about individual requests, the second kind of query between agents. They contain paths without
 * their query strings, and neither keys nor addresses, because other hosts show them. Everything that a
 * peer sends is checked here.
 */
import { decode, encode } from "../core/codec.ts";
import { type DecisionRecord, PULL_LISTENER } from "../core/record.ts";
import type { Recorded, Records } from "../core/records.ts";
import { permits } from "../core/trust/certificate.ts";
import { isBytes, isRecord, isText, isWhole } from "../core/trust/fields.ts";
import { CLIENTS, servingService } from "./history.ts";
import { LIST_MAX, readRecord } from "./record-reader.ts";
import { type Serving, type Sighting, traceIdOf } from "./trace.ts";

const ANSWER_BYTES_MAX = 224 * 1024;
const ROWS_MAX = 200;
const NAME_MAX = 256;

/** Asks for the newest requests. */
export interface RequestsQuestion {
  readonly kind: "requests";
  /** "": of all services. */
  readonly service: string;
  /** Only those that failed, were retried or were slow. */
  readonly isNotable: boolean;
  /** Unix milliseconds: only those that began before. */
  readonly before: number;
  readonly count: number;
}

/** Asks for all that is recorded of a trace, by its id or that of one of its requests. */
export interface TraceQuestion {
  readonly kind: "trace";
  readonly id: string;
}

export type Reported = Pick<Recorded, "record" | "from">;
export type RequestQuestion = RequestsQuestion | TraceQuestion;

export function readRequestQuestion(fields: Record<string, unknown>): RequestQuestion | undefined {
  const { kind, id, service, isNotable, before, count } = fields;
  if (kind === "trace") return isText(id, NAME_MAX) ? { kind, id } : undefined;
  if (kind !== "requests" || !isText(service, NAME_MAX)) return undefined;
  if (!isWhole(before, Number.MAX_SAFE_INTEGER) || !isWhole(count, ROWS_MAX)) return undefined;
  return { kind, service, isNotable: isNotable === true, before, count };
}

const EVERY_SERVICE = "*/*";

/**
 * What an agent has recorded, as other hosts may see it. `observed`: the services that are not withheld;
 * requests to destinations outside the mesh are included only if no service is withheld.
 */
export function findRequests(
  records: Records,
  question: RequestQuestion,
  observed: readonly string[] = [EVERY_SERVICE],
): Reported[] {
  const isShown = ({ destination, service }: DecisionRecord) => {
    if (observed.includes(EVERY_SERVICE)) return true;
    const [namespace = "", name = ""] = service.split("/");
    return destination === "mesh" && permits(observed, namespace, name);
  };
  if (question.kind === "trace") {
    return findTrace(records, question.id)
      .filter(({ record }) => isShown(record))
      .map(redact);
  }
  const { service, isNotable, before, count } = question;
  const isMeant = (record: DecisionRecord) => {
    if (
      record.kind === "tcp" ||
      record.listener === PULL_LISTENER ||
      record.startedWallMs >= before
    )
      return false;
    const isAbout = service === record.service || service === servingService(record);
    return (service === "" || isAbout) && isShown(record);
  };
  return records.find(count, isNotable, isMeant).map((recorded) => {
    const { record, from } = redact(recorded);
    return { record: { ...record, candidates: [], preference: [] }, from };
  });
}

function findTrace(records: Records, id: string): Recorded[] {
  const trace = traceIdOf(records.get(id)) ?? id;
  const isMeant = (record: DecisionRecord) => traceIdOf(record) === trace;
  const found = [false, true].flatMap((isNotable) => records.find(ROWS_MAX, isNotable, isMeant));
  return [...new Set(found)];
}

function redact({ record, from }: Recorded): Reported {
  const { kind, path, candidates, preference } = record;
  const shown: DecisionRecord = {
    ...record,
    // The path of an actor call is its key, which the messages of its errors name as well.
    ...(kind === "actor" ? withoutMessages(record) : {}),
    path: (kind === "actor" ? "" : path).replace(/[?#].*$/s, "").slice(0, 1_000),
    remote: "",
    key: null,
    candidates: candidates.slice(0, LIST_MAX),
    preference: preference.slice(0, LIST_MAX),
  };
  return { record: shown, from: from || CLIENTS };
}

function withoutMessages({ attempts }: DecisionRecord): Partial<DecisionRecord> {
  return {
    errorMessage: null,
    attempts: attempts.map((each) => ({ ...each, errorMessage: null })),
  };
}

/** As many as there is room for. */
export function encodeRequests(
  found: readonly Reported[],
  wallMs: number,
  servings: readonly Serving[] = [],
): Uint8Array {
  const rows: Uint8Array[] = [];
  let bytes = 0;
  for (const { record, from } of found.slice(0, ROWS_MAX)) {
    const row = encode({ from, record });
    bytes += row.length + 8;
    if (bytes > ANSWER_BYTES_MAX) break;
    rows.push(row);
  }
  return encode({ wallMs: Math.round(wallMs), rows, servings: servings.slice(0, ROWS_MAX) });
}

export interface RequestReport {
  readonly sightings: readonly Sighting[];
  readonly servings: readonly Serving[];
}

/** Undefined if the answer is malformed. `atMs`: when it was given, by our clock. */
export function decodeRequests(
  bytes: Uint8Array,
  agent: string,
  atMs: number,
): RequestReport | undefined {
  const fields = decode(bytes);
  if (!isRecord(fields)) return undefined;
  const { wallMs, rows } = fields;
  if (!isWhole(wallMs, Number.MAX_SAFE_INTEGER)) return undefined;
  if (!Array.isArray(rows) || rows.length > ROWS_MAX) return undefined;
  const aheadMs = wallMs - atMs;
  const sightings = (rows as readonly unknown[]).flatMap((row) => {
    const read = isBytes(row, ANSWER_BYTES_MAX) ? decode(row) : undefined;
    const record = isRecord(read) ? readRecord(read["record"]) : undefined;
    if (!isRecord(read) || record === undefined) return [];
    const from = isText(read["from"], NAME_MAX) ? read["from"] : CLIENTS;
    return [{ agent, aheadMs, from, record }];
  });
  return { sightings, servings: readServings(fields["servings"], aheadMs) };
}

/** Older agents send none; nothing depends on them. */
function readServings(rows: unknown, aheadMs: number): Serving[] {
  if (!Array.isArray(rows) || rows.length > ROWS_MAX) return [];
  return (rows as readonly unknown[]).flatMap((row) => {
    if (!isRecord(row)) return [];
    const { caller, instance, at, ms } = row;
    if (!isText(caller, NAME_MAX) || !isText(instance, NAME_MAX)) return [];
    if (!Number.isFinite(at) || !Number.isFinite(ms)) return [];
    return [{ caller, instance, at: Number(at) - aheadMs, ms: Number(ms) }];
  });
}
