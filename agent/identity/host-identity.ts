/**
 * Finds the key and the credentials of a host: in its identity file, in its data directory, or yet to be
 * obtained with an invite. The identity file may be read-only, so whatever the host receives later is in
 * the data directory, and the newer certificate wins.
 */
import { existsSync } from "node:fs";
import { GrapevineError } from "../../core/errors.ts";
import type { Verifier } from "../../core/seams.ts";
import type { WallMillis } from "../../core/types.ts";
import { Credentials, type GivenCredentials } from "../../membership/trust/credentials.ts";
import type { Enrolment } from "../../membership/trust/issuer.ts";
import { adoptOwn } from "../../membership/trust/obtain.ts";
import { type LoadedBundle, readBundle } from "../../transport/identity/bundle.ts";
import { HostFiles, type HostTrust } from "../../transport/identity/host-files.ts";
import { type LoadedInvite, loadInvite } from "../../transport/identity/invite-text.ts";
import { refuseDevelopmentRoot } from "../../transport/identity/node-identity.ts";
import { KeySigner, newSeed } from "../../transport/identity/signing.ts";

export interface HostSources {
  readonly dataDir: string;
  /** The identity file. */
  readonly file: string | undefined;
  readonly invite: string | undefined;
}

/** What only an operator or an invite changes. */
type Anchoring = Pick<HostTrust, "anchors" | "distrusted" | "seeds">;

export class HostIdentity {
  readonly files: HostFiles;
  readonly seed: Uint8Array;
  readonly credentials: Credentials;
  readonly warnings: readonly string[];
  /** As of the start. */
  readonly enrolments: readonly Enrolment[];
  /** The error instead, if the invite is unusable: it matters only if the host needs it. */
  readonly invite: LoadedInvite | GrapevineError | undefined;
  /** Undefined if the key is in the data directory. */
  bundle: LoadedBundle | undefined;
  /** The file that messages about the certificate name. */
  readonly source: string;
  readonly #anchoring: Anchoring;

  /** With `isTrial`, a missing key is not stored. Throws `identity_missing` or `identity_invalid`. */
  constructor({ dataDir, file, invite }: HostSources, verifier: Verifier, isTrial = false) {
    const files = new HostFiles(dataDir);
    this.files = files;
    this.invite = invite === undefined ? undefined : tryInvite(invite);
    const usable = this.invite instanceof GrapevineError ? undefined : this.invite?.invite;
    // A package's configuration names an identity file, whether or not the host has one.
    const hasOther = files.has("key") || usable !== undefined || this.#isInviteDamaged;
    const bundle =
      file !== undefined && (existsSync(file) || !hasOther) ? readIdentityFile(file) : undefined;
    this.bundle = bundle;
    this.source = (bundle && file) ?? files.pathOf("trust");
    const known = bundle?.seed ?? files.readSeed();
    if (known === undefined && usable === undefined) throw this.#missing();
    this.seed = known ?? (isTrial ? newSeed() : files.ensureSeed());
    const self = new KeySigner(this.seed).id;
    const found = files.readTrust(self);
    const stored = found?.trustDomain === (bundle ?? found)?.trustDomain ? found : undefined;
    const trustDomain = (bundle ?? stored ?? usable)?.trustDomain;
    if (trustDomain === undefined) throw this.#missing();
    this.#anchoring = {
      anchors: stored?.anchors ?? (bundle === undefined ? (usable?.roots ?? []) : []),
      distrusted: stored?.distrusted ?? [],
      seeds: usable?.addresses ?? stored?.seeds ?? [],
    };
    const given = this.givenBy(bundle);
    refuseDevelopmentRoot(this.source, given.anchors);
    const received = stored ?? { certificate: undefined, issuer: undefined, histories: [] };
    this.credentials = new Credentials({ self, trustDomain, verifier }, given, received);
    const wall = Date.now() as WallMillis;
    this.credentials.replaceGiven(given, wall);
    this.enrolments = files.readEnrolments();
    // A certificate with another name or region has waited for this start.
    adoptOwn(this.credentials, files.readHeld(), wall);
    this.warnings = [
      ...(bundle?.warnings ?? []),
      ...(this.#isInviteDamaged ? [(this.invite as Error).message] : []),
    ];
  }

  get seeds(): readonly string[] {
    return this.#anchoring.seeds;
  }

  givenBy(bundle: LoadedBundle | undefined): GivenCredentials {
    const { anchors, distrusted } = this.#anchoring;
    const named = (bundle?.roots ?? []).filter((root) => !distrusted.includes(root));
    return { anchors: [...new Set([...named, ...anchors])], certificate: bundle?.certificate };
  }

  /** Throws `data_dir_invalid`. */
  save(): void {
    const { self: id, trustDomain } = this.credentials;
    this.files.writeTrust({ id, trustDomain, ...this.#anchoring, ...this.credentials.stored() });
  }

  /** An invite's file may be removed once the host has enrolled. */
  get #isInviteDamaged(): boolean {
    return this.invite instanceof GrapevineError && this.invite.short !== "identity_missing";
  }

  #missing(): GrapevineError {
    const hasKey = this.files.has("key");
    if (this.invite instanceof GrapevineError && (this.#isInviteDamaged || !hasKey))
      return this.invite;
    return new GrapevineError(
      "identity_missing",
      `${this.files.pathOf("key")} has no certificate yet; have its request signed with "grapevine ca ` +
        'sign" and run "grapevine identity install", or start the agent with --invite',
    );
  }
}

/** Throws `identity_missing` or `identity_invalid`. */
export function readIdentityFile(path: string): LoadedBundle {
  const bundle = readBundle(path);
  refuseDevelopmentRoot(path, bundle.roots);
  return bundle;
}

function tryInvite(given: string): LoadedInvite | GrapevineError {
  try {
    return loadInvite(given);
  } catch (error) {
    if (error instanceof GrapevineError) return error;
    throw error;
  }
}
