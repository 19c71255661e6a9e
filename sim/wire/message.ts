/** HTTP messages as simulated applications see them, whichever version carries them. */
import type { RawHeaders } from "../../core/http/message.ts";

/** Names are in lower case, and the first line is in the pseudo-header fields of HTTP/2. */
export type Fields = Readonly<Record<string, string>>;

/** Takes one message. */
export interface Sink {
  head(fields: Fields): void;
  body(chunk: Uint8Array): void;
  end(trailers: RawHeaders): void;
}

export interface Reader extends Sink {
  /** The rest of the exchange will not follow. "refused": the peer has not processed the request. */
  lost(why: "closed" | "reset" | "refused"): void;
}

/** In HTTP/1, the body ends with the sender's direction of the connection. */
export const UNTIL_CLOSE = "until-close";
export const GRPC = "application/grpc";

/** Thrown by parsers if the agent violates the protocol. */
export class ProtocolError extends Error {}

/** Calls `onFlaw` instead of throwing a ProtocolError, and ignores all later input. */
export function guarded(
  read: (bytes: Buffer) => void,
  onFlaw: (flaw: string) => void,
): (bytes: Buffer) => void {
  let isBroken = false;
  return (bytes) => {
    try {
      if (!isBroken) read(bytes);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      isBroken = true;
      onFlaw(error.message);
    }
  };
}

/** Parses field lines into names and values. */
export function readLines(lines: readonly string[]): string[] {
  return lines.flatMap((line) => {
    const [, name, value = ""] = /^([\w-]+): *([ -~]*)$/.exec(line) ?? [];
    if (name === undefined) throw new ProtocolError(`a malformed field: ${line.slice(0, 40)}`);
    return [name.toLowerCase(), value];
  });
}

export function fieldsOf(list: RawHeaders): Fields {
  const fields: Record<string, string> = {};
  for (let at = 0; at < list.length; at += 2) fields[list[at] as string] = list[at + 1] as string;
  return fields;
}

/** Passes on the head and `bytes` of the body, and calls `stop` instead of the rest. */
export function cutShort(sink: Sink, bytes: number, stop: () => void): Sink {
  let left = bytes;
  return {
    head: (fields) => sink.head(fields),
    body: (chunk) => {
      if (left > 0) sink.body(chunk.subarray(0, left));
      left -= chunk.length;
    },
    end: stop,
  };
}
