/** An OpenTelemetry collector, independent of the protocol. */
import { createReadStream } from "node:fs";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { readStreamText } from "../../config/input-limits.ts";
import type { Signal, TlsFiles } from "../../config/otlp-endpoint.ts";
import { VERSION } from "../../version.ts";

/** "refused": it will never accept this batch; "away": it may accept it later. */
export interface Answer {
  readonly outcome: "taken" | "refused" | "away";
  /** For a batch that was taken: the collector's remark, usually "". */
  readonly why: string;
  /** Items of a batch that was taken only in part. */
  readonly rejected?: number;
  /** How long the collector wants to be left alone. */
  readonly retryAfterMs?: number | undefined;
}

export const CLOSED = "it had not answered when the agent stopped";
export const USER_AGENT = `grapevine/${VERSION}`;
/** Responses hold a count and a message; the rest of a longer one is not read. */
export const RESPONSE_BYTES_MAX = 64 * 1_024;

export interface Collector {
  /** Always resolves. */
  send(signal: Signal, body: object): Promise<Answer>;
  /** Calls that have not been answered resolve as "away". */
  close(): void;
}

/** Runs outside the event loop. */
export const compress: (bytes: Buffer) => Promise<Buffer> = promisify(gzip);

export type TlsOptions = { readonly [Name in keyof TlsFiles]: string };

/** Called again after each failure, so that renewed certificates take effect without a restart. */
export async function readTls(files: TlsFiles): Promise<TlsOptions> {
  const read = Object.entries(files).map(async ([name, path]) => {
    const text = await readStreamText(createReadStream(path)).catch((error: Error) => {
      throw new Error(`cannot read ${path}: ${error.message}`);
    });
    // Node ignores an empty file: it would trust the public roots, or present no certificate.
    if (!text.includes("-----BEGIN ")) {
      throw new Error(`cannot read ${path}: it is empty or not in PEM form`);
    }
    return [name, text];
  });
  return Object.fromEntries(await Promise.all(read));
}

export function silence(timeoutMs: number): Error {
  return new Error(`no answer within ${timeoutMs / 1_000} s`);
}

/** For a call that has ended without a response. */
export function awayBecause(error: unknown): Answer {
  const { cause, message, code } = error as NodeJS.ErrnoException;
  if (cause instanceof Error) return awayBecause(cause);
  // The error of a name with several addresses has only a code.
  return { outcome: "away", why: message || (code ?? "the connection failed") };
}
