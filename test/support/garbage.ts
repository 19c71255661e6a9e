/** Tells whether anything still refers to an object. */
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export async function isRetained(reference: WeakRef<object>): Promise<boolean> {
  // A weak reference keeps its target until the current task ends.
  await setImmediate();
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
  return reference.deref() !== undefined;
}
