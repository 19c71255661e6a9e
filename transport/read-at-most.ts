/** Reads a file that a user names, without letting a wrong path fill the memory. */
import { fstatSync, readFileSync, readSync } from "node:fs";

/** Undefined if the open file is larger. Also reads pipes and devices, whose size is unknown. */
export function readAtMost(file: number, bytesMax: number): Buffer | undefined {
  const stats = fstatSync(file);
  if (stats.isFile()) return stats.size > bytesMax ? undefined : readFileSync(file);
  const bytes = Buffer.allocUnsafeSlow(bytesMax + 1);
  for (let length = 0; length <= bytesMax; ) {
    const count = readSync(file, bytes, length, bytes.length - length, null);
    if (count === 0) return bytes.subarray(0, length);
    length += count;
  }
  return undefined;
}
