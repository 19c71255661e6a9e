/** Limits on the YAML and JSON that people write, and reading that stops at them. */
import { closeSync, openSync } from "node:fs";
import { GrapevineError } from "../../core/errors.ts";
import { decodeFileText } from "../../core/file-text.ts";
import { readAtMost } from "../../transport/read-at-most.ts";

/** As much as the local API takes in one request. */
export const INPUT_BYTES_MAX = 16 * 1024 * 1024;
/** For plans, traces and lists of a cluster's objects, which programs write: no string is longer. */
export const GENERATED_BYTES_MAX = 512 * 1024 * 1024;
/** Manifests may include custom resource definitions, which nest some dozens of levels deep. */
export const NESTING_MAX = 128;
export const TOO_DEEP = `lists and maps are nested more than ${NESTING_MAX} levels deep; check the brackets and the indentation`;

/** Throws `too_large`. */
export function readFileText(path: string, bytesMax = INPUT_BYTES_MAX): string {
  const file = openSync(path, "r");
  try {
    const bytes = readAtMost(file, bytesMax);
    if (bytes === undefined) throw tooLarge(bytesMax);
    return decodeFileText(bytes);
  } finally {
    closeSync(file);
  }
}

/** Standard input may be non-blocking, and then cannot be read like a file. Throws `too_large`. */
export async function readStreamText(
  stream: AsyncIterable<Buffer>,
  bytesMax = INPUT_BYTES_MAX,
): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > bytesMax) throw tooLarge(bytesMax);
    chunks.push(chunk);
  }
  return decodeFileText(Buffer.concat(chunks));
}

function tooLarge(bytesMax: number): GrapevineError {
  const remedy = "check that it is the right file, and split or shorten it";
  return new GrapevineError("too_large", `it is larger than ${bytesMax / 2 ** 20} MiB; ${remedy}`);
}
