/**
 * Lets an epoll instance wait in place of Node's event loop, which is that of libuv. If libuv waited for the
 * instance instead, each event would pass through both, and take a fifth more CPU time for a single client. All
 * functions are exported by the node binary; builds without them keep Node's sockets.
 */
import { type Find, loadKoffi } from "../koffi.ts";
import { onThreadEnd } from "./thread-end.ts";

export interface NodeLoop {
  /** Readable while the loop has events to handle. */
  readonly descriptor: number;
  /**
   * How long the loop may wait from the time it knows: until its next timer, without a limit if that is -1, or not
   * at all if it has other work to do.
   */
  timeoutMs(): number;
  /** Tells the loop the current time. */
  updateTime(): void;
  /** Runs what promises and `process.nextTick` have scheduled. */
  runMicrotasks(): void;
  /** Calls back whenever the loop would wait. It only looks for events afterwards. */
  replaceWaiting(wait: () => void): void;
  stop(): void;
}

/** Types of handles. */
const [UV_IDLE, UV_PREPARE] = [6, 9];
/** The flags of a uv_handle_t, and those that matter here. */
const FLAGS_AT = 88;
const FLAG_REF = 8;
const FLAG_INTERNAL = 16;

/** Throws if the package or a function is missing. `descriptor`: closed when the thread ends. */
export function loadNodeLoop(descriptor: number): NodeLoop {
  const { _tickCallback: runMicrotasks } = process as unknown as { _tickCallback?: () => void };
  if (runMicrotasks === undefined) throw new Error("this version of Node cannot run microtasks");
  const { koffi, find } = loadKoffi();
  const isolate = find("_ZN2v87Isolate10GetCurrentEv", "uint64_t")();
  const loop = find(
    "_ZN4node19GetCurrentEventLoopEPN2v87IsolateE",
    "uint64_t",
    "uint64_t",
  )(isolate);
  const timeout = find("uv_backend_timeout", "int", "uint64_t");
  const updateTime = find("uv_update_time", "void", "uint64_t");
  const startPrepare = find("uv_prepare_start", "int", "uint64_t", "uint64_t");
  const stopPrepare = find("uv_prepare_stop", "int", "uint64_t");
  const startIdle = find("uv_idle_start", "int", "uint64_t", "uint64_t");
  const stopIdle = find("uv_idle_stop", "int", "uint64_t");
  const addressOf = find("dlsym", "uint64_t", "uint64_t", "str");
  const create = handlesOf(koffi, find);
  const prepare = create(loop, UV_PREPARE, "uv_prepare_init");
  /** The loop does not wait while such a handle is active. */
  const idle = create(loop, UV_IDLE, "uv_idle_init");
  /** Idle handles need a callback. This function has no effect. */
  const nothing = addressOf(0, "uv_is_active");
  // They run in reverse order.
  onThreadEnd("close").add(descriptor);
  onThreadEnd("uv_idle_stop").add(idle);
  onThreadEnd("uv_prepare_stop").add(prepare);
  let isStopped = false;
  return {
    descriptor: find("uv_backend_fd", "int", "uint64_t")(loop),
    timeoutMs: () => timeout(loop),
    updateTime: () => void updateTime(loop),
    runMicrotasks,
    replaceWaiting: (wait) => {
      const callback = () => {
        stopIdle(idle);
        wait();
        updateTime(loop);
        if (!isStopped) startIdle(idle, nothing);
      };
      const prototype = koffi.proto("void (uint64_t handle)");
      startPrepare(prepare, koffi.register(callback, koffi.pointer(prototype)));
    },
    stop: () => {
      isStopped = true;
      stopPrepare(prepare);
      stopIdle(idle);
    },
  };
}

/**
 * Creates handles that do not keep the process running.
 *
 * When a thread ends, perhaps because it has crashed, no JavaScript runs in it any more. Node then aborts the
 * process if the thread's event loop still has a handle that is not one of libuv's own, so these pass for such
 * handles.
 */
function handlesOf(koffi: ReturnType<typeof loadKoffi>["koffi"], find: Find) {
  const allocate = find("calloc", "uint64_t", "uint64_t", "uint64_t");
  const size = find("uv_handle_size", "uint64_t", "int");
  const unref = find("uv_unref", "void", "uint64_t");
  const copy = find("memcpy", "uint64_t", "uint64_t", "uint64_t", "uint64_t");
  const word = new Int32Array(new ArrayBuffer(4));
  const wordAt = koffi.address(word);
  const flagsOf = (handle: number): number => {
    copy(wordAt, handle + FLAGS_AT, 4);
    return word[0] as number;
  };
  return (loop: number, type: number, init: string): number => {
    // Never freed, because the event loop outlives the memory of JavaScript.
    const handle = allocate(1, size(type));
    if (find(init, "int", "uint64_t", "uint64_t")(loop, handle) !== 0)
      throw new Error(`${init} has failed`);
    const flags = flagsOf(handle);
    unref(handle);
    if ((flags ^ flagsOf(handle)) !== FLAG_REF) throw new Error("libuv has another layout");
    word[0] = (word[0] as number) | FLAG_INTERNAL;
    copy(handle + FLAGS_AT, wordAt, 4);
    return handle;
  };
}
