/**
 * A request as a line of the access log. JSON.stringify of a whole row would cost a quarter of a request's
 * CPU time, so the parts that consecutive requests share are formatted once.
 */
import { memoize } from "../../core/collections/memoize.ts";
import type { DecisionRecord } from "../../core/record.ts";

const PLAIN_TEXT = /^[\x20\x21\x23-\x5b\x5d-\x7e]*$/;
/** Callers can make up hosts and methods. A full cache is cleared. */
const PLACES_MAX = 1_000;
const MILLIS = Array.from({ length: 1_000 }, (_, ms) => `${ms}`.padStart(3, "0"));

/** The fields that say who called whom, with their text. */
interface Place {
  readonly caller: string | null;
  readonly claimedCaller: string | null;
  readonly listener: string;
  readonly kind: string;
  readonly method: string;
  readonly authority: string;
  readonly service: string;
  readonly backend: string | null;
  readonly instance: string | null;
  readonly agent: string | null;
}

const quotedAddress = memoize(JSON.stringify);

export class AccessLines {
  /** The latest place of each instance. */
  readonly #places = new Map<string, { readonly place: Place; readonly text: string }>();
  #second = -1;
  #secondText = "";

  /** With its line break. */
  format(record: DecisionRecord): string {
    const { path, traceparent, error, grpcStatus } = record;
    const micros = Math.round(record.durationMs * 1_000);
    const trace = traceparent === null ? "null" : `"${traceparent.slice(3, 35)}"`;
    const ending =
      record.outcome === "answered" && grpcStatus === null
        ? ',"grpcStatus":null,"outcome":"answered","error":null}\n'
        : `,${JSON.stringify({ grpcStatus, outcome: record.outcome, error }).slice(1)}\n`;
    return (
      `${this.#timeOf(Math.floor(record.startedWallMs))}Z","id":"${record.id}${this.#placeOf(record)}` +
      `${PLAIN_TEXT.test(path) ? path : JSON.stringify(path).slice(1, -1)}","remote":${quotedAddress(record.remote)}` +
      `,"trace":${trace},"durationMs":${Math.floor(micros / 1_000)}.${MILLIS[micros % 1_000]}` +
      `,"requestBytes":${record.requestBytes},"responseBytes":${record.responseBytes}` +
      `,"attempts":${record.attempts.length},"status":${record.status}${ending}`
    );
  }

  #timeOf(wallMs: number): string {
    const second = Math.floor(wallMs / 1_000);
    if (second !== this.#second) {
      this.#second = second;
      this.#secondText = `{"time":"${new Date(wallMs).toISOString().slice(0, 20)}`;
    }
    return this.#secondText + MILLIS[wallMs - 1_000 * second];
  }

  #placeOf(record: DecisionRecord): string {
    const { caller, claimedCaller, listener, kind, method, authority, service, attempts } = record;
    const last = attempts[attempts.length - 1];
    const [instance, agent] = [last?.instance || null, last?.agentName || null];
    const backend = record.route?.backend ?? null;
    const known = this.#places.get(instance ?? service);
    const same = known?.place;
    const isSame =
      same?.caller === caller &&
      same.claimedCaller === claimedCaller &&
      same.listener === listener &&
      same.kind === kind &&
      same.method === method &&
      same.authority === authority &&
      same.service === service &&
      same.backend === backend &&
      same.instance === instance &&
      same.agent === agent;
    if (isSame && known !== undefined) return known.text;
    const place = {
      caller,
      claimedCaller,
      listener,
      kind,
      method,
      authority,
      service,
      backend,
      instance,
      agent,
    };
    const text = `",${JSON.stringify(place).slice(1, -1)},"path":"`;
    if (this.#places.size >= PLACES_MAX) this.#places.clear();
    this.#places.set(instance ?? service, { place, text });
    return text;
  }
}
