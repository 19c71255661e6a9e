/** What a client does on one TLS connection, and what the network does to it. A seed decides all of that. */
import { SeededRandom } from "../../../core/random.ts";

export interface Plan {
  readonly seed: number;
  readonly version: "TLSv1.2" | "TLSv1.3";
  readonly protocol: "bytes" | "http/1.1" | "h2";
  /** The service echoes it. It begins with the seed. */
  readonly body: Buffer;
  /** The client writes the body in pieces of these lengths. */
  readonly pieceBytes: readonly number[];
  /** The client reads nothing for this long, so that output has to wait. */
  readonly stallMs: number;
  readonly fault: Fault | undefined;
}

/** Happens after `at` encrypted bytes of the client, and so before the end of its body. */
export interface Fault {
  readonly kind: "end" | "reset" | "damage";
  readonly at: number;
}

/** More than the client's part of any handshake. */
const HANDSHAKE_BYTES = 2_500;
const PIECES_MAX = 200;

export function planOf(seed: number): Plan {
  const random = new SeededRandom(seed);
  const pick = <Item>(...items: Item[]) => items[random.below(items.length)] as Item;
  const isLarge = random.below(20) === 0;
  const length = HANDSHAKE_BYTES + random.below(isLarge ? 8_000_000 : pick(100, 20_000, 400_000));
  const body = Buffer.from(random.bytes(length));
  body.writeUInt32BE(seed);
  const pieceBytes: number[] = [];
  for (let left = length; left > 0; left -= pieceBytes.at(-1) as number) {
    const wanted = 1 + random.below(pick(10, 1_000, 16_384, 200_000));
    pieceBytes.push(pieceBytes.length < PIECES_MAX ? Math.min(wanted, left) : left);
  }
  const kind = pick(undefined, undefined, "end", "reset", "damage" as const);
  const at = random.below(pick(HANDSHAKE_BYTES, length, length));
  return {
    seed,
    version: pick("TLSv1.2", "TLSv1.3"),
    protocol: pick("bytes", "http/1.1", "h2"),
    body,
    pieceBytes,
    stallMs: isLarge ? 500 : pick(0, 0, 20),
    fault: kind === undefined ? undefined : { kind, at },
  };
}
