/**
 * The packets with which two agents synchronize their policy stores. Each packet is self-contained,
 * so a lost one costs only time.
 *
 *   root      [1, root, 1]    do we store the same? Agents that store only 8,192 names omit the 1.
 *   have      [2, hashes]     everything that I store
 *   want      [3, hashes]     send me these
 *   policies  [4, messages]   what you lack
 *   fresh     [5, messages]   newly accepted somewhere, unsolicited
 */
import { decode, encode } from "../../core/codec.ts";
import { CONTROL_PACKET_BYTES_MAX } from "../../core/limits.ts";
import { isBytes, isWhole } from "../../core/trust/fields.ts";
import { fromHex, toHex } from "../../core/trust/sha256.ts";

export type PolicyPacket =
  | { readonly kind: "root"; readonly root: string; readonly isRoomy: boolean }
  | { readonly kind: "have" | "want"; readonly hashes: readonly string[] }
  | { readonly kind: "policies" | "fresh"; readonly messages: readonly Uint8Array[] }
  /** From a later version, so the peer is not to blame. */
  | { readonly kind: "unknown" };

const KINDS = ["root", "have", "want", "policies", "fresh"] as const;
const HASH_BYTES = 16;
const MESSAGES_MAX = 1_024;

export function encodePolicyPacket(packet: Exclude<PolicyPacket, { kind: "unknown" }>): Uint8Array {
  const kind = KINDS.indexOf(packet.kind) + 1;
  if (packet.kind === "root") {
    return encode([kind, fromHex(packet.root), ...(packet.isRoomy ? [1] : [])]);
  }
  if ("messages" in packet) return encode([kind, packet.messages]);
  return encode([kind, fromHex(packet.hashes.join(""))]);
}

/** Undefined for anything that no honest agent sends. */
export function decodePolicyPacket(bytes: Uint8Array): PolicyPacket | undefined {
  if (bytes.length > CONTROL_PACKET_BYTES_MAX) return undefined;
  const fields = decode(bytes);
  if (!Array.isArray(fields) || !isWhole(fields[0], 255)) return undefined;
  const kind = KINDS[fields[0] - 1];
  const value: unknown = fields[1];
  switch (kind) {
    case "root":
      return isBytes(value, HASH_BYTES)
        ? { kind, root: toHex(value), isRoomy: fields.length > 2 }
        : undefined;
    case "have":
    case "want": {
      const hashes = readHashes(value);
      return hashes === undefined ? undefined : { kind, hashes };
    }
    case "policies":
    case "fresh":
      return isMessages(value) ? { kind, messages: value } : undefined;
    default:
      return { kind: "unknown" };
  }
}

function readHashes(value: unknown): string[] | undefined {
  if (!isBytes(value, CONTROL_PACKET_BYTES_MAX)) return undefined;
  if (value.length % HASH_BYTES !== 0) return undefined;
  const hashes: string[] = [];
  for (let at = 0; at < value.length; at += HASH_BYTES) {
    hashes.push(toHex(value.subarray(at, at + HASH_BYTES)));
  }
  return hashes;
}

function isMessages(value: unknown): value is Uint8Array[] {
  return (
    Array.isArray(value) &&
    value.length <= MESSAGES_MAX &&
    value.every((message) => isBytes(message, CONTROL_PACKET_BYTES_MAX))
  );
}
