/** The answers of durable actors, which are encoded before the commit and sent after it. */
import { GrapevineError } from "../../errors.ts";
import { CALL_BYTES_MAX } from "../../link/config.ts";
import { sha256 } from "../../trust/sha256.ts";
import type { ActorCall } from "../call.ts";
import type { RemoteError } from "../remote-error.ts";
import type { Receipt } from "../store/contract.ts";
import { encodeValue } from "../values.ts";
import { ANSWER_VALUE, encodeAnswer } from "../wire.ts";

/** An encoded result, the whole answer that opens a stream, or why there is neither. */
export type Outcome = Uint8Array | { readonly answer: Uint8Array } | GrapevineError | RemoteError;

const FINGERPRINT_BYTES = 16;
const NO_RESULT = new Uint8Array();

/** Throws upstream_invalid. */
export function encodeResult(value: unknown, method: string): Uint8Array {
  if (value === undefined) return NO_RESULT;
  let problem: string;
  try {
    const bytes = encodeValue(value, true);
    if (bytes.length < CALL_BYTES_MAX) return bytes;
    problem = `it has ${bytes.length} bytes, more than the ${CALL_BYTES_MAX} of one call`;
  } catch (thrown) {
    problem = thrown instanceof Error ? thrown.message : String(thrown);
  }
  const what = `the result of ${method} cannot be sent: ${problem}`;
  throw new GrapevineError("upstream_invalid", what, { saved: "no" });
}

export function settle(call: ActorCall, outcome: Outcome): void {
  if (outcome instanceof Error) call.fail(outcome);
  else call.answer("answer" in outcome ? outcome.answer : encodeAnswer(ANSWER_VALUE, outcome));
}

/** It must be taken before the method runs, which may change buffers among its arguments. */
export function fingerprintOf(call: ActorCall): Uint8Array {
  const request = Buffer.concat([Buffer.from(`${call.method}\0`), call.argBytes()]);
  return sha256(request).slice(0, FINGERPRINT_BYTES);
}

/** The outcome of a call whose idempotency key has been used before. */
export function replay(call: ActorCall, { id, fingerprint, result }: Receipt): Outcome {
  if (Buffer.compare(fingerprint, fingerprintOf(call)) === 0) return result;
  const what = `the idempotency key "${id}" was used for another method or other arguments`;
  return new GrapevineError("idempotency_conflict", `${what}; use a new key for each operation`);
}
