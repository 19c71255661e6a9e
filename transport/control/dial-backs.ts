/**
 * Dial-backs: an agent asks a connected peer to dial its addresses, to learn whether others reach it
 * there. The peer proves by a handshake that it has reached this agent, and opens no connection.
 * Earlier releases skip these frames, so a request may stay unanswered.
 */
import { decode, encode } from "../../core/codec.ts";
import type { NodeId } from "../../core/types.ts";
import type { ControlChannel } from "./channel.ts";
import { FRAME_DIAL_BACK, FRAME_DIALED_BACK } from "./frames.ts";

/** Longer than a dial may take. */
const ANSWER_MS_MAX = 7_000;
const DIALS_MAX = 8;
/** Peers that are served at a time; one gets a single request served per interval. */
const SERVED_MAX = 4;
const SERVED_INTERVAL_MS = 250;
const TEXT_LENGTH_MAX = 300;

export interface WantedDial {
  /** "bind" for the control port, "link" for the link port. */
  readonly plane: string;
  readonly address: string;
}

/** Resolves with the failure, or with "" if `peer` has answered at the address. */
export type DialBack = (peer: NodeId, dial: WantedDial) => Promise<string>;

type Failures = readonly string[] | undefined;

export class DialBacks {
  readonly #dial: DialBack;
  readonly #asked = new Map<number, { readonly peer: NodeId; settle(failures: Failures): void }>();
  readonly #served = new Set<NodeId>();
  #lastId = 0;

  constructor(dial: DialBack) {
    this.#dial = dial;
  }

  /** Resolves with the result of each dial; with undefined if the peer is busy or does not answer. */
  ask(channel: ControlChannel, dials: readonly WantedDial[]): Promise<Failures> {
    this.#lastId += 1;
    const id = this.#lastId;
    return new Promise((resolve) => {
      const settle = (failures: Failures) => {
        clearTimeout(timer);
        this.#asked.delete(id);
        resolve(failures);
      };
      const timer = setTimeout(settle, ANSWER_MS_MAX, undefined).unref();
      this.#asked.set(id, { peer: channel.peer, settle });
      const rows = dials.map(({ plane, address }) => [plane, address]);
      channel.sendFrame(FRAME_DIAL_BACK, encode([id, rows]));
    });
  }

  /** Ignores frames of other types, and malformed ones. */
  onFrame(channel: ControlChannel, type: number, payload: Uint8Array): void {
    if (type !== FRAME_DIAL_BACK && type !== FRAME_DIALED_BACK) return;
    const body = decode(payload);
    const [id, rows] = Array.isArray(body) ? (body as unknown[]) : [];
    if (typeof id !== "number" || !Array.isArray(rows) || rows.length > DIALS_MAX) return;
    if (type === FRAME_DIAL_BACK) {
      if (rows.every(isDialRow)) void this.#serve(channel, id, rows);
      return;
    }
    const asked = this.#asked.get(id);
    if (asked?.peer !== channel.peer) return;
    asked.settle(rows.length > 0 && rows.every(isText) ? rows : undefined);
  }

  async #serve(channel: ControlChannel, id: number, rows: readonly DialRow[]): Promise<void> {
    const { peer } = channel;
    let failures: readonly string[] = [];
    if (!this.#served.has(peer) && this.#served.size < SERVED_MAX) {
      this.#served.add(peer);
      failures = await Promise.all(
        rows.map(([plane, address]) => this.#dial(peer, { plane, address })),
      );
      setTimeout(() => this.#served.delete(peer), SERVED_INTERVAL_MS).unref();
    }
    const short = failures.map((failure) => failure.slice(0, TEXT_LENGTH_MAX));
    channel.sendFrame(FRAME_DIALED_BACK, encode([id, short]));
  }
}

type DialRow = readonly [plane: string, address: string];

function isDialRow(value: unknown): value is DialRow {
  return Array.isArray(value) && isText(value[0]) && isText(value[1]);
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value.length <= TEXT_LENGTH_MAX;
}
