/**
 * Tells connections when their sockets are readable. One epoll instance watches all of them, and also Node's event
 * loop, in whose place it waits: timers, promises and Node's own sockets are unaffected.
 */
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { getSystemErrorName } from "node:util";
import { holdTime, releaseTime } from "../clock.ts";
import type { NodeLoop } from "./node-loop.ts";
import type { SocketCalls } from "./socket-calls.ts";
import { EAGAIN, EVENT_ID, EVENT_MORE, EVENT_WORDS, type SystemCalls } from "./system-calls.ts";
import { takeTurn, throwLater } from "./turn-end.ts";

export interface Watched {
  /** `mayHaveMore`: there may be something behind what a read returns, such as the end. */
  onReadable(mayHaveMore: boolean): void;
  /** A bug has cost a part of the input. Whatever follows would be misunderstood. */
  abort(): void;
}

/** What Node's sockets read from and write to. */
interface SocketHandle {
  readonly fd: number;
  reading: boolean;
  readStop(): void;
}

/** A socket that epoll watches. */
export interface TakenSocket {
  /** For `remove`. */
  readonly id: number;
  readonly descriptor: number;
}

/** The id of Node's event loop. */
const NODE = 0;
/** Timers may be late by this much, as in Node. */
const TIME_MS = 1;

function readNothing(): void {}

let inUse: Epoll | undefined;

/** For the connections that are opened from now on; undefined: `net` does everything. */
export function useEpoll(chosen: Epoll | undefined): void {
  inUse = chosen;
}

export function epollInUse(): Epoll | undefined {
  return inUse;
}

/** Why a connection ends whose input could not be handled. */
export function inputError(): Error {
  return new Error("its input could not be handled because of a bug; the log has the error");
}

/** The error with which Node's own sockets would fail. */
export function systemError(syscall: "read" | "write", errno: number): Error {
  const code = getSystemErrorName(-errno);
  return Object.assign(new Error(`${syscall} ${code}`), { code, syscall });
}

export class Epoll {
  readonly sockets: SocketCalls;
  readonly #calls: SystemCalls;
  readonly #descriptor: number;
  readonly #loop: NodeLoop;
  readonly #deliver = () => this.#deliverAll();
  /** The first is Node's event loop. */
  readonly #watched: (Watched | undefined)[] = [undefined];
  readonly #free: number[] = [];
  #count = 0;
  #isNodeReady = false;

