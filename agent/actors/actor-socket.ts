/**
 * Actor calls over a WebSocket between an agent and a program that calls or hosts actors. Both ends
 * use this class. Frames created in the same turn of the event loop share messages, because each
 * message costs a system call.
 *
 *     message: frames, each u32 length of the rest | u8 type | u32 id | body
 *     1 call       u32 milliseconds left | the call       4 host       {types, instance?, pid, eager, protocol?, storage?, http?, traces?, mark?}
 *     2 reply      the result                             5 withdraw   nothing
 *     3 error      {code, message, executed, saved, ...}  6 release    [type, key]
 *                                                         7 passivated [type, key]
 *                                                         8 vitals     core/actors/vitals.ts
 *                                                         9 mark       the key of a mark to read, or nil to write
 *
 * Calls and their answers: core/actors/wire.ts. Other bodies are MessagePack.
 */
import type { RawData } from "ws";
import type { ActorCall } from "../../core/actors/call.ts";
import { CallTargets } from "../../core/actors/call-targets.ts";
import { Delays } from "../../core/actors/delays.ts";
import { receiveCall } from "../../core/actors/link-call.ts";
import { decodeCall } from "../../core/actors/wire.ts";
import { decode, encode } from "../../core/codec.ts";
import { GrapevineError, isLocalErrorCode, isRequestErrorCode } from "../../core/errors.ts";
import { type CallDone, CallTable } from "../../core/link/calls.ts";
import { CALL_BYTES_MAX } from "../../core/link/config.ts";
import type { Clock } from "../../core/seams.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { flushAtTurnEnd } from "../../transport/loop/turn-end.ts";
import { MESSAGE_AT, type Messages } from "./direct-messages.ts";

/** Names the workload of the program when it connects. */
export const WORKLOAD_FIELD = "grapevine-workload";
/** In the agent's answer: the ACTOR_PROTOCOL that it speaks, and whether it is in development mode. */
export const PROTOCOL_FIELD = "grapevine-actor-protocol";
export const DEV_FIELD = "grapevine-dev";
/** In the agent's answer: it reads traces and vitals, and serves actors over HTTP. */
export const TRACES_FIELD = "grapevine-actor-traces";
/** Path in the local API. */
export const ACTORS_PATH = "/v1/actors";

export const FRAME = {
  call: 1,
  reply: 2,
  error: 3,
  host: 4,
  withdraw: 5,
  release: 6,
  passivated: 7,
  vitals: 8,
  mark: 9,
} as const;

/** Pending calls of one end. */
const CALLS_MAX = 16_384;
/** Bytes in the socket's buffer beyond which calls are refused. */
const BUFFERED_BYTES_MAX = 16 * 1024 * 1024;
/** A longer message has a single frame. */
const MESSAGE_BYTES = 64 * 1024;
/** The receiver works on one message while the sender fills the next. In a single one, calls would use one core. */
const MESSAGE_FRAMES_MAX = 32;
/** Other senders may put a frame with the longest call on top of 256 KiB. */
export const MESSAGE_BYTES_MAX = 256 * 1024 + CALL_BYTES_MAX + 16 * 1024;
/** For frames that are answered immediately. */
const REQUEST_TIMEOUT_MS = 10_000;
const HEADER_BYTES = 9;
const NOTHING = new Uint8Array();

export interface SocketListener {
  onCall(call: ActorCall): void;
  /** A frame other than call, reply and error. `respond` answers it, if it needs an answer. */
  onFrame(type: number, body: unknown, respond: CallDone): void;
  /** A one-way call has failed after the other end was told that it had arrived. */
  readonly report: (problem: GrapevineError) => void;
  /** The peer violated the protocol or stopped reading: the connection must be closed. */
  onViolation(rule: string): void;
}

