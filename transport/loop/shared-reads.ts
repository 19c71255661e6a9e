/**
 * Node allocates a buffer for each read, and V8 answers a download's worth of them with one full garbage collection after
 * another. The option `onread` avoids that, but only new sockets accept it, so this sets its fields on an open one.
 */
import type { Socket } from "node:net";

const shared = Buffer.allocUnsafeSlow(128 * 1024);

/**
 * Passes further input to `onInput` instead of "data" events; it is only valid during the call. If that returns false,
 * reading stops until `resume`. Has no effect if input waits in the socket, or if this version of Node works differently.
 */
export function shareReads(socket: Socket, onInput: (chunk: Buffer) => unknown): void {
  const { _handle: handle } = socket as unknown as {
    readonly _handle?: { useUserBuffer?(buffer: Buffer): void } | null;
  };
  const fields = Object.getOwnPropertySymbols(socket);
  const [buffer, callback] = ["kBuffer", "kBufferCb"].map((name) =>
    fields.find(({ description }) => description === name),
  );
  if (buffer === undefined || callback === undefined) return;
  if (handle?.useUserBuffer === undefined || socket.readableLength > 0) return;
  Object.assign(socket, {
    [buffer]: shared,
    [callback]: (length: number) => onInput(shared.subarray(0, length)),
  });
  handle.useUserBuffer(shared);
}
