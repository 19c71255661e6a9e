/** Reads decision records that other agents wrote. */
import type {
  AttemptRecord,
  CandidateRecord,
  DecisionRecord,
  RouteRecord,
} from "../core/record.ts";
import type { WallMillis } from "../core/types.ts";
import {
  listOf,
  mapOf,
  number,
  or,
  orNull,
  type Reader,
  row,
  text,
  word,
} from "./tolerant-reader.ts";

/** Rows of each list in a record. */
export const LIST_MAX = 64;

const attempt = row<AttemptRecord>({
  fault: orNull(text),
  number,
  instance: or(text, ""),
  agent: or(word, ""),
  agentName: or(text, ""),
  rank: or(number, -1),
  reason: or(text, ""),
  breaker: or(word, ""),
  startMs: number,
  headMs: orNull(number),
  endMs: orNull(number),
  outcome: or(word, "running"),
  status: or(number, 0),
  grpcStatus: orNull(number),
  error: orNull(word),
  errorMessage: orNull(text),
  executed: orNull(word),
});

const candidate = row<CandidateRecord>({
  attempt: number,
  instance: text,
  agent: word,
  agentName: or(text, ""),
  rank: or(number, -1),
  verdict: word,
});

const route = row<RouteRecord>({
  rule: orNull(text),
  backend: orNull(text),
  nextBest: orNull(text),
  why: orNull(text),
  headers: or(mapOf(orNull(text), LIST_MAX), {}),
});

/** Undefined if the request's id, time or destination is missing. */
export const readRecord = row<DecisionRecord>({
  id: text,
  startedWallMs: number as Reader<WallMillis>,
  durationMs: number,
  listener: or(text, ""),
  remote: or(text, ""),
  caller: orNull(text),
  claimedCaller: orNull(text),
  kind: or(word, "http"),
  method: or(text, ""),
  authority: or(text, ""),
  path: or(text, ""),
  traceparent: orNull(text),
  destination: or(word, "mesh"),
  service: text,
  settings: orNull(text),
  port: or(number, 0),
  route: orNull(route),
  dataPolicy: orNull(text),
  named: orNull(text),
  key: orNull(text),
  viewVersion: or(number, 0),
  ringVersion: or(number, 0),
  preference: or(listOf(text, LIST_MAX), []),
  candidates: or(listOf(candidate, LIST_MAX), []),
  attempts: or(listOf(attempt, LIST_MAX), []),
  notRetried: orNull(text),
  retryTokens: or(number, 0),
  requestBytes: or(number, 0),
  responseBytes: or(number, 0),
  headMs: orNull(number),
  outcome: or(word, "answered"),
  status: or(number, 0),
  grpcStatus: orNull(number),
  error: orNull(word),
  errorMessage: orNull(text),
  executed: orNull(word),
});
