/** Finds the method that a call names. */
import { GrapevineError } from "../errors.ts";
import { WAKE_METHOD } from "./call.ts";

export type Method = (...args: readonly unknown[]) => unknown;

const LISTED_MAX = 16;

/** Returns a method of the handler or its class, but never one inherited from Object.prototype. */
export function findMethod(methods: object, name: string): Method | undefined {
  let holder: object | null = methods;
  while (holder !== null && holder !== Object.prototype) {
    if (Object.hasOwn(holder, name)) {
      const found = (methods as Readonly<Record<string, unknown>>)[name];
      const isConstructor = name === "constructor" && holder !== methods;
      const isCallable = typeof found === "function" && !isConstructor && name !== WAKE_METHOD;
      return isCallable ? (found as Method) : undefined;
    }
    holder = Object.getPrototypeOf(holder) as object | null;
  }
  return undefined;
}

export function unknownMethod(type: string, methods: object, name: string): GrapevineError {
  const known = Object.keys(methods).slice(0, LISTED_MAX).join(", ") || "none";
  const what =
    name === WAKE_METHOD
      ? `${type} has no state, so it cannot receive what ctx.send() has stored`
      : `${type} has no method "${name}"; it has ${known}`;
  return new GrapevineError("unknown_method", what);
}
