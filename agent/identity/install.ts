/** Installs certificates and roots in the data directory of an agent that is not running. */
import { GrapevineError } from "../../core/errors.ts";
import { type Certificate, isNewer } from "../../core/trust/certificate.ts";
import { readIssuer } from "../../core/trust/issuer.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import { Credentials } from "../../membership/trust/credentials.ts";
import { HeldCertificates, readDelivery } from "../../membership/trust/held.ts";
import type { CertificateFile } from "../../transport/identity/certificate-file.ts";
import { HostFiles } from "../../transport/identity/host-files.ts";
import { KeySigner, KeyVerifier } from "../../transport/identity/signing.ts";
import { checkDataDir } from "../../transport/storage/data-dir.ts";
import { HostIdentity, type HostSources, readIdentityFile } from "./host-identity.ts";

export interface Installed {
  readonly certificate: Certificate;
  readonly isIssuer: boolean;
  readonly roots: readonly NodeId[];
}

/**
 * The first file decides whom the host trusts; a later one changes that only with `replaceRoots`, or by a
 * list that a trusted root has signed. Throws `identity_missing`, `certificate_rejected` or `data_dir_in_use`.
 */
export function installOnHost(
  sources: Omit<HostSources, "invite">,
  file: CertificateFile,
  replaceRoots: boolean,
): Installed {
  checkDataDir(sources.dataDir);
  const files = new HostFiles(sources.dataDir);
  const bundle = sources.file === undefined ? undefined : readIdentityFile(sources.file);
  const seed = bundle?.seed ?? files.readSeed();
  if (seed === undefined) {
    throw new GrapevineError(
      "identity_missing",
      `no agent answers, and ${sources.dataDir} has no key; start the agent, or give its --data-dir ` +
        "and, if it has one, its --identity",
    );
  }
  const { id } = new KeySigner(seed);
  const stored = files.readTrust(id);
  const verifier = new KeyVerifier();
  if (!replaceRoots && (bundle ?? stored) !== undefined) {
    const host = new HostIdentity({ ...sources, invite: undefined }, verifier);
    const installed = take(host.credentials, file);
    host.save();
    return installed;
  }
  const { trustDomain, roots: anchors } = file;
  if (bundle !== undefined && bundle.trustDomain !== trustDomain) {
    throw rejected(`it is for "${trustDomain}", and ${sources.file} for "${bundle.trustDomain}"`);
  }
  const nothing = { certificate: undefined, issuer: undefined, histories: [] };
  const given = { anchors, certificate: undefined };
  const credentials = new Credentials({ self: id, trustDomain, verifier }, given, nothing);
  const installed = take(credentials, file);
  const distrusted = (bundle?.roots ?? []).filter((root) => !anchors.includes(root));
  files.writeTrust({
    id,
    trustDomain,
    anchors,
    distrusted,
    seeds: stored?.seeds ?? [],
    ...credentials.stored(),
  });
  return installed;
}

function take(
  credentials: Credentials,
  { histories, certificates, roots }: CertificateFile,
): Installed {
  const wall = Date.now() as WallMillis;
  const verdicts = histories.map((history) => credentials.roots.take(history));
  const isForeign = !roots.some((root) => credentials.roots.current.includes(root));
  const advice = isForeign ? "; to trust only the authority of this file, add --replace-roots" : "";
  const refusal = verdicts.find((verdict) => typeof verdict === "string");
  if (refusal !== undefined) throw rejected(`its list of roots is refused: ${refusal}${advice}`);
  const own = certificates
    .flatMap((bytes) => readDelivery(bytes) ?? [])
    .filter(({ owner }) => owner === credentials.self);
  if (own.length === 0 && (certificates.length > 0 || credentials.own === undefined)) {
    throw rejected(
      `it has no certificate for this host's key ${credentials.self}; to pass certificates on to other ` +
        "hosts, install it on a running agent",
    );
  }
  for (const delivery of own) {
    const problem = new HeldCertificates(credentials).problemOf(delivery, wall);
    if (problem !== undefined) throw rejected(problem + advice);
    const { kind, bytes } = delivery;
    const issuer = credentials.issuer && readIssuer(credentials.issuer);
    if (kind === "issuer" && (issuer === undefined || isNewer(delivery, issuer)))
      credentials.issuer = bytes;
    if (kind === "node" && credentials.isBetter(bytes, wall)) credentials.certificate = bytes;
  }
  const { own: certificate, issuer } = credentials;
  if (certificate === undefined) throw rejected("it certifies this host only as an issuer");
  return { certificate, isIssuer: issuer !== undefined, roots: credentials.roots.current };
}

function rejected(why: string): GrapevineError {
  return new GrapevineError("certificate_rejected", `the file cannot be installed: ${why}`);
}