export class ActorSocket {
  /** How long this end waits beyond a deadline for the other to explain it. */
  graceMs: number;
  readonly #messages: Messages;
  readonly #listener: SocketListener;
  readonly #clock: Clock;
  readonly #pending: CallTable;
  readonly #delays = new Delays();
  readonly #targets = new CallTargets();
  readonly #flushCallback = () => this.#flush();
  readonly #usualBuffer = Buffer.allocUnsafeSlow(MESSAGE_BYTES);
  #nextId = 1;
  /** Holds the next message, from MESSAGE_AT to #end. */
  #buffer: Buffer = this.#usualBuffer;
  #end = MESSAGE_AT;
  #frames = 0;
  #answering = 0;
  #isOver = false;

  constructor(messages: Messages, clock: Clock, listener: SocketListener, graceMs: number) {
    this.graceMs = graceMs;
    this.#messages = messages;
    this.#listener = listener;
    this.#clock = clock;
    this.#pending = new CallTable(clock);
    messages.listen((data, isBinary) => this.#onMessage(data, isBinary));
  }

  /** Sends a call. `done` is called once, and synchronously only if the call is refused. */
  call(payload: Uint8Array, deadlineLeftMs: number, done: CallDone): void {
    const refusal = this.#refusal();
    if (refusal !== undefined) {
      done(refusal, undefined);
      return;
    }
    const id = this.#takeId();
    this.#pending.add(id, 0, deadlineLeftMs + this.graceMs, done);
    const at = this.#addFrame(FRAME.call, id, 4 + payload.length);
    this.#buffer.writeUInt32BE(Math.ceil(deadlineLeftMs), at);
    this.#buffer.set(payload, at + 4);
  }

  /** Sends a frame other than a call and waits for the answer. */
  request(type: number, body: unknown, timeoutMs = REQUEST_TIMEOUT_MS): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const id = this.#takeId();
    this.#pending.add(id, 0, timeoutMs, (error, reply) => {
      if (error === undefined) resolve(reply === undefined ? undefined : decode(reply));
      else reject(error);
    });
    this.#send(type, id, encode(body));
    return promise;
  }

  /** Sends a frame that needs no answer. */
  tell(type: number, body: unknown): void {
    this.#send(type, 0, encode(body));
  }

  /** The connection is closed: all pending calls fail. */
  end(why: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#pending.failAll(() => new GrapevineError("link_reset", why));
  }

  #refusal(): GrapevineError | undefined {
    if (this.#isOver) return new GrapevineError("unreachable", "the connection is closed");
    if (this.#pending.size >= CALLS_MAX) {
      const what = `${CALLS_MAX} calls are pending on this socket`;
      return new GrapevineError("overloaded", `${what}, which is the limit`);
    }
    if (this.#messages.bufferedAmount < BUFFERED_BYTES_MAX) return undefined;
    return new GrapevineError("overloaded", "the other end of the socket has stopped reading");
  }

  #takeId(): number {
    const id = this.#nextId;
    this.#nextId = id === 0xffff_ffff ? 1 : id + 1;
    return id;
  }

  /** Adds a frame to the next message, and returns where its body belongs in the buffer. */
  #addFrame(type: number, id: number, bodyBytes: number): number {
    const length = HEADER_BYTES + bodyBytes;
    if (this.#end + length > MESSAGE_BYTES || this.#frames === MESSAGE_FRAMES_MAX) this.#flush();
    if (this.#frames === 0) flushAtTurnEnd(this.#flushCallback);
    const at = this.#end;
    this.#end += length;
    this.#frames += 1;
    if (this.#end > MESSAGE_BYTES) this.#buffer = Buffer.allocUnsafe(this.#end);
    this.#buffer.writeUInt32BE(HEADER_BYTES - 4 + bodyBytes, at);
    this.#buffer[at + 4] = type;
    this.#buffer.writeUInt32BE(id, at + 5);
    return at + HEADER_BYTES;
  }

  #send(type: number, id: number, body: Uint8Array): void {
    if (this.#isOver) return;
    const at = this.#addFrame(type, id, body.length);
    this.#buffer.set(body, at);
  }

  #flush(): void {
    if (this.#frames === 0 || this.#isOver) return;
    this.#messages.send(this.#buffer, this.#end);
    this.#buffer = this.#usualBuffer;
    this.#end = MESSAGE_AT;
    this.#frames = 0;
    if (this.#messages.bufferedAmount > 2 * BUFFERED_BYTES_MAX) {
      this.#listener.onViolation("it has stopped reading");
    }
  }

  #onMessage(data: RawData, isBinary: boolean): void {
    if (this.#isOver) return;
    if (!isBinary || !Buffer.isBuffer(data)) {
      this.#listener.onViolation("it sent a text message instead of frames");
      return;
    }
    for (let at = 0; at < data.length; ) {
      const left = data.length - at;
      const length = left < HEADER_BYTES ? 0 : data.readUInt32BE(at);
      if (length < HEADER_BYTES - 4 || length > left - 4) {
        this.#listener.onViolation("it sent a truncated frame");
        return;
      }
      const type = data[at + 4] as number;
      const id = data.readUInt32BE(at + 5);
      this.#onFrame(type, id, data.subarray(at + HEADER_BYTES, at + 4 + length));
      if (this.#isOver) return;
      at += 4 + length;
    }
  }

  #onFrame(type: number, id: number, body: Buffer): void {
    if (type === FRAME.reply) this.#pending.settle(id, undefined, body);
    else if (type === FRAME.error) this.#pending.settle(id, decodeFailure(body), undefined);
    else if (type === FRAME.call) this.#onCall(id, body);
    else this.#listener.onFrame(type, decode(body), id === 0 ? ignore : this.#responder(id));
  }

  #onCall(id: number, body: Buffer): void {
    if (body.length < 4) {
      this.#listener.onViolation("it sent a call without a deadline");
      return;
    }
    const respond = this.#responder(id);
    const decoded = decodeCall(body.subarray(4));
    if (decoded === undefined) {
      respond(new GrapevineError("bad_request", "this is not an actor call"), undefined);
      return;
    }
    if (this.#answering > CALLS_MAX) {
      const what = `more than ${CALLS_MAX} calls of this socket are running`;
      respond(new GrapevineError("overloaded", what), undefined);
      return;
    }
    const { head, args } = decoded;
    const call = receiveCall(this.#targets.of(head.service, head.key), head, args, {
      now: this.#clock.now(),
      deadlineLeftMs: body.readUInt32BE(0),
      delays: this.#delays,
      peer: undefined,
      listener: "socket",
      respond,
      report: this.#listener.report,
    });
    if (call !== undefined) this.#listener.onCall(call);
  }

  /** Sends the first answer and drops the rest. */
  #responder(id: number): CallDone {
    let isOpen = true;
    this.#answering += 1;
    return (error, reply) => {
      if (!isOpen) return;
      isOpen = false;
      this.#answering -= 1;
      if (error === undefined) this.#send(FRAME.reply, id, reply ?? NOTHING);
      else this.#send(FRAME.error, id, encodeFailure(error));
    };
  }
}

/** For frames that need no answer. */
function ignore(): void {}

function encodeFailure({ short, message, executed, saved, retryable }: GrapevineError): Uint8Array {
  return encode({ code: short, message, executed, saved, retryable });
}

function decodeFailure(body: Uint8Array): GrapevineError {
  const fields = decode(body);
  if (!isRecord(fields)) return new GrapevineError("internal", "received a malformed error");
  const { code, message, executed, saved = executed, retryable } = fields;
  const text = typeof message === "string" ? message : "";
  const options = {
    executed: executed === "no" ? ("no" as const) : ("unknown" as const),
    saved: saved === "no" ? ("no" as const) : ("unknown" as const),
    retryable: retryable === true,
  };
  if (typeof code === "string" && (isRequestErrorCode(code) || isLocalErrorCode(code))) {
    return new GrapevineError(code, text, options);
  }
  return new GrapevineError("internal", `${String(code)}: ${text}`, options);
}
