/** Writes protobuf's wire format into one buffer that grows. */

const FIRST_BYTES = 64 * 1_024;
const VARINT_BYTES_MAX = 10;
/** Of one UTF-16 code unit in UTF-8. */
const CHARACTER_BYTES_MAX = 3;
/** A loop copies shorter texts faster than a call into Node does. */
const SHORT_CHARS_MAX = 32;

export class ProtobufWriter {
  #bytes = Buffer.alloc(FIRST_BYTES);
  #at = 0;

  get written(): Buffer {
    return this.#bytes.subarray(0, this.#at);
  }

  /** Takes any safe integer. */
  varint(value: number): void {
    this.#reserve(VARINT_BYTES_MAX);
    let left = value;
    if (value < 0) {
      // Negative numbers have all 64 bits, which a double cannot hold.
      let bits = BigInt.asUintN(64, BigInt(value));
      for (; bits > 127n; bits >>= 7n) this.#bytes[this.#at++] = Number(bits & 127n) | 128;
      left = Number(bits);
    }
    for (; left > 127; left = Math.floor(left / 128)) this.#bytes[this.#at++] = (left % 128) | 128;
    this.#bytes[this.#at++] = left;
  }

  fixed64(value: bigint): void {
    this.#reserve(8);
    this.#at = this.#bytes.writeBigUInt64LE(value, this.#at);
  }

  double(value: number): void {
    this.#reserve(8);
    this.#at = this.#bytes.writeDoubleLE(value, this.#at);
  }

  text(text: string, encoding: "utf8" | "hex"): void {
    this.#reserve(text.length * CHARACTER_BYTES_MAX);
    if (encoding === "utf8" && text.length <= SHORT_CHARS_MAX && this.#copyAscii(text)) return;
    this.#at += this.#bytes.write(text, this.#at, encoding);
  }

  bytes(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** Begins a field whose length precedes its content. `end` takes the result. */
  begin(tag: number): number {
    this.varint(tag);
    // Most lengths fit one byte; `end` makes room for the others.
    this.varint(0);
    return this.#at;
  }

  end(start: number): void {
    const length = this.#at - start;
    if (length < 128) {
      this.#bytes[start - 1] = length;
      return;
    }
    const extra = Math.floor((31 - Math.clz32(length)) / 7);
    this.#reserve(extra + VARINT_BYTES_MAX);
    this.#bytes.copyWithin(start + extra, start, this.#at);
    this.#at = start - 1;
    this.varint(length);
    this.#at += length;
  }

  /** Returns false if the text has other characters; nothing counts as written then. */
  #copyAscii(text: string): boolean {
    const bytes = this.#bytes;
    const at = this.#at;
    for (let index = 0; index < text.length; index += 1) {
      const code = text.charCodeAt(index);
      if (code > 127) return false;
      bytes[at + index] = code;
    }
    this.#at = at + text.length;
    return true;
  }

  #reserve(count: number): void {
    if (this.#at + count <= this.#bytes.length) return;
    const larger = Buffer.alloc(2 * (this.#at + count));
    this.#bytes.copy(larger, 0, 0, this.#at);
    this.#bytes = larger;
  }
}
