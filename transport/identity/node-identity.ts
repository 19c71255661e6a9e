/**
 * The identity of an agent, issued by an authority or, with `--dev`, by the development authority.
 * The key of the latter is public, so it proves nothing: it allows a first try without setup, and
 * agents that trust it accept only loopback addresses.
 */
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { privateKeyFromRaw } from "@libp2p/crypto/keys";
import type { PrivateKey } from "@libp2p/interface";
import { messageOf } from "../../core/errors.ts";
import type { Signer } from "../../core/seams.ts";
import { issueCertificate, readCertificate } from "../../core/trust/certificate.ts";
import type { NodeId } from "../../core/types.ts";
import { newSerial } from "./authority.ts";
import { type Bundle, formatBundle, readBundle } from "./bundle.ts";
import { invalid, writeSecretFile, writing } from "./files.ts";
import { KeySigner, newSeed } from "./signing.ts";

export interface NodeIdentity {
  readonly id: NodeId;
  /** The private key in libp2p's form. */
  readonly privateKey: PrivateKey;
  readonly certificate: Uint8Array;
  readonly trustDomain: string;
  /** Authorities whose certificates this node accepts. */
  readonly roots: readonly NodeId[];
  readonly name: string;
  /** "" if the certificate does not specify it. */
  readonly zone: string;
  readonly region: string;
  readonly dev: boolean;
  readonly signer: Signer;
}

export interface LoadedIdentity {
  readonly identity: NodeIdentity;
  readonly warnings: readonly string[];
}

/** Throws `identity_invalid`. */
export function refuseDevelopmentRoot(path: string, roots: readonly NodeId[]): void {
  if (!roots.includes(developmentAuthority().id)) return;
  const why = "it trusts the development authority, whose key is public";
  throw invalid(path, why, 'issue an identity with "grapevine ca issue", or run with --dev');
}

/** The certificate has been checked. */
export function identityOf({ seed, certificate, trustDomain, roots }: Bundle): NodeIdentity {
  const signer = new KeySigner(seed);
  const { name = "", zone = "", region = "" } = readCertificate(certificate) ?? {};
  const keys = { id: signer.id, privateKey: toLibp2pKey(seed, signer), signer };
  return { ...keys, certificate, trustDomain, roots, name, zone, region, dev: false };
}

const DEVELOPMENT_TRUST_DOMAIN = "dev.grapevine";
const DEVELOPMENT_FILE = "dev-identity.json";
const DEVELOPMENT_TTL_MS = 365 * 86_400_000;
const DEVELOPMENT_WARNING =
  "--dev: this agent trusts the development authority, whose key is public. Anyone who can " +
  "reach its ports can join. Use it on a single machine only";

export interface DevelopmentOptions {
  /** Stores the key, so that the node keeps its id across restarts. */
  readonly dataDir: string;
  readonly name: string;
  readonly zone?: string;
  readonly region?: string;
  /** Separates development clusters on one host. */
  readonly cluster?: string;
}

/**
 * Uses the key in the data directory, which is created on the first start, with a new certificate.
 */
export function developmentIdentity(options: DevelopmentOptions): LoadedIdentity {
  const { dataDir, name, zone = "", region = "", cluster } = options;
  const authority = developmentAuthority();
  const trustDomain =
    cluster === undefined ? DEVELOPMENT_TRUST_DOMAIN : `${cluster}.${DEVELOPMENT_TRUST_DOMAIN}`;
  const path = join(dataDir, DEVELOPMENT_FILE);
  const kept = keptDevelopmentSeed(path);
  const seed = kept.seed ?? newSeed();
  const signer = new KeySigner(seed);
  const notBefore = Date.now();
  const certificate = issueCertificate(
    {
      trustDomain,
      peer: signer.id,
      name,
      zone,
      region,
      services: ["*/*"],
      policies: ["*/*"],
      gateways: ["*/*"],
      observe: ["*/*"],
      notBefore,
      notAfter: notBefore + DEVELOPMENT_TTL_MS,
      serial: newSerial(),
    },
    authority,
  );
  const roots = [authority.id];
  if (kept.seed === undefined) {
    const bundle = formatBundle({ trustDomain, seed, certificate, roots });
    writing(path, () => writeSecretFile(path, bundle), "choose another directory with --data-dir");
  }
  const identity = { ...identityOf({ trustDomain, seed, certificate, roots }), dev: true };
  return { identity, warnings: [DEVELOPMENT_WARNING, ...kept.warnings] };
}

/** Its key is deliberately public. */
function developmentAuthority(): KeySigner {
  const seed = hash("sha256", "grapevine development authority: not a secret", "buffer");
  return new KeySigner(new Uint8Array(seed));
}

/** A damaged development key is replaced, because only the node's id depends on it. */
function keptDevelopmentSeed(path: string): {
  readonly seed: Uint8Array | undefined;
  readonly warnings: readonly string[];
} {
  if (!existsSync(path)) return { seed: undefined, warnings: [] };
  try {
    const { seed, warnings } = readBundle(path);
    return { seed, warnings };
  } catch (cause) {
    const why = `${messageOf(cause)}. A new development identity is created`;
    return { seed: undefined, warnings: [why] };
  }
}

/** Restores a key from its `raw` bytes, which can be sent to another thread. */
export function keyFromRaw(raw: Uint8Array): PrivateKey {
  return privateKeyFromRaw(raw);
}

function toLibp2pKey(seed: Uint8Array, signer: KeySigner): PrivateKey {
  const raw = new Uint8Array(seed.length + signer.publicKey.length);
  raw.set(seed);
  raw.set(signer.publicKey, seed.length);
  return privateKeyFromRaw(raw);
}
