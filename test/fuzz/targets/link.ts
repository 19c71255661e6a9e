/**
 * Links. Oracles: nothing throws; decoded frames survive a round trip; a peer's request, written as
 * HTTP/1.1 for a local instance, is always exactly one message; whatever frames arrive, memory
 * stays within its bounds, and the link either ends with a reason or keeps working.
 */

import {
  memory,
  READ,
  readText,
  SCRATCH,
  SEALED as SEALED_AT,
  writeText,
} from "../../../core/bytes/arena.ts";
import { GrapevineError } from "../../../core/errors.ts";
import { readArrivedRequest } from "../../../core/inbound/arrived-head.ts";
import { Http1UpstreamRequest } from "../../../core/inbound/http1-upstream-request.ts";
import { encodeHello, FRAME } from "../../../core/link/frames.ts";
import { FLAG_END, FLAG_UNSIZED, OPEN } from "../../../core/stream/frames.ts";
import { readOpening, requestStart, writeOpening } from "../../../core/stream/opening.ts";
import type { Stream } from "../../../core/stream/stream.ts";
import { decodeError, encodeError } from "../../../core/stream/wire-error.ts";
import { bestAead } from "../../../transport/crypto/aead.ts";
import { ChaChaState } from "../../../transport/crypto/cipher-state.ts";
import { MESSAGE, Opener, Sealer } from "../../../transport/link/sealing.ts";
import { echo, request, World } from "../../core/link/world.ts";
import { readIndependently } from "../independent-parser.ts";
import { type FuzzTarget, holds, latin1, piecesOf, same } from "../target.ts";

const HEADS = [
  "GET /a HTTP/1.1\r\nHost: web.mesh\r\n\r\n",
  "POST /a HTTP/1.1\r\nHost: web.mesh\r\nContent-Length: 5\r\n\r\nhello",
  "PUT /a HTTP/1.1\r\nHost: web.mesh\r\nTE: trailers\r\n\r\nhello",
  "GET /a HTTP/1.1\r\nHost: web.mesh\r\nUpgrade: websocket\r\n\r\n",
];

function openingOf(text: string): Uint8Array {
  const opening = {
    extension: "",
    idHigh: 1,
    idLow: 2,
    deadlineLeftMs: 5_000,
    port: 80,
    name: "default/web/one",
  };
  return memory.slice(SCRATCH, writeText(text, writeOpening(opening, SCRATCH)));
}

/**
 * Whatever a malicious peer sends, the instance receives either one request with the bytes of its
 * body, or none.
 */
function checkServed(word: number, input: Uint8Array): void {
  memory.set(input, READ);
  const end = READ + input.length;
  const start = requestStart(READ, end);
  if (start < 0) return;
  const opening = { ...readOpening(READ, start) };
  const again = writeOpening(opening, SCRATCH);
  same("an opening", readOpening(SCRATCH, again), opening);
  const body = readArrivedRequest(word, start, end, "spiffe://mesh/node/a");
  if (body instanceof GrapevineError) return;
  const visit = { answered: () => 0, end() {} };
  const served = Http1UpstreamRequest.open({} as Stream, word, { now: () => 0 }, visit, false);
  const stop = served.encode(word, body, end);
  if (stop instanceof GrapevineError || served.asksUpgrade) return;
  const written = latin1(readText(SCRATCH, stop));
  const { messages, error } = readIndependently("request", written);
  if (error !== undefined || /^CONNECT /.test(readText(SCRATCH, SCRATCH + 8))) return;
  same("a peer's request is one to the instance", messages.length, 1);
  const isWhole = (word & FLAG_END) !== 0;
  if (isWhole) holds("and it is complete", messages[0]?.isComplete === true);
}

/** The first byte selects the format of the rest. */
export const OPENINGS: FuzzTarget = {
  name: "openings",
  seeds: () => [
    ...HEADS.map((text, at) => Buffer.concat([Buffer.of(at === 2 ? 1 : 0), openingOf(text)])),
    Buffer.concat([Buffer.of(2), encodeError(new GrapevineError("overloaded", "too much"))]),
  ],
  words: [
    ...["Content-Length", "Transfer-Encoding", "chunked", "Host", "Connection", "\r\n", "0", "5"],
    ...["HEAD", "websocket", "draining", "\0"],
  ],
  check: (input) => {
    const body = Buffer.from(input.subarray(1));
    if ((input[0] ?? 0) % 3 < 2) {
      checkServed(
        (input[0] ?? 0) % 3 === 0 ? OPEN | FLAG_END : OPEN | FLAG_UNSIZED | FLAG_END,
        body,
      );
      return;
    }
    const error = decodeError(body);
    if (error === undefined) return;
    const again = decodeError(Buffer.from(encodeError(error)));
    same("an error", [again?.short, again?.executed], [error.short, error.executed]);
  },
};

