/**
 * Closes a connection with a reset. This is not possible while the end of the stream is being sent:
 * Node would lose track of the socket, which would stay open forever. Such a socket is closed
 * normally, because its peer is notified of the end anyway. So are Unix sockets, which have no resets.
 */
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";

export function resetSocket(socket: Socket): void {
  // Node cannot reset a connection through its TLS.
  const isSecure = socket instanceof TLSSocket;
  // Node sends the end only after all queued output.
  const isEnding = socket.writableEnded && socket.writableLength === 0 && !socket.writableFinished;
  if (isSecure || isEnding || socket.remoteFamily === undefined) socket.destroy();
  else socket.resetAndDestroy();
}
