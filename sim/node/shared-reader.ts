/**
 * Directory statements parsed once for all nodes of a run. The nodes share one copy of each, and
 * because it is the same object everywhere, trees that store it can be shared as well.
 */

import { isEqual } from "../../core/collections/byte-arrays.ts";
import { makeRoom } from "../../core/collections/maps.ts";
import {
  freshReader,
  type ReadMessage,
  type StatementReader,
} from "../../membership/directory/statement-reader.ts";

/** Messages kept; more than ten thousand nodes store at a time. */
const REMEMBERED_MAX = 100_000;

interface Known {
  readonly message: Uint8Array;
  readonly read: ReadMessage;
}

export class SharedReader implements StatementReader {
  readonly #known = new Map<number, Known>();

  read(message: Uint8Array): ReadMessage {
    const key = keyOf(message);
    const known = this.#known.get(key);
    if (known !== undefined && isEqual(known.message, message)) return known.read;
    const copy = new Uint8Array(message);
    const read = freshReader.read(copy);
    makeRoom(this.#known, REMEMBERED_MAX);
    this.#known.set(key, { message: copy, read });
    return read;
  }
}

/** 48 bits of the signature, which follows version and kind; as good as random. */
function keyOf(message: Uint8Array): number {
  let key = 0;
  for (let at = 2; at < 8; at += 1) key = key * 256 + (message[at] ?? 0);
  return key;
}
