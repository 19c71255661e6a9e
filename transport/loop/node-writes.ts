/**
 * Output that passes through Node's sockets: where epoll is not used, and where the kernel does not accept all of it
 * at once. It is copied out of the arena.
 */
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { buffer } from "../../core/bytes/arena.ts";
import type { SocketError } from "../../core/sockets.ts";

/** A body frame with its head and framing. */
const SHARED_BYTES = 68 * 1024;

/** For writes that the kernel will probably accept at once. Replaced when a socket still needs it. */
let shared = Buffer.allocUnsafeSlow(SHARED_BYTES);

/** `onSent` is called once the kernel has accepted the bytes. */
export function writeByNode(socket: Socket, at: number, length: number, onSent?: () => void): void {
  // Otherwise each queued message, however short, would hold a whole buffer.
  const isQueued = socket.writableLength > 0 || socket.connecting || socket instanceof TLSSocket;
  const isShared = !isQueued && length <= SHARED_BYTES;
  const copy = isShared ? shared.subarray(0, length) : Buffer.allocUnsafe(length);
  buffer.copy(copy, 0, at, at + length);
  socket.write(copy, onSent);
  if (isShared && socket.writableLength > 0) shared = Buffer.allocUnsafeSlow(SHARED_BYTES);
}

/** By default, Node closes a socket whose peer accepts nothing any more, and drops unread input. */
export function interceptWriteErrors(socket: Socket, onError: (error: SocketError) => void): void {
  const { _write: write, _writev: writeAll } = socket;
  type Done = (error?: Error | null) => void;
  const checked =
    (done: Done): Done =>
    (error) => {
      if (error) onError(error);
      else done();
    };
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, checked(done));
  if (writeAll !== undefined) {
    socket._writev = (chunks, done) => writeAll.call(socket, chunks, checked(done));
  }
}
