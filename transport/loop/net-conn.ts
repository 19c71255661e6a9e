/**
 * Sockets based on Node's `net`, with as little overhead as its public API allows: reads go
 * directly into the arena, each message is one write, and requests add no listeners.
 *
 * Where epoll is used, `net` still opens and closes the socket, and sends what the kernel does not
 * accept at once. Everything else passes through the descriptor. A client's connection may begin as
 * a BareSocket, and involves `net` only once output has to wait, or something fails.
 */
import net from "node:net";
import { TLSSocket } from "node:tls";
import { buffer, memory, NO_BYTES, READ, READ_BYTES } from "../../core/bytes/arena.ts";
import { ByteQueue } from "../../core/bytes/byte-queue.ts";
import type { Conn, ConnHandler, SocketError } from "../../core/sockets.ts";
import { BODY_FRAME_BYTES } from "../../core/stream/stream.ts";
import { resetSocket } from "../reset-socket.ts";
import { type AcceptedSocket, asSocket, BareSocket } from "./bare-socket.ts";
import { type Epoll, epollInUse, inputError, systemError, type Watched } from "./epoll.ts";
import { interceptWriteErrors, writeByNode } from "./node-writes.ts";
import { Rest } from "./rest.ts";
import { shareReads } from "./shared-reads.ts";
import { currentTurn, flushAtTurnEnd, throwLater } from "./turn-end.ts";

/** The size of one body frame: a longer read would always leave a short frame over. */
const SOCKET_READ_BYTES = BODY_FRAME_BYTES;
const READ_AREA = buffer.subarray(READ, READ + SOCKET_READ_BYTES);
/** Time for pending data to leave before a closed connection is reset. */
const LINGER_MS = 2_000;
/** Time to read what the peer has sent before it closed the connection. */
const LAST_INPUT_MS = 10_000;

/** A body in tiny frames would cost a system call for each. Beyond a few per turn, they leave together. */
const SHORT_WRITES_MAX = 4;
const SHORT_WRITE_BYTES = 1024;

/** Connections with input to deliver although their socket is silent. */
let ready: NetConn[] = [];

function showReady(): void {
  const conns = ready;
  ready = [];
  for (const conn of conns) {
    // Nothing else would remind the others of their input.
    try {
      conn.show();
    } catch (error) {
      throwLater(error);
      conn.abort();
    }
  }
}

/** `open` must pass the options on to its socket, which then reads into the arena. */
export function dialConn(
  open: (options: net.SocketConstructorOpts) => net.Socket,
  handler: ConnHandler,
): Conn {
  const conn = new NetConn(handler);
  const socket = open({ allowHalfOpen: true, onread: conn.reading() });
  conn.use(socket);
  const isSecure = socket instanceof TLSSocket;
  // It would begin to read as soon as it is connected.
  if (epollInUse() !== undefined && !isSecure) socket.pause();
  socket.on(isSecure ? "secureConnect" : "connect", () => conn.onConnect());
  return conn;
}

/**
 * Takes over a socket that a server has accepted with `pauseOnConnect`; `first` was already read from
 * it.
 */
export function acceptConn(
  accepted: AcceptedSocket,
  handler: ConnHandler,
  first?: Uint8Array,
): Conn {
  const conn = new NetConn(handler);
  if (!(accepted instanceof BareSocket && conn.useBare(accepted))) {
    const socket = asSocket(accepted);
    if (conn.watch(socket)) conn.use(socket);
    else conn.use(readingSocket(socket, conn.reading()) ?? conn.fallBack(socket));
  }
  if (first !== undefined) conn.putBack(first);
  return conn;
}

/**
 * `onread` can only be set for new sockets, but a server creates its sockets itself. A second
 * socket therefore takes over the handle of the first. Undefined if this version of Node has no
 * handle there.
 */
