/**
 * The TCP sockets of this host, from /proc. A busy host lists megabytes of them, so the table is read piece by piece:
 * as a whole, it would take tens of megabytes and hold up requests.
 */
import { closeSync, existsSync, openSync } from "node:fs";
import type { ProcReader } from "./proc-reader.ts";

const FILES = ["/proc/net/tcp", "/proc/net/tcp6"];
/** The kernel returns about a page at a time. */
const PIECE_BYTES = 16 * 1024;
/** Captures the local port, the state and the inode. */
const ROW = /^ *\d+: \w+:(\w+) \S+ (\w+)(?: +\S+){5} +(\d+)/gm;
const LISTENING = "0A";

export interface SocketRow {
  readonly port: number;
  readonly inode: string;
  readonly isListening: boolean;
}

export async function readSockets(
  proc: ProcReader,
  isWanted: (port: number, isListening: boolean) => boolean,
): Promise<SocketRow[]> {
  const rows: SocketRow[] = [];
  for (const file of FILES) {
    for await (const lines of linesOf(proc, file)) {
      for (const [, digits = "", state, inode = "0"] of lines.matchAll(ROW)) {
        const port = Number.parseInt(digits, 16);
        const isListening = state === LISTENING;
        // Connections in TIME_WAIT have no owner.
        if (inode !== "0" && isWanted(port, isListening)) rows.push({ port, inode, isListening });
      }
    }
  }
  return rows;
}

/** Yields several whole lines at a time; none if the file is missing, as it is without IPv6. */
async function* linesOf(proc: ProcReader, path: string): AsyncIterable<string> {
  if (!existsSync(path)) return;
  const file = openSync(path, "r");
  try {
    const piece = Buffer.allocUnsafe(PIECE_BYTES);
    let rest = "";
    for (;;) {
      const bytesRead = await proc.read(file, piece);
      if (bytesRead === 0) return;
      const text = rest + piece.toString("latin1", 0, bytesRead);
      const end = text.lastIndexOf("\n") + 1;
      rest = text.slice(end);
      yield text.slice(0, end);
    }
  } finally {
    closeSync(file);
  }
}
