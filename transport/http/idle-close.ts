import type { Server } from "node:http";
import type { Socket } from "node:net";

/**
 * After a stall, Node runs its timers before it reads, and would reset a connection whose request has
 * long arrived. So an idle connection is closed only after one more turn of the event loop.
 */
export function readBeforeIdleClose(server: Server): void {
  server.on("timeout", (socket: Socket) => {
    const { bytesRead } = socket;
    setImmediate(() => {
      if (socket.bytesRead === bytesRead) socket.destroy();
      else socket.setTimeout(socket.timeout ?? 0);
    });
  });
}