function readingSocket(socket: net.Socket, onread: net.OnReadOpts): net.Socket | undefined {
  const accepted = socket as unknown as { _handle?: unknown; _server?: unknown };
  const { _handle: handle, _server: server } = accepted;
  // TLS decrypts between the handle and its socket.
  if (handle === undefined || handle === null || socket instanceof TLSSocket) return undefined;
  accepted._handle = null;
  const options = { handle, onread, allowHalfOpen: true } as net.SocketConstructorOpts;
  // The server counts its sockets when they close.
  const taken = Object.assign(new net.Socket(options), { _server: server });
  taken.resume();
  return taken;
}

function nameOf(address: string, port: number | undefined): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

const CONN = Symbol("conn");
type UsedSocket = net.Socket & { [CONN]: NetConn };

class NetConn implements Conn, Watched {
  isClosed = false;
  queuedBytes = 0;
  readonly #handler: ConnHandler;
  /** At most one of the two is set. */
  #socket: net.Socket | undefined;
  #bare: BareSocket | undefined;
  /** Do not change, and are read for each request. */
  #address: string | undefined;
  #remote: string | undefined;
  #isPaused = false;
  /** The socket is not reading. */
  #isStopped = false;
  /** Input that was read but not used yet. */
  readonly #rest = new Rest();
  #isReady = false;
  /** The peer has ended its direction; `onEnd` follows once all previous input was delivered. */
  #hasEnd = false;
  #isEndTold = false;
  #isTellingEnd = false;
  #isEndExpected = false;
  #isEnding = false;
  /** With epoll: the descriptor, and what epoll knows it by. */
  #epoll: Epoll | undefined;
  #descriptor = -1;
  #watchId = -1;
  /** Why the peer accepts nothing any more. */
  #writeError: SocketError | undefined;
  /** The kernel may have input, or an end behind it. */
  #isReadable = false;
  #mayHaveMore = false;
  /** Set while output is merged, until the end of the turn or until Node has sent what precedes it. */
  #backlog: ByteQueue | undefined;
  #isIntercepted = false;
  #turn = 0;
  #shortWrites = 0;

  constructor(handler: ConnHandler) {
    this.#handler = handler;
  }

  get address(): string {
    this.#address ??= (this.#socket?.remoteAddress ?? "").replace(/^::ffff:/, "");
    return this.#address;
  }

