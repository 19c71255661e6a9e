/**
 * The frames in a batch. Each begins with eight bytes, big-endian, so that unknown frames can be
 * skipped:
 *
 *     u8 type | u24 length of the body | u32 id of the stream or call, or a ping's token
 *
 * Bit 0x80 of the type marks frames that older readers may skip; any other unknown type closes the
 * link. Bodies may be extended at the end: readers ignore what follows the fields they know.
 */
import { encodeReason } from "../stream/wire-error.ts";

export const FRAME_HEADER_BYTES = 8;
export const OPTIONAL_FRAME = 0x80;

/** Control frames travel in the first lane, calls in the second, and runs in the third. */
export const FRAME = {
  /** The first frame of each side: see `Hello`. */
  hello: 1,
  /** id: a token, echoed by the pong. */
  ping: 2,
  pong: 3,
  /** Asks for no new streams: u8 why (0 retire, 1 drain) | u32 last stream | u32 last call. */
  goAway: 4,
  /** Confirms that no new streams will follow. Sent after all streams and calls opened before. */
  goAwayAck: 5,
  /** Closes the link: u32 last stream | u32 last call served | UTF-8 reason. */
  close: 6,
  /** id: call. u32 milliseconds left | payload. */
  call: 8,
  reply: 9,
  callError: 10,
  /** Frames of streams: see core/stream/frames.ts. */
  run: 11,
} as const;

export const GO_AWAY_RETIRE = 0;
export const GO_AWAY_DRAIN = 1;

export interface Hello {
  readonly version: number;
  readonly versionOldest: number;
  /** Bits for extensions; those set by both ends may be used. */
  readonly features: number;
  readonly streamsMax: number;
  readonly callsMax: number;
  /** 0 for agents that know no idle streams, whose hello ends before this field. */
  readonly idleStreamsMax: number;
}

const HELLO_BYTES = 20;
const HELLO_BYTES_MIN = 16;

export function writeHeader(
  buffer: Uint8Array,
  at: number,
  type: number,
  length: number,
  id: number,
): void {
  buffer[at] = type;
  buffer[at + 1] = length >>> 16;
  buffer[at + 2] = length >>> 8;
  buffer[at + 3] = length;
  writeU32(buffer, at + 4, id);
}

export function readU24(buffer: Uint8Array, at: number): number {
  return (
    ((buffer[at] as number) << 16) | ((buffer[at + 1] as number) << 8) | (buffer[at + 2] as number)
  );
}

function writeU32(buffer: Uint8Array, at: number, value: number): void {
  buffer[at] = value >>> 24;
  buffer[at + 1] = value >>> 16;
  buffer[at + 2] = value >>> 8;
  buffer[at + 3] = value;
}

/** The caller must ensure that there are four bytes. */
export function readU32(buffer: Uint8Array, at: number): number {
  return (((buffer[at] as number) << 24) | readU24(buffer, at + 1)) >>> 0;
}

export function encodeHello(hello: Hello): Uint8Array {
  const bytes = new Uint8Array(HELLO_BYTES);
  writeU32(bytes, 0, ((hello.version << 16) | hello.versionOldest) >>> 0);
  writeU32(bytes, 4, hello.features);
  writeU32(bytes, 8, hello.streamsMax);
  writeU32(bytes, 12, hello.callsMax);
  writeU32(bytes, 16, hello.idleStreamsMax);
  return bytes;
}

export function decodeHello(body: Uint8Array): Hello | undefined {
  if (body.length < HELLO_BYTES_MIN) return undefined;
  const versions = readU32(body, 0);
  return {
    version: versions >>> 16,
    versionOldest: versions & 0xffff,
    features: readU32(body, 4),
    streamsMax: readU32(body, 8),
    callsMax: readU32(body, 12),
    idleStreamsMax: body.length < HELLO_BYTES ? 0 : readU32(body, 16),
  };
}

export function encodeGoAway(why: number, lastStream: number, lastCall: number): Uint8Array {
  const body = new Uint8Array(9);
  body[0] = why;
  writeU32(body, 1, lastStream);
  writeU32(body, 5, lastCall);
  return body;
}

export function encodeClose(lastStream: number, lastCall: number, reason: string): Uint8Array {
  const text = encodeReason(reason);
  const body = new Uint8Array(8 + text.length);
  writeU32(body, 0, lastStream);
  writeU32(body, 4, lastCall);
  body.set(text, 8);
  return body;
}

/** Returns why two agents are incompatible, if they are: each must support the other's version. */
export function versionConflict(
  theirs: Pick<Hello, "version" | "versionOldest">,
  ours: Pick<Hello, "version" | "versionOldest">,
): string | undefined {
  if (theirs.versionOldest > ours.version) {
    return `the peer needs link protocol ${theirs.versionOldest}, this agent speaks ${ours.version}: upgrade this agent`;
  }
  if (theirs.version < ours.versionOldest) {
    return `the peer speaks link protocol ${theirs.version}, this agent needs ${ours.versionOldest}: upgrade the peer`;
  }
  return undefined;
}

/** The newest version and the features that both ends support. */
export interface Agreed {
  readonly version: number;
  readonly features: number;
}

export function agreedBy(one: Agreed, other: Agreed): Agreed {
  return {
    version: Math.min(one.version, other.version),
    features: (one.features & other.features) >>> 0,
  };
}
