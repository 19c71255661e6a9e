/**
 * System calls on sockets. Linux only. The arena never moves, so the kernel reads and writes it in place.
 */
import { buffer } from "../../core/bytes/arena.ts";
import { loadKoffi } from "../koffi.ts";
import { loadSocketCalls, type SocketCalls } from "./socket-calls.ts";

/** Functions return -1 on failure; `errno` then tells why. */
export interface SystemCalls {
  /** `at`: an offset into the arena. */
  read(descriptor: number, at: number, length: number): number;
  /** `isMoreDue`: the kernel waits up to 200 ms for more output, or the end, to fill the last packet. */
  write(descriptor: number, at: number, length: number, isMoreDue: boolean): number;
  errno(): number;
  /** Returns the descriptor of a new epoll instance. */
  createEpoll(): number;
  /** Reports changes of a socket, once each, as events that carry `id`. */
  watch(epoll: number, descriptor: number, id: number): number;
  /** Reports nothing but errors of a socket any more. */
  ignore(epoll: number, descriptor: number): number;
  /** Undoes `ignore` for a listening socket. */
  restore(epoll: number, descriptor: number): number;
  /** Reports nothing of a descriptor any more. */
  forget(epoll: number, descriptor: number): number;
  /** Reports again and again that a descriptor is readable. */
  watchReadable(epoll: number, descriptor: number, id: number): number;
  /**
   * Waits for events, without a limit if `timeoutMs` is -1. Fills `events` with EVENT_WORDS for each, and returns
   * their number.
   */
  wait(epoll: number, timeoutMs: number): number;
  readonly events: Int32Array;
  readonly sockets: SocketCalls;
}

/** An epoll_event has 32 bits of flags and 64 of data. Only x86 packs it; others align the data. */
const IS_PACKED = process.arch === "x64" || process.arch === "ia32";
export const EVENT_WORDS = IS_PACKED ? 3 : 4;
/** The word at which the data begins. */
export const EVENT_ID = IS_PACKED ? 1 : 2;
const EPOLLIN = 1;
/** A read stops at urgent data, although more input follows it. */
const EPOLLPRI = 2;
const EPOLLERR = 8;
const EPOLLHUP = 0x10;
const EPOLLRDHUP = 0x2000;
const EPOLLET = 1 << 31;
/** There may be something behind the input that a read returns. */
export const EVENT_MORE = EPOLLPRI | EPOLLERR | EPOLLHUP | EPOLLRDHUP;
export const EAGAIN = 11;

const MSG_MORE = 0x8000;
const EVENTS_MAX = 256;
const EPOLL_CLOEXEC = 0o2000000;
const EPOLL_CTL_ADD = 1;
const EPOLL_CTL_DEL = 2;
const EPOLL_CTL_MOD = 3;

/** Throws if the package or a function is missing. */
export function loadSystemCalls(): SystemCalls {
  if (process.platform !== "linux") throw new Error("epoll exists on Linux only");
  const { koffi, find } = loadKoffi();
  const arena = Number(koffi.address(buffer));
  // Memory of their own: the runtime may move short arrays.
  const event = new Int32Array(new ArrayBuffer(4 * EVENT_WORDS));
  const events = new Int32Array(new ArrayBuffer(4 * EVENT_WORDS * EVENTS_MAX));
  const [eventAt, eventsAt] = [koffi.address(event), Number(koffi.address(events))];
  // Unlike read and write, these go straight to the socket, without the cost of the file layer.
  const read = find("recv", "int", "int", "uint64_t", "size_t", "int");
  const write = find("send", "int", "int", "uint64_t", "size_t", "int");
  const create = find("epoll_create1", "int", "int");
  const control = find("epoll_ctl", "int", "int", "int", "int", "uint64_t");
  const wait = find("epoll_wait", "int", "int", "uint64_t", "int", "int");
  const set = (epoll: number, action: number, descriptor: number, flags: number, id: number) => {
    event[0] = flags;
    event[EVENT_ID] = id;
    return control(epoll, action, descriptor, eventAt);
  };
  return {
    read: (descriptor, at, length) => read(descriptor, arena + at, length, 0),
    write: (descriptor, at, length, isMoreDue) =>
      write(descriptor, arena + at, length, isMoreDue ? MSG_MORE : 0),
    errno: () => koffi.errno(),
    createEpoll: () => create(EPOLL_CLOEXEC),
    watch: (epoll, descriptor, id) =>
      set(epoll, EPOLL_CTL_ADD, descriptor, EPOLLIN | EPOLLPRI | EPOLLRDHUP | EPOLLET, id),
    // libuv finds its sockets by their descriptors.
    ignore: (epoll, descriptor) => set(epoll, EPOLL_CTL_MOD, descriptor, 0, descriptor),
    restore: (epoll, descriptor) => set(epoll, EPOLL_CTL_MOD, descriptor, EPOLLIN, descriptor),
    forget: (epoll, descriptor) => set(epoll, EPOLL_CTL_DEL, descriptor, 0, 0),
    watchReadable: (epoll, descriptor, id) => set(epoll, EPOLL_CTL_ADD, descriptor, EPOLLIN, id),
    wait: (epoll, timeoutMs) => wait(epoll, eventsAt, EVENTS_MAX, timeoutMs),
    events,
    sockets: loadSocketCalls(),
  };
}
