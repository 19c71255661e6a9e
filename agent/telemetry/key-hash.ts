/** Hashes the keys of requests for their records, under a secret that never leaves the agent. */
import { createHmac, createSecretKey, hkdfSync } from "node:crypto";
import { memoize } from "../../core/collections/memoize.ts";

const SECRET_BYTES = 32;
const HASH_DIGITS = 16;

/** The secret follows from the node's key, so all threads agree, also after a restart. */
export function keyHasher(privateKey: Uint8Array): (key: string) => string {
  const derived = hkdfSync("sha256", privateKey, "", "grapevine recorded keys", SECRET_BYTES);
  const secret = createSecretKey(Buffer.from(derived));
  return memoize(
    (key) => `#${createHmac("sha256", secret).update(key).digest("hex").slice(0, HASH_DIGITS)}`,
  );
}
