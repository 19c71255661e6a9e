/**
 * Sealed boxes of libsodium, which only the recipient can open. The recipient's Ed25519 key is
 * converted to the X25519 key that encryption needs. Where libsodium cannot be loaded, noble's
 * primitives make and open the same boxes.
 */
import { hsalsa, xsalsa20poly1305 } from "@noble/ciphers/salsa.js";
import { ed25519, x25519 } from "@noble/curves/ed25519.js";
import { blake2b } from "@noble/hashes/blake2.js";
import { loadSodium } from "./sodium.ts";

const PUBLIC_KEY_BYTES = 32;
const SECRET_KEY_BYTES = 32;
const SEAL_BYTES = 48;
const NONCE_BYTES = 24;

/** "portable" does not use libsodium. */
type Library = "best" | "portable";

export function sealFor(
  publicKey: Uint8Array,
  plain: Uint8Array,
  library: Library = "best",
): Uint8Array {
  const sodium = library === "best" ? loadSodium().sodium : undefined;
  if (sodium === undefined) return sealPortably(publicKey, plain);
  const key = Buffer.alloc(PUBLIC_KEY_BYTES);
  sodium.crypto_sign_ed25519_pk_to_curve25519(key, Buffer.from(publicKey));
  const sealed = Buffer.alloc(plain.length + SEAL_BYTES);
  sodium.crypto_box_seal(sealed, Buffer.from(plain), key);
  return new Uint8Array(sealed);
}

/**
 * `secretKey` contains seed and public key, 64 bytes. Undefined if the box is for another
 * recipient.
 */
export function openSealed(
  sealed: Uint8Array,
  secretKey: Uint8Array,
  library: Library = "best",
): Uint8Array | undefined {
  if (sealed.length < SEAL_BYTES) return undefined;
  const sodium = library === "best" ? loadSodium().sodium : undefined;
  if (sodium === undefined) return openPortably(sealed, secretKey);
  const secret = Buffer.alloc(SECRET_KEY_BYTES);
  const key = Buffer.alloc(PUBLIC_KEY_BYTES);
  sodium.crypto_sign_ed25519_sk_to_curve25519(secret, Buffer.from(secretKey));
  sodium.crypto_scalarmult_base(key, secret);
  const plain = Buffer.alloc(sealed.length - SEAL_BYTES);
  const isOpen = sodium.crypto_box_seal_open(plain, Buffer.from(sealed), key, secret);
  return isOpen ? new Uint8Array(plain) : undefined;
}

function sealPortably(publicKey: Uint8Array, plain: Uint8Array): Uint8Array {
  const recipient = ed25519.utils.toMontgomery(publicKey);
  const ephemeral = x25519.keygen();
  const shared = x25519.getSharedSecret(ephemeral.secretKey, recipient);
  const box = cipherOf(shared, ephemeral.publicKey, recipient).encrypt(plain);
  return new Uint8Array(Buffer.concat([ephemeral.publicKey, box]));
}

function openPortably(sealed: Uint8Array, secretKey: Uint8Array): Uint8Array | undefined {
  const secret = ed25519.utils.toMontgomerySecret(secretKey.subarray(0, SECRET_KEY_BYTES));
  const ephemeral = sealed.subarray(0, PUBLIC_KEY_BYTES);
  try {
    const shared = x25519.getSharedSecret(secret, ephemeral);
    const cipher = cipherOf(shared, ephemeral, x25519.getPublicKey(secret));
    return cipher.decrypt(sealed.subarray(PUBLIC_KEY_BYTES));
  } catch {
    // The tag is wrong, or the ephemeral key has a small order.
    return undefined;
  }
}

/** The key of NaCl's crypto_box, and the nonce that crypto_box_seal derives from both public keys. */
function cipherOf(shared: Uint8Array, ephemeral: Uint8Array, recipient: Uint8Array) {
  const words = (bytes: Uint8Array) => new Uint32Array(new Uint8Array(bytes).buffer);
  const key = new Uint32Array(SECRET_KEY_BYTES / 4);
  hsalsa(words(Buffer.from("expand 32-byte k")), words(shared), new Uint32Array(4), key);
  const nonce = blake2b(Buffer.concat([ephemeral, recipient]), { dkLen: NONCE_BYTES });
  return xsalsa20poly1305(new Uint8Array(key.buffer), nonce);
}
