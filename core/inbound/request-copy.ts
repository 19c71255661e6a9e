/**
 * What was sent of a request to an HTTP/2 instance, in case it crosses a GOAWAY. Credit for these bytes has been
 * returned, so they have a budget of their own. A request without a copy is left to the retries of its caller.
 */
import { Kept } from "../bytes/kept.ts";

/** For all copies of a thread. They may take twice as much memory. */
const COPIED_BYTES_MAX = 16 * 1024 * 1024;

let copiedBytes = 0;

export class RequestCopy extends Kept {
  override add(at: number, length: number): void {
    if (copiedBytes + length > COPIED_BYTES_MAX) this.drop();
    else super.add(at, length);
    if (this.isWhole) copiedBytes += length;
  }

  override clear(): void {
    if (this.isWhole) copiedBytes -= this.length;
    super.clear();
  }
}
