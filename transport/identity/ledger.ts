/** The list of certificates that an authority has issued, which allows nodes to be revoked by name. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import { decodeFileText } from "../../core/file-text.ts";
import type { Rights } from "../../core/trust/certificate.ts";
import type { NodeId } from "../../core/types.ts";
import { message } from "./files.ts";

const ISSUED_FILE = "issued.jsonl";

export interface IssuedCertificate {
  readonly serial: string;
  readonly name: string;
  readonly peer: NodeId;
  /** Unix milliseconds. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** Absent in entries that earlier releases wrote. */
  readonly rights?: Rights;
}

/** Every certificate that the authority has issued. Throws `data_dir_invalid`. */
export function readIssued(dir: string): readonly IssuedCertificate[] {
  const ledger = join(dir, ISSUED_FILE);
  if (!existsSync(ledger)) return [];
  const lines = decodeFileText(readFileSync(ledger)).split("\n");
  return lines.flatMap((line, at) => {
    if (line === "") return [];
    try {
      return [JSON.parse(line) as IssuedCertificate];
    } catch {
      throw new GrapevineError(
        "data_dir_invalid",
        `line ${at + 1} of ${ledger} is damaged; remove it, or restore the file from a backup`,
      );
    }
  });
}

/** Issued certificates must be listed so that they can be revoked. */
export function recordIssue(dir: string, entry: IssuedCertificate): void {
  const ledger = join(dir, ISSUED_FILE);
  try {
    appendFileSync(ledger, `${JSON.stringify(entry)}\n`, { mode: 0o600, flush: true });
  } catch (cause) {
    throw new GrapevineError(
      "data_dir_invalid",
      `cannot write ${ledger}: ${message(cause)}; issued certificates must be listed so that ` +
        "they can be revoked",
      { cause },
    );
  }
}