function frame(type: number, id: number, body: Uint8Array = new Uint8Array(0)): Buffer {
  const head = Buffer.alloc(8);
  head.writeUInt32BE(body.length, 0);
  head[0] = type;
  head.writeUInt32BE(id, 4);
  return Buffer.concat([head, body]);
}

const HELLO = encodeHello({
  version: 2,
  versionOldest: 2,
  features: 0,
  streamsMax: 100,
  idleStreamsMax: 100,
  callsMax: 100,
});

/** The frames that two agents actually exchange for a request. */
function sentFor(body: string): Uint8Array[] {
  const world = new World();
  const [a, b] = [world.node("a"), world.node("b")];
  request(a, "b", body);
  world.run(50);
  return [a, b].flatMap(({ channels }) => channels.flatMap(({ sent }) => sent.slice(1)));
}

function frameSeeds(): Uint8Array[] {
  return [
    ...sentFor("hello"),
    Buffer.concat([frame(FRAME.call, 1, Buffer.of(0, 0, 1, 0, 7)), frame(FRAME.ping, 9)]),
    Buffer.concat([frame(FRAME.goAway, 0, Buffer.alloc(9)), ...sentFor("")]),
    frame(FRAME.close, 0, Buffer.concat([Buffer.alloc(8), Buffer.from("bye")])),
    frame(FRAME.hello, 0, HELLO),
    frame(0xbc, 5, Buffer.from("for a later version")),
  ];
}

/** Small limits that short inputs can reach. */
const TINY = { windowPoolBytes: 1_024, streamsMax: 3, callsMax: 3, queuedBytesMax: 4_096 };

function checkFrames(input: Uint8Array, cuts: readonly number[]): void {
  const world = new World();
  const config = (cuts.length & 1) === 1 ? TINY : {};
  const a = world.node("a", { config });
  const b = world.node("b", {
    config,
    accept: echo,
    onCall: (_peer, payload, _left, respond) => respond(undefined, payload),
  });
  const before = request(a, "b", "first");
  world.run((cuts[0] ?? 50) % 60);
  const channel = b.channels[0];
  for (const piece of piecesOf(input, cuts.slice(0, 3))) {
    // Delivered in both roles: as a malicious dialler and a malicious acceptor.
    channel?.deliver(piece.slice());
    a.channels[0]?.deliver(piece.slice());
    world.run(1);
  }
  world.run(50);
  const sent = channel?.sent.reduce((sum, { length }) => sum + length, 0) ?? 0;
  holds("responses in proportion to the input", sent <= 40 * input.length + 8_192);
  const over = before.words.filter((word) => /^(?:end|error)/.test(word));
  holds("one end for each request", over.length <= 1);
  const after = request(a, "b", "second");
  world.run(30_000);
  holds(
    "the next request ends, with or without an error",
    after.words.some((word) => /^(?:end|error)/.test(word)),
  );
}

export const LINK_FRAMES: FuzzTarget = {
  name: "link-frames",
  seeds: frameSeeds,
  words: [
    ...Object.values(FRAME).map((type) => Buffer.of(type, 0, 0, 0, 0, 0, 0, 1)),
    ...Object.values(FRAME).map((type) => Buffer.of(type, 0, 0, 4, 0, 0, 0, 3)),
    Buffer.of(0x80, 0, 0, 0, 0, 0, 0, 0),
  ],
  check: checkFrames,
};

const aead = bestAead();
const KEY = Buffer.alloc(32, 7);

export const SEALED: FuzzTarget = {
  name: "sealed",
  seeds: () => {
    const sealer = new Sealer(new ChaChaState(aead, KEY));
    const seal = (kind: number, text: string) => {
      const length = sealer.seal(kind, Buffer.from(text));
      return Buffer.from(memory.subarray(SEALED_AT, SEALED_AT + length));
    };
    const messages = [
      seal(MESSAGE.accept, ""),
      seal(MESSAGE.batch, "hello"),
      seal(MESSAGE.close, "bye"),
    ];
    return [messages[0] as Buffer, Buffer.concat(messages), Buffer.concat(messages.slice(1))];
  },
  words: [],
  check: (input, cuts) => {
    const read = (pieces: readonly Uint8Array[]) => {
      const opener = new Opener(new ChaChaState(aead, KEY));
      const opened: unknown[] = [];
      for (const piece of pieces) {
        memory.set(piece, opener.end);
        const verdict = opener.read(piece.length, (kind, payload) => {
          opened.push([kind, payload.toString("hex")]);
          return true;
        });
        if (verdict !== undefined) return { opened, verdict };
      }
      return { opened, verdict: undefined };
    };
    const whole = read([input]);
    same("in pieces", read(piecesOf(input, cuts)), whole);
    holds("no more than was received", whole.opened.length * 19 <= input.length);
  },
};
