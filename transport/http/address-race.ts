/**
 * Connects to whichever address of a name accepts first (RFC 8305). Node's `autoSelectFamily` ends
 * each attempt when it starts the next, so it never reaches a server that is more than 250 ms away
 * unless its address is the last.
 */
import type { LookupAddress } from "node:dns";
import net from "node:net";

/** The head start of each attempt over the next. */
const ATTEMPT_DELAY_MS = 250;

/** The event with which the waiting socket shows the socket of each attempt. */
export const ATTEMPT_EVENT = "addressAttempt";

/** The method with which Node gives a connecting socket, with or without TLS, its next handle. */
const REPLACE_HANDLE = Object.getOwnPropertySymbols(net.Socket.prototype).find(
  ({ description }) => description === "kReinitializeHandle",
);

interface Internals {
  _handle: unknown;
  connecting: boolean;
  [method: symbol]: ((handle: unknown) => void) | undefined;
}

/**
 * Connects `socket`, which is waiting for its lookup, or destroys it. False if this version of Node
 * cannot hand a connection over.
 */
export function raceAddresses(
  socket: net.Socket,
  addresses: readonly LookupAddress[],
  attempt: (address: string) => net.Socket,
): boolean {
  if (REPLACE_HANDLE === undefined) return false;
  const waiting = alternating(addresses);
  const attempts: net.Socket[] = [];
  const errors: NodeJS.ErrnoException[] = [];
  let timer: NodeJS.Timeout | undefined;
  const stop = () => {
    clearTimeout(timer);
    waiting.length = 0;
    socket.off("close", stop);
    for (const each of attempts) each.destroy();
  };
  const startNext = () => {
    clearTimeout(timer);
    const address = waiting.shift();
    if (address === undefined) return;
    // Paused, so that what the server says first is left for `socket`.
    const started = attempt(address).pause();
    attempts.push(started);
    socket.emit(ATTEMPT_EVENT, started);
    timer = setTimeout(startNext, ATTEMPT_DELAY_MS);
    started.on("error", (error) => {
      if (errors.push(error) < addresses.length) startNext();
      else socket.destroy(mostTelling(errors));
    });
    started.once("connect", () => {
      if (!socket.destroyed) handOver(started, socket, REPLACE_HANDLE);
      stop();
      if (!socket.destroyed) announce(socket);
    });
  };
  socket.once("close", stop);
  if (!socket.destroyed) startNext();
  return true;
}

/** A family that does not work here then delays the other by one attempt only. */
function alternating(addresses: readonly LookupAddress[]): string[] {
  const first = addresses.filter(({ family }) => family === addresses[0]?.family);
  const second = addresses.filter((each) => !first.includes(each));
  return addresses.flatMap((_, at) => [first[at], second[at]].flatMap((to) => to?.address ?? []));
}

/** A refusal says more about the server than a family that this host lacks. */
function mostTelling(errors: readonly NodeJS.ErrnoException[]): Error | undefined {
  return errors.find(({ code }) => code === "ECONNREFUSED") ?? errors[0];
}

function handOver(from: net.Socket, to: net.Socket, replace: symbol): void {
  const winner = from as unknown as Internals;
  const { _handle: handle } = winner;
  winner._handle = null;
  (to as unknown as Internals)[replace]?.(handle);
}

/** What Node does once a socket is connected. */
function announce(socket: net.Socket): void {
  (socket as unknown as Internals).connecting = false;
  socket.emit("connect");
  socket.emit("ready");
  if (!socket.isPaused()) socket.read(0);
}
