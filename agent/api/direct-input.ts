/** Reads the WebSocket of a program on the data loop, so that a call passes the agent in a single turn. */
import type { Socket } from "node:net";
import { buffer, READ } from "../../core/bytes/arena.ts";
import { DirectSocket } from "../../transport/loop/direct-socket.ts";
import { emitCopy, readShared } from "../actors/direct-messages.ts";

const READ_BYTES = 256 * 1024;

/** `ws` must have taken the socket already. */
export function readDirectly(socket: Socket): void {
  const direct = DirectSocket.takeOver(socket, {
    inputAt: () => READ,
    readBytes: READ_BYTES,
    onInput: (length) => emitCopy(socket, buffer.subarray(READ, READ + length)),
    onEnd: () => socket.push(null),
  });
  if (direct === undefined) readShared(socket);
}
