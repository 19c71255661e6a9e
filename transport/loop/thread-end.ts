/** Cleans up after a thread that ends, perhaps because it has crashed: no JavaScript runs in it then. */
import { loadKoffi } from "../koffi.ts";

/** Node aborts the process if an argument is added twice. */
export interface ThreadEndCalls {
  add(argument: number): void;
  remove(argument: number): void;
}

/** `name`: a C function with one argument. All such calls run in the reverse order of `add`. */
export function onThreadEnd(name: string): ThreadEndCalls {
  const { find } = loadKoffi();
  const isolate = find("_ZN2v87Isolate10GetCurrentEv", "uint64_t")();
  const address = find("dlsym", "uint64_t", "uint64_t", "str")(0, name);
  const hook = (symbol: string) => {
    const call = find(symbol, "void", "uint64_t", "uint64_t", "uint64_t");
    return (argument: number) => void call(isolate, address, argument);
  };
  return {
    add: hook("_ZN4node25AddEnvironmentCleanupHookEPN2v87IsolateEPFvPvES3_"),
    remove: hook("_ZN4node28RemoveEnvironmentCleanupHookEPN2v87IsolateEPFvPvES3_"),
  };
}