  get serverName(): string | undefined {
    if (!(this.#socket instanceof TLSSocket) || !this.#socket.servername) return undefined;
    // Clients may use any case; routes are in lower case.
    return this.#socket.servername.toLowerCase();
  }

  get remote(): string {
    this.#remote ??= nameOf(this.address, this.#socket?.remotePort);
    return this.#remote;
  }

  get keptBytes(): number {
    return this.#rest.length;
  }

  /** Shared by all sockets, because closures would be a fifth of an idle connection. */
  static readonly #listeners = Object.entries({
    // Handled here because "close" follows some phases of the event loop later.
    error(this: UsedSocket, error: SocketError) {
      this[CONN].#onGone(error);
    },
    end(this: UsedSocket) {
      this[CONN].#hasEnd = true;
      this[CONN].showAgain();
    },
    drain(this: UsedSocket) {
      this[CONN].#onDrain();
    },
    finish(this: UsedSocket) {
      // Node emits no "drain" after the end.
      this[CONN].queuedBytes = 0;
      this[CONN].#closeIfOver();
    },
    close(this: UsedSocket) {
      const conn = this[CONN];
      // Not before: until then, epoll reports events of the descriptor under this id.
      if (conn.#watchId >= 0) conn.#epoll?.remove(conn.#watchId);
      conn.#onGone(undefined);
    },
  });

  use(socket: net.Socket): void {
    this.#socket = socket;
    (socket as UsedSocket)[CONN] = this;
    for (const [event, listener] of NetConn.#listeners) socket.on(event, listener);
  }

  /** Returns whether epoll can watch it. */
  useBare(bare: BareSocket): boolean {
    const id = bare.epoll.watch(bare.descriptor, this);
    if (id === undefined) return false;
    this.#bare = bare;
    this.#epoll = bare.epoll;
    this.#descriptor = bare.descriptor;
    this.#watchId = id;
    this.#address = bare.remoteAddress;
    this.#remote = nameOf(bare.remoteAddress, bare.remotePort);
    return true;
  }

  /** Creates Node's socket if the connection is bare. */
  #needSocket(): net.Socket | undefined {
    const bare = this.#bare;
    this.#bare = undefined;
    if (bare !== undefined) this.use(bare.toSocket());
    return this.#socket;
  }

  #closeBare(how: "close" | "reset"): void {
    if (this.#bare === undefined) return;
    this.#bare[how]();
    this.#bare = undefined;
    this.#epoll?.remove(this.#watchId);
  }

  /** Before Node's first write. With epoll, most connections never have one. */
  #intercept(socket: net.Socket): net.Socket {
    if (this.#isIntercepted || socket instanceof TLSSocket) return socket;
    this.#isIntercepted = true;
    interceptWriteErrors(socket, (error) => this.#onUnsent(error));
    return socket;
  }

  /** Reads and writes through the descriptor from now on, if epoll is used and can watch it. */
  watch(socket: net.Socket): boolean {
    const epoll = epollInUse();
    if (epoll === undefined || socket instanceof TLSSocket) return false;
    const taken = epoll.takeOver(socket, this);
    if (taken === undefined) return false;
    this.#epoll = epoll;
    this.#descriptor = taken.descriptor;
    this.#watchId = taken.id;
    return true;
  }

  onReadable(mayHaveMore: boolean): void {
    this.#isReadable = true;
    this.#mayHaveMore ||= mayHaveMore;
    if (this.#isReady) return;
    this.#read();
    if (!this.#hasEnd || this.#isEndTold) return;
    // Otherwise Node's event loop would take a turn for each client that leaves.
    if (this.#bare !== undefined && this.#rest.length === 0) this.#tellEnd();
    else this.showAgain();
  }

  abort(): void {
    this.#needSocket()?.destroy(inputError());
  }

  fallBack(socket: net.Socket): net.Socket {
    const onInput = (chunk: Buffer) => {
      memory.set(chunk, READ + this.#rest.length);
      this.#input(chunk.length);
      return !this.#isPaused;
    };
    socket.on("data", onInput);
    if (socket instanceof TLSSocket) shareReads(socket, onInput);
    return socket;
  }

  putBack(bytes: Uint8Array): void {
    this.#rest.put(bytes);
    this.showAgain();
  }

  onConnect(): void {
    const socket = this.#socket;
    if (this.isClosed || socket === undefined) return;
    if (socket.isPaused() && !this.watch(socket) && !this.#isPaused) socket.resume();
    this.#handler.onConnect();
  }

  /** Input arrives at the start of the arena, and is moved if unused input precedes it. */
  reading(): net.OnReadOpts {
    return {
      buffer: READ_AREA,
      callback: (length) => {
        if (this.#rest.length > 0) memory.copyWithin(READ + this.#rest.length, READ, READ + length);
        this.#input(length);
        return !this.#isPaused;
      },
    };
  }

  write(at: number, length: number): void {
    if (this.isClosed || length === 0 || this.#writeError !== undefined) return;
    if (this.#backlog === undefined && this.#isDripping(length)) flushAtTurnEnd(this.#holdBack());
    const sent = this.#backlog === undefined ? this.#writeDirectly(at, length) : 0;
    if (sent === length) return;
    const error = sent < 0 ? systemError("write", this.#epoll?.errno ?? 0) : undefined;
    const socket = this.#needSocket();
    if (socket === undefined) return;
    if (error !== undefined) this.#onUnsent(error);
    else if (this.#backlog !== undefined) this.#backlog.add(at, at + length);
    else {
      // Node would keep several objects for each write that waits.
      const onSent = socket.writableLength > 0 ? this.#holdBack() : undefined;
      writeByNode(this.#intercept(socket), at + sent, length - sent, onSent);
    }
    const queued = socket.writableLength + (this.#backlog?.length ?? 0);
    // Below the mark, "drain" does not follow. Nobody has to wait for a peer that accepts nothing any more.
    const mustWait = queued >= socket.writableHighWaterMark && this.#writeError === undefined;
    this.queuedBytes = mustWait ? queued : 0;
  }

  checkReset(): void {
    const socket = this.#needSocket();
    // Output that waits fails by itself.
    if (this.isClosed || socket?.writable !== true || socket.writableLength > 0) return;
    if (this.#writeError === undefined) this.#intercept(socket).write(NO_BYTES);
  }

  /** Counts a write. */
  #isDripping(length: number): boolean {
    if (length > SHORT_WRITE_BYTES) return false;
    const turn = currentTurn();
    this.#shortWrites = turn === this.#turn ? this.#shortWrites + 1 : 1;
    this.#turn = turn;
    return this.#shortWrites > SHORT_WRITES_MAX;
  }

  /** Merges further output until the returned function is called. */
  #holdBack(): () => void {
    this.#backlog = new ByteQueue();
    return () => {
      this.#sendBacklog();
      if (!this.#isEnding && this.#socket?.writableNeedDrain === false) this.#onDrain();
    };
  }

  #sendBacklog(): void {
    const socket = this.#socket;
    const blocks = this.#backlog?.take();
    this.#backlog = undefined;
    if (blocks === undefined || socket?.writable !== true) return;
    this.#intercept(socket).cork();
    for (const block of blocks) socket.write(block);
    socket.uncork();
  }

  #onDrain(): void {
    if (this.#backlog !== undefined) return;
    this.queuedBytes = 0;
    if (!this.isClosed) this.#handler.onDrain();
  }

  /** Returns how many bytes the kernel has accepted, and -1 on an error. */
  #writeDirectly(at: number, length: number): number {
    if (this.#epoll === undefined || this.#isEnding || !this.#hasDescriptor()) return 0;
    const isWaiting = this.#socket !== undefined && this.#socket.writableLength > 0;
    return isWaiting ? 0 : this.#epoll.write(this.#descriptor, at, length, this.#isEndExpected);
  }

  /** The descriptor of a closed socket may already belong to another one. */
  #hasDescriptor(): boolean {
    return this.#bare !== undefined || this.#socket?.destroyed === false;
  }

  expectEnd(): void {
    // Node's sockets send their end only in a later turn.
    this.#isEndExpected = this.#bare !== undefined;
  }

  end(): void {
    if (this.isClosed || this.#isEnding) return;
    this.#isEnding = true;
    this.#sendBacklog();
    this.#socket?.end();
    this.#bare?.shutDown();
    // Both directions are over, but the handler must not hear of it during its own call.
    if (this.#bare !== undefined && this.#isEndTold && !this.#isTellingEnd) this.showAgain();
    // From now on, callers ask whether closing would lose anything.
    if (this.#writeError === undefined) this.queuedBytes = this.#socket?.writableLength ?? 0;
  }

  close(): void {
    if (this.isClosed) return;
    this.#sendBacklog();
    this.#forget();
    this.#closeBare("close");
    const socket = this.#socket;
    if (socket === undefined) return;
    // Nobody waits for what a connection was to send that is closed before it opened.
    if (socket.connecting || socket.writableLength === 0 || this.#writeError !== undefined) {
      socket.destroy();
      return;
    }
    socket.destroySoon();
    // A regular close would make the truncated output look complete.
    const timer = setTimeout(() => resetSocket(socket), LINGER_MS).unref();
    socket.once("close", () => clearTimeout(timer));
  }

  reset(): void {
    if (this.isClosed) return;
    this.#sendBacklog();
    this.#forget();
    this.#closeBare("reset");
    if (this.#socket?.connecting === true) this.#socket.destroy();
    else if (this.#socket !== undefined) resetSocket(this.#socket);
  }

  pause(): void {
    if (this.#isPaused) return;
    this.#isPaused = true;
    this.#isStopped = true;
    if (this.#epoll === undefined) this.#socket?.pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.showAgain();
  }

  showAgain(): void {
    if (this.#isReady) return;
    this.#isReady = true;
    if (ready.length === 0) setImmediate(showReady);
    ready.push(this);
  }

  show(): void {
    this.#isReady = false;
    if (this.#bare !== undefined) this.#closeIfOver();
    if (this.isClosed || this.#isPaused) return;
    if (this.#rest.length > 0) this.#input(0);
    if (this.isClosed || this.#isPaused) return;
    // Resumes only after the unused input was delivered, so that it does not accumulate.
    if (this.#epoll !== undefined) this.#read();
    else if (this.#isStopped) this.#socket?.resume();
    this.#isStopped = false;
    this.#tellEnd();
  }

  #tellEnd(): void {
    if (!this.#hasEnd || this.#isEndTold || this.isClosed || this.#isPaused) return;
    this.#isEndTold = this.#isTellingEnd = true;
    // The kernel reports a reset once. If a write got it, the input seems to end in the regular way.
    if (this.#writeError?.code !== "ECONNRESET") this.#handler.onEnd(this.#writeError);
    this.#isTellingEnd = false;
    this.#closeIfOver();
  }

  /** Reads once, so that others get their turn; what is left follows in a later one. */
  #read(): void {
    if (!this.#isReadable || this.#isPaused || this.isClosed) return;
    if (this.#epoll === undefined || !this.#hasDescriptor()) return;
    const at = READ + this.#rest.length;
    const length = this.#epoll.read(this.#descriptor, at, SOCKET_READ_BYTES);
    this.#isReadable = length === SOCKET_READ_BYTES || (length > 0 && this.#mayHaveMore);
    if (length > 0) this.#input(length);
    else this.#onNoInput(length, this.#epoll.errno);
    if (this.#isReadable && !this.#isPaused) this.showAgain();
  }

  #onNoInput(length: number, errno: number): void {
    if (length === 0) this.#hasEnd = true;
    else if (errno !== 0)
      this.#needSocket()?.destroy(this.#writeError ?? systemError("read", errno));
  }

  /** Node does not see the peer's end, and so cannot tell that both directions are over. */
  #closeIfOver(): void {
    if (this.#isEndTold && this.#bare?.isShutDown === true) {
      this.#closeBare("close");
      this.#onGone(undefined);
    }
    if (this.#writeError !== undefined && this.#isEndTold) this.#socket?.destroy(this.#writeError);
    if (this.#epoll !== undefined && this.#isEndTold && this.#socket?.writableFinished === true) {
      this.#socket.destroy();
    }
  }

  /** What the peer has sent before it closed the connection is still delivered: it may be the response. */
  #onUnsent(error: SocketError): void {
    if (this.isClosed || this.#writeError !== undefined) return;
    this.#writeError = error;
    this.queuedBytes = 0;
    // The kernel has reported everything.
    this.#isReadable = this.#mayHaveMore = true;
    this.showAgain();
    // After the end of the input, nothing else would close the connection.
    this.#closeIfOver();
    const timer = setTimeout(() => this.#socket?.destroy(error), LAST_INPUT_MS).unref();
    this.#socket?.once("close", () => clearTimeout(timer));
  }

  #onGone(error: SocketError | undefined): void {
    if (this.isClosed) return;
    this.#forget();
    this.#handler.onClose(this.#writeError ?? error);
  }

  #forget(): void {
    this.isClosed = true;
    this.#rest.drop();
  }

  /** Handles `length` new bytes, which follow the unused input. */
  #input(length: number): void {
    if (this.isClosed) return;
    const end = READ + this.#rest.length + length;
    this.#rest.restore(READ);
    const used = this.#isPaused ? READ : this.#handler.onData(READ, end);
    if (this.isClosed) return;
    this.#rest.keep(used, end);
    if (end - used + SOCKET_READ_BYTES > READ_BYTES) {
      this.#needSocket()?.destroy(new Error("the peer sent more than can be buffered"));
    }
  }
}
