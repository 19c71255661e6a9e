/**
 * Functions that the running program exports, such as system calls and OpenSSL's, called without the layers of
 * Node in between, through the optional package koffi. Pointers are numbers.
 */
import { createRequire } from "node:module";

type Value = number | bigint | string | ArrayBufferView;

type Foreign = ((...given: Value[]) => number) & {
  /** Calls it on a thread of Node's pool. */
  async(...given: [...Value[], onReturned: () => void]): void;
};

/** The part of koffi used here. Its own types would be missing where the package is. */
export interface Koffi {
  load(path: string | null): {
    func(name: string, result: string, parameters: string[]): Foreign;
  };
  address(bytes: ArrayBufferView): bigint;
  errno(): number;
  proto(definition: string): object;
  pointer(type: object): object;
  register(callback: (...given: number[]) => unknown, type: object): bigint;
}

export type Find = (name: string, result: string, ...parameters: string[]) => Foreign;

/** Throws if the package cannot be loaded. `find` throws if there is no such function. */
export function loadKoffi(): { readonly koffi: Koffi; readonly find: Find } {
  const koffi = createRequire(import.meta.url)("#koffi") as Koffi;
  const library = koffi.load(null);
  return {
    koffi,
    find: (name, result, ...parameters) => library.func(name, result, parameters),
  };
}
