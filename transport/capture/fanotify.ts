/** Makes other processes wait when they open certain files, through Linux's fanotify. It needs CAP_SYS_ADMIN. */
import { closeSync, constants, readSync, writeSync } from "node:fs";
import { loadKoffi } from "../koffi.ts";
import { addressOf, fixedBytes, systemCall } from "./libc.ts";

const FAN_CLOEXEC = 0x1;
const FAN_NONBLOCK = 0x2;
const FAN_CLASS_CONTENT = 0x4;
const FAN_MARK_ADD = 0x1;
const FAN_MARK_REMOVE = 0x2;
const FAN_MARK_IGNORED_MASK = 0x20;
const FAN_OPEN_PERM = 0x1_0000;
const FAN_EVENT_ON_CHILD = 0x800_0000;
const FAN_ALLOW = 0x1;
const AT_FDCWD = -100;
const O_CLOEXEC = 0x8_0000;
const POLLIN = 0x1;
/** The layout of fanotify_event_metadata. */
const EVENT_BYTES = 24;
const EVENT_FILE_AT = 16;
const EVENT_PID_AT = 20;

const initialize = systemCall("fanotify_init");
const mark = systemCall("fanotify_mark");
const createEventDescriptor = systemCall("eventfd");

export interface WaitingOpen {
  /** 0 for a process that this one cannot see. */
  readonly pid: number;
  /** Call it once. `isForGood`: others may open the file without waiting, until it is written. */
  allow(isForGood: boolean): void;
}

/** The system allows all waiting opens when this process ends, however it does. */
export class Fanotify {
  readonly #descriptor: number;
  readonly #onOpen: (open: WaitingOpen) => void;

  /** Throws if the kernel lacks permission events, or does not grant them. */
  constructor(onOpen: (open: WaitingOpen) => void) {
    const flags = FAN_CLASS_CONTENT | FAN_CLOEXEC | FAN_NONBLOCK;
    this.#descriptor = initialize(flags, constants.O_RDONLY | constants.O_NONBLOCK | O_CLOEXEC);
    this.#onOpen = onOpen;
    whenReadable(this.#descriptor, () => this.#read());
  }

  /** Covers the files directly in the folder, also where they are mounted elsewhere. */
  watch(folder: string): void {
    this.#markFolder(FAN_MARK_ADD, folder);
  }

  unwatch(folder: string): void {
    this.#markFolder(FAN_MARK_REMOVE, folder);
  }

  #markFolder(action: number, folder: string): void {
    const path = fixedBytes(Buffer.byteLength(folder) + 1);
    path.write(folder);
    mark(this.#descriptor, action, FAN_OPEN_PERM | FAN_EVENT_ON_CHILD, AT_FDCWD, path);
  }

  #read(): void {
    const event = Buffer.alloc(EVENT_BYTES);
    for (;;) {
      try {
        readSync(this.#descriptor, event);
      } catch {
        // None is left, or the system has answered it because it could not open its file.
        return;
      }
      const file = event.readInt32LE(EVENT_FILE_AT);
      if (file < 0) continue;
      const pid = event.readInt32LE(EVENT_PID_AT);
      this.#onOpen({ pid, allow: (isForGood) => this.#allow(file, isForGood) });
    }
  }

  #allow(file: number, isForGood: boolean): void {
    try {
      writeSync(this.#descriptor, new Int32Array([file, FAN_ALLOW]));
      if (isForGood) {
        mark(this.#descriptor, FAN_MARK_ADD | FAN_MARK_IGNORED_MASK, FAN_OPEN_PERM, file, 0);
      }
    } catch {
      // The process was killed while it waited.
    } finally {
      closeSync(file);
    }
  }
}

/** Node's event loop takes no such descriptor, so a thread of its pool waits, until the process exits. */
function whenReadable(descriptor: number, onReadable: () => void): void {
  const exiting = createEventDescriptor(0, O_CLOEXEC);
  process.once("exit", () => writeSync(exiting, new BigUint64Array([1n])));
  const wanted = fixedBytes(16);
  for (const [at, each] of [descriptor, exiting].entries()) {
    wanted.writeInt32LE(each, 8 * at);
    wanted.writeInt16LE(POLLIN, 8 * at + 4);
  }
  const poll = loadKoffi().find("poll", "int", "int64_t", "int64_t", "int");
  const wait = () =>
    poll.async(addressOf(wanted), 2, -1, () => {
      onReadable();
      wait();
    });
  wait();
}
