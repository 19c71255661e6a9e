/**
 * An invite as people pass it around: one word, so that it fits into a variable or a form. It is a prefix
 * with the version, and then the secret and the signed invite in base64url.
 */
import { GrapevineError } from "../../core/errors.ts";
import { decodeFileText } from "../../core/file-text.ts";
import { verifyEnvelope } from "../../core/trust/envelope.ts";
import { type Invite, readInvite } from "../../core/trust/invite.ts";
import { readSecretFile } from "./files.ts";
import { isInviteText, withoutNoise } from "./invite-form.ts";
import { KeySigner, KeyVerifier, SEED_BYTES } from "./signing.ts";

const PREFIX = "grapevine-invite-1.";
const REMEDY = 'create one with "grapevine ca invite"';

export interface LoadedInvite {
  readonly invite: Invite;
  readonly bytes: Uint8Array;
  readonly secret: KeySigner;
}

export function formatInvite(seed: Uint8Array, invite: Uint8Array): string {
  return `${PREFIX}${Buffer.concat([seed, invite]).toString("base64url")}\n`;
}

/** `given` is an invite or the path of one. Throws `identity_missing` or `identity_invalid`. */
export function loadInvite(given: string): LoadedInvite {
  if (isInviteText(given)) return parseInvite(given, "the invite");
  return parseInvite(decodeFileText(readSecretFile(given, REMEDY).bytes), `the invite in ${given}`);
}

function parseInvite(text: string, subject: string): LoadedInvite {
  const word = withoutNoise(text);
  const fail = (why: string) => new GrapevineError("identity_invalid", `${subject} ${why}`);
  if (!isInviteText(word) || word.startsWith("{"))
    throw fail(`is not an invite, which begins with "${PREFIX}"; ${REMEDY}`);
  const version = /^grapevine-invite-(\d+)\./.exec(word)?.[1];
  if (version !== undefined && version !== "1") {
    throw fail(`has version ${version}, but only 1 is supported; upgrade Grapevine on this host`);
  }
  const whole = Buffer.from(word.slice(PREFIX.length), "base64url");
  const bytes = new Uint8Array(whole.subarray(SEED_BYTES));
  const invite = version === undefined ? undefined : readInvite(bytes);
  if (invite !== undefined && verifyEnvelope(bytes, invite.authority, new KeyVerifier())) {
    const secret = new KeySigner(new Uint8Array(whole.subarray(0, SEED_BYTES)));
    if (secret.id === invite.key) return { invite, bytes, secret };
  }
  throw fail("is mistyped or incomplete; copy it again, from its first character to its last");
}
