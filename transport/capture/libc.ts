/** Calls into the C library that throw as Node's own do. Linux on 64-bit processors only. */
import { getSystemErrorMessage, getSystemErrorName } from "node:util";
import { loadKoffi } from "../koffi.ts";

type Argument = number | ArrayBufferView;

/** Returns a function that loads `name` when it is first called. All parameters are integers or pointers. */
export function systemCall(name: string): (...given: Argument[]) => number {
  let call: ((given: Argument[]) => number) | undefined;
  return (...given) => {
    call ??= load(name, given.length);
    return call(given);
  };
}

function load(name: string, count: number): (given: Argument[]) => number {
  const { koffi, find } = loadKoffi();
  const call = find(name, "int", ...new Array<string>(count).fill("int64_t"));
  return (given) => {
    const result = call(
      ...given.map((each) => (typeof each === "number" ? each : addressOf(each))),
    );
    if (result >= 0) return result;
    const errno = -koffi.errno();
    const error = new Error(`${name}: ${getSystemErrorMessage(errno)}`);
    throw Object.assign(error, { code: getSystemErrorName(errno) });
  };
}

let address: ((bytes: ArrayBufferView) => bigint) | undefined;

export function addressOf(bytes: ArrayBufferView): bigint {
  address ??= loadKoffi().koffi.address;
  return address(bytes);
}

/** Zeroed memory that stays in place; the runtime may move short arrays. */
export function fixedBytes(length: number): Buffer {
  return Buffer.from(new ArrayBuffer(length));
}