  constructor(calls: SystemCalls, loadLoop: (epoll: number) => NodeLoop) {
    this.#calls = calls;
    this.sockets = calls.sockets;
    this.#descriptor = calls.createEpoll();
    this.#loop = loadLoop(this.#descriptor);
    const isWatched = calls.watchReadable(this.#descriptor, this.#loop.descriptor, NODE) === 0;
    if (!isWatched) throw new Error("Node's event loop cannot be watched");
    this.#loop.replaceWaiting(() => this.#wait());
  }

  /** Node's event loop waits itself again. */
  stop(): void {
    this.#loop.stop();
  }

  /**
   * Reads a socket in place of Node, which still opens and closes it, and sends what the kernel does not accept at
   * once. Undefined if that is impossible, because the socket is closed or of an unknown kind.
   */
  takeOver(socket: Socket, watched: Watched): TakenSocket | undefined {
    const { _handle: handle } = socket as unknown as { readonly _handle?: SocketHandle | null };
    if (!handle || !(handle.fd >= 0)) return undefined;
    const { fd: descriptor } = handle;
    const id = this.watch(descriptor, watched);
    if (id === undefined) return undefined;
    handle.reading = false;
    handle.readStop();
    // A stream that has been read asks for more input as soon as this turn ends.
    socket._read = readNothing;
    // Node's loop would go on watching the socket until its next event. As these are handled here, each would wake
    // it in vain. But it must know when it can send the rest.
    if (socket.writableLength === 0) this.#calls.ignore(this.#loop.descriptor, descriptor);
    return { id, descriptor };
  }

  /** For a socket that Node does not read. Returns its id; undefined if the kernel refuses. */
  watch(descriptor: number, watched: Watched): number | undefined {
    const id = this.#add(watched);
    if (this.#calls.watch(this.#descriptor, descriptor, id) === 0) return id;
    this.remove(id);
    return undefined;
  }

  /** Watches a listening socket in place of Node's event loop. Returns its id; undefined if the kernel refuses. */
  takeOverListener(descriptor: number, watched: Watched): number | undefined {
    const id = this.#add(watched);
    if (this.#calls.watchReadable(this.#descriptor, descriptor, id) !== 0) {
      this.remove(id);
      return undefined;
    }
    this.#calls.ignore(this.#loop.descriptor, descriptor);
    return id;
  }

  giveBackListener(descriptor: number, id: number): void {
    // Closing would not do this while the service manager or another thread has the socket, too.
    this.#calls.forget(this.#descriptor, descriptor);
    this.remove(id);
    this.#calls.restore(this.#loop.descriptor, descriptor);
  }

  #add(watched: Watched): number {
    const id = this.#free.pop() ?? this.#watched.length;
    this.#watched[id] = watched;
    return id;
  }

  /** The kernel forgets a socket when it is closed; an event may be on its way. */
  remove(id: number): void {
    this.#watched[id] = undefined;
    this.#free.push(id);
  }

  /** For a socket that has left input behind, so that others get their turn. */
  showAgain(watched: Watched): void {
    setImmediate(() => this.#show(watched, false));
  }

  /** Reads into the arena. Returns 0 at the end, and -1 if there is no input or an error. */
  read(descriptor: number, at: number, length: number): number {
    return this.#calls.read(descriptor, at, length);
  }

  /** Writes from the arena. Returns how many bytes the kernel has accepted, and -1 on an error. */
  write(descriptor: number, at: number, length: number, isMoreDue = false): number {
    const sent = this.#calls.write(descriptor, at, length, isMoreDue);
    return sent < 0 && this.errno === 0 ? 0 : sent;
  }

  /** Why the last call has returned -1; 0 if there was no input, or no room for output. */
  get errno(): number {
    const errno = this.#calls.errno();
    return errno === EAGAIN ? 0 : errno;
  }

  /** Handles events of sockets until Node has something to do, and in any case those that are there. */
  #wait(): void {
    const loop = this.#loop;
    let updatedAt = performance.now();
    let mayGoOn = true;
    while (mayGoOn) {
      const timeoutMs = loop.timeoutMs();
      this.#count = this.#calls.wait(this.#descriptor, timeoutMs);
      if (this.#count <= 0) return;
      this.#isNodeReady = false;
      try {
        takeTurn(this.#deliver);
        loop.runMicrotasks();
      } catch (error) {
        throwLater(error);
      }
      mayGoOn = timeoutMs !== 0 && !this.#isNodeReady;
      const now = performance.now();
      if (now - updatedAt < TIME_MS) continue;
      loop.updateTime();
      updatedAt = now;
    }
  }

  #deliverAll(): void {
    const { events } = this.#calls;
    const end = this.#count * EVENT_WORDS;
    for (let at = 0; at < end; at += EVENT_WORDS) {
      const id = events[at + EVENT_ID] as number;
      const mayHaveMore = ((events[at] as number) & EVENT_MORE) !== 0;
      const watched = this.#watched[id];
      if (watched !== undefined) this.#show(watched, mayHaveMore);
      else if (id === NODE) this.#isNodeReady = true;
    }
  }

  /** The kernel reports each change once, so an error must not keep the others from their input. */
  #show(watched: Watched, mayHaveMore: boolean): void {
    holdTime();
    try {
      watched.onReadable(mayHaveMore);
    } catch (error) {
      throwLater(error);
      watched.abort();
    } finally {
      releaseTime();
    }
  }
}
