/**
 * Reads and writes identity files: JSON documents whose "grapevine" field is their type. They are
 * accessible only to their owner and written atomically. Every error names the file and a remedy.
 */
import {
  closeSync,
  fchmodSync,
  fstatSync,
  fsyncSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { GrapevineError, messageOf, orUndefined } from "../../core/errors.ts";
import { decodeFileText, explainForeignSyntax } from "../../core/file-text.ts";
import { isRecord } from "../../core/trust/fields.ts";
import { readAtMost } from "../read-at-most.ts";

/** Room for the certificates of the largest mesh; prevents a wrong path from filling memory. */
const IDENTITY_FILE_BYTES_MAX = 32 * 1024 * 1024;
export const FILE_VERSION = 1;

export type IdentityFileKind =
  | "identity"
  | "authority"
  | "revocations"
  | "request"
  | "certificates"
  | "key"
  | "trust"
  | "held"
  | "enrolments";

export interface ReadFile {
  readonly bytes: Buffer;
  /** Set if other users can read the file. */
  readonly warning: string | undefined;
}

/** Reads a file that contains a secret. Throws `identity_missing` or `identity_invalid`. */
export function readSecretFile(path: string, remedy: string): ReadFile {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const missing = code === "ENOENT";
    const owner = code === "EACCES" ? `; run as root: chown ${process.getuid?.()} ${path}` : "";
    throw new GrapevineError(
      missing ? "identity_missing" : "identity_invalid",
      missing
        ? `${path} does not exist; ${remedy}`
        : `cannot read ${path}: ${messageOf(cause)}${owner}`,
      { cause },
    );
  }
  try {
    const { mode } = fstatSync(file);
    const bytes = readAtMost(file, IDENTITY_FILE_BYTES_MAX);
    if (bytes === undefined) throw invalid(path, "it is larger than 32 MiB", remedy);
    const open = process.platform !== "win32" && (mode & 0o077) !== 0;
    const octal = (mode & 0o777).toString(8).padStart(4, "0");
    return {
      bytes,
      warning: open
        ? `${path} contains a private key but has mode ${octal}; run: chmod 600 ${path}`
        : undefined,
    };
  } catch (cause) {
    if (cause instanceof GrapevineError) throw cause;
    throw invalid(path, messageOf(cause), remedy);
  } finally {
    closeSync(file);
  }
}

/** Parses a JSON document of the given kind. Throws `identity_invalid`. */
export function parseIdentityFile(
  path: string,
  bytes: Uint8Array,
  kind: IdentityFileKind,
  remedy: string,
): Record<string, unknown> {
  const text = decodeFileText(bytes);
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (cause) {
    throw invalid(path, whyNotJson(text, cause), remedy);
  }
  if (!isRecord(document) || document["grapevine"] !== kind) {
    throw invalid(path, `it is not a Grapevine ${kind} file`, remedy);
  }
  const version = document["version"];
  if (version !== FILE_VERSION) {
    throw invalid(
      path,
      `its version is ${JSON.stringify(version)}, but only ${FILE_VERSION} is supported`,
      remedy,
    );
  }
  return document;
}

/** The parser's own message is not passed on, because it may quote a private key. */
function whyNotJson(text: string, cause: unknown): string {
  if (text.trim() === "") return "it is empty";
  for (const [at, line] of text.split("\n").entries()) {
    const foreign = explainForeignSyntax(line.trim());
    if (foreign !== undefined) return `it is not JSON at line ${at + 1}: ${foreign}`;
  }
  const line = /\(line (\d+) column \d+\)$/.exec(messageOf(cause))?.[1];
  const place = line === undefined ? "" : ` at line ${line}`;
  return `it is not JSON${place} (truncated, edited, or another kind of file)`;
}

/** Reads and parses a document of the given kind. Throws `identity_missing` or `identity_invalid`. */
export function readDocument(
  path: string,
  kind: IdentityFileKind,
  remedy: string,
): Record<string, unknown> {
  return parseIdentityFile(path, readSecretFile(path, remedy).bytes, kind, remedy);
}

/** Writes a document as writeSecretFile does. Throws `data_dir_invalid`. */
export function writeDocument(path: string, kind: IdentityFileKind, fields: object): void {
  const document = { grapevine: kind, version: FILE_VERSION, ...fields };
  writing(path, () => writeSecretFile(path, `${JSON.stringify(document, null, 2)}\n`));
}

/** The kind that a file claims to be; undefined if it is not one of these documents. */
export function kindOf(bytes: Uint8Array): unknown {
  const document: unknown = orUndefined(() => JSON.parse(decodeFileText(bytes)));
  return isRecord(document) ? document["grapevine"] : undefined;
}

/** Decodes a list of base64 fields; undefined if one is invalid. */
export function base64List(value: unknown): Uint8Array[] | undefined {
  const items = Array.isArray(value) ? value.map(base64Field) : undefined;
  return items?.every((item) => item !== undefined) ? items : undefined;
}

/** Decodes a base64 field; undefined if it is invalid. */
export function base64Field(value: unknown): Uint8Array | undefined {
  if (typeof value !== "string" || !/^[A-Za-z0-9+/]+={0,2}$/.test(value)) return undefined;
  return new Uint8Array(Buffer.from(value, "base64"));
}

export function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}

/**
 * Writes a file atomically with mode 0600 and flushes it to disk. With `exclusive`, an existing
 * file is an error (EEXIST).
 */
export function writeSecretFile(path: string, text: string, exclusive = false): void {
  const temporary = exclusive ? path : `${path}.${process.pid}.tmp`;
  if (!exclusive) rmSync(temporary, { force: true });
  const file = openSync(temporary, "wx", 0o600);
  try {
    fchmodSync(file, 0o600);
    writeFileSync(file, text);
    fsyncSync(file);
  } catch (cause) {
    rmSync(temporary, { force: true });
    throw cause;
  } finally {
    closeSync(file);
  }
  if (!exclusive) renameSync(temporary, path);
  flushFolder(dirname(path));
}

/** Throws `data_dir_invalid` if `write` fails. */
export function writing(what: string, write: () => void, remedy?: string): void {
  try {
    write();
  } catch (cause) {
    const why = remedy === undefined ? messageOf(cause) : `${messageOf(cause)}; ${remedy}`;
    throw new GrapevineError("data_dir_invalid", `cannot write ${what}: ${why}`, { cause });
  }
}

export function invalid(path: string, why: string, remedy: string): GrapevineError {
  return new GrapevineError("identity_invalid", `${path} is invalid: ${why}; ${remedy}`);
}

/** Makes a rename durable. */
function flushFolder(path: string): void {
  try {
    const folder = openSync(path, "r");
    try {
      fsyncSync(folder);
    } finally {
      closeSync(folder);
    }
  } catch {
    // Some file systems cannot flush directories, and do not need it.
  }
}
