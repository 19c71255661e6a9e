/**
 * The TLS functions of the OpenSSL inside Node. Pointers are numbers. Node configures the contexts, so that
 * versions, ciphers, certificates and tickets are exactly those of its own servers.
 */
import { constants } from "node:crypto";
import { createSecureContext, type SecureContext } from "node:tls";
import { inspect } from "node:util";
import { buffer } from "../../core/bytes/arena.ts";
import { loadKoffi } from "../koffi.ts";
import type { DataLoop } from "../loop/data-loop.ts";
import { epollInUse } from "../loop/epoll.ts";
import { onThreadEnd } from "../loop/thread-end.ts";

export type OpenSsl = ReturnType<typeof bind>;

export interface LoadedOpenSsl {
  /** Undefined: TLS uses Node's sockets. */
  readonly openssl: OpenSsl | undefined;
  /** Why OpenSSL cannot be called although epoll is used, or "". */
  readonly problem: string;
}

const POINTER = "uint64_t";

let loaded: LoadedOpenSsl | undefined;

/** For the connections that are accepted from now on. Tried once per thread, and only if it uses epoll. */
export function loadOpenSsl(): LoadedOpenSsl {
  if (epollInUse() === undefined) return { openssl: undefined, problem: "" };
  loaded ??= tryToBind();
  return loaded;
}

/** For the agent's status. */
export function tlsLoop(): DataLoop {
  const { openssl, problem } = loadOpenSsl();
  return { loop: openssl === undefined ? "net" : "epoll", problem };
}

/** The SSL_CTX of a context, which lives as long as the object does. */
export function pointerOf({ context }: SecureContext): number {
  // JavaScript can read the address in an external value only from its description.
  const description = inspect(context._external, { colors: false });
  const digits = /^\[External: ([0-9a-f]+)\]$/.exec(description)?.[1];
  const pointer = Number.parseInt(digits ?? "", 16);
  if (Number.isSafeInteger(pointer) && pointer > 0) return pointer;
  throw new Error("this version of Node hides its TLS contexts");
}

function tryToBind(): LoadedOpenSsl {
  try {
    const openssl = bind();
    checkContexts(openssl);
    return { openssl, problem: "" };
  } catch (cause) {
    const message = cause instanceof Error ? cause.message : String(cause);
    return { openssl: undefined, problem: message.split("\n", 1)[0] ?? "" };
  }
}

/** Throws unless OpenSSL sees what Node does to a context. */
function checkContexts(openssl: OpenSsl): void {
  const option = constants.SSL_OP_NO_TICKET;
  const contexts = [0, option].map((secureOptions) => {
    return createSecureContext({ ca: [], secureOptions });
  });
  const [plain = 0, changed = 0] = contexts.map((context) => {
    return openssl.SSL_CTX_get_options(pointerOf(context));
  });
  if (Number(changed) - Number(plain) === option) return;
  throw new Error("the TLS contexts of this version of Node are not those of OpenSSL");
}

function bind() {
  const { koffi, find } = loadKoffi();
  const copyFrom = find("memcpy", POINTER, "void *", POINTER, "size_t");
  const copyTo = find("memcpy", POINTER, POINTER, "void *", "size_t");
  return {
    BIO_ctrl: find("BIO_ctrl", "long", POINTER, "int", "long", POINTER),
    BIO_new: find("BIO_new", POINTER, POINTER),
    BIO_read: find("BIO_read", "int", POINTER, POINTER, "int"),
    BIO_s_mem: find("BIO_s_mem", POINTER),
    BIO_up_ref: find("BIO_up_ref", "int", POINTER),
    BIO_write: find("BIO_write", "int", POINTER, POINTER, "int"),
    ERR_clear_error: find("ERR_clear_error", "void"),
    SSL_CTX_get_options: find("SSL_CTX_get_options", "uint64_t", POINTER),
    SSL_CTX_set_alpn_select_cb: find(
      "SSL_CTX_set_alpn_select_cb",
      "void",
      POINTER,
      POINTER,
      POINTER,
    ),
    SSL_CTX_set_verify: find("SSL_CTX_set_verify", "void", POINTER, "int", POINTER),
    SSL_ctrl: find("SSL_ctrl", "long", POINTER, "int", "long", POINTER),
    SSL_do_handshake: find("SSL_do_handshake", "int", POINTER),
    SSL_free: find("SSL_free", "void", POINTER),
    SSL_get_error: find("SSL_get_error", "int", POINTER, "int"),
    SSL_new: find("SSL_new", POINTER, POINTER),
    SSL_read: find("SSL_read", "int", POINTER, POINTER, "int"),
    SSL_set_accept_state: find("SSL_set_accept_state", "void", POINTER),
    SSL_set_bio: find("SSL_set_bio", "void", POINTER, POINTER, POINTER),
    SSL_set_info_callback: find("SSL_set_info_callback", "void", POINTER, POINTER),
    SSL_shutdown: find("SSL_shutdown", "int", POINTER),
    SSL_version: find("SSL_version", "int", POINTER),
    SSL_write: find("SSL_write", "int", POINTER, POINTER, "int"),
    /** The address of the arena's first byte. */
    arena: Number(koffi.address(buffer)),
    sessionsAtThreadEnd: onThreadEnd("SSL_free"),
    biosAtThreadEnd: onThreadEnd("BIO_free"),
    /** Copies bytes from OpenSSL's memory. */
    load(from: number, length: number): Buffer {
      const bytes = Buffer.alloc(length);
      if (length > 0) copyFrom(bytes, from, length);
      return bytes;
    },
    /** Copies bytes to OpenSSL's memory. */
    store(to: number, bytes: ArrayBufferView): void {
      copyTo(to, bytes, bytes.byteLength);
    },
    /** Returns a C function for as long as the thread runs. */
    callback(prototype: string, call: (...given: number[]) => unknown): bigint {
      return koffi.register(call, koffi.pointer(koffi.proto(prototype)));
    },
  };
}
