/**
 * The identity of this agent, and the checks of other members' certificates for connections and
 * documents. All use the same trust domain and roots.
 */

import { existsSync } from "node:fs";
import { GrapevineError } from "../../core/errors.ts";
import type { Verifier } from "../../core/seams.ts";
import {
  type Certificate,
  type CertificateVerdict,
  checkCertificate,
  mayOffer,
  maySpeakFor,
  permits,
} from "../../core/trust/certificate.ts";
import type { Revocations } from "../../core/trust/revocations.ts";
import { Roots } from "../../core/trust/roots.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import type { OwnerCheck } from "../../membership/directory/document-codec.ts";
import { Credentials } from "../../membership/trust/credentials.ts";
import { KnownSignatures } from "../../transport/identity/known-signatures.ts";
import {
  developmentIdentity,
  identityOf,
  type NodeIdentity,
} from "../../transport/identity/node-identity.ts";
import type { PeerCheck } from "../../transport/identity/peer-check.ts";
import { KeyVerifier } from "../../transport/identity/signing.ts";
import { claimDevName } from "../../transport/storage/dev-host.ts";
import { type AgentConfig, CLUSTER_DEFAULT } from "../config/config.ts";
import { HostIdentity, readIdentityFile } from "./host-identity.ts";

export interface Trust {
  /** Undefined in development, where nothing but the key is stored. */
  readonly stored: HostIdentity | undefined;
  /** A renewal replaces the certificate and the roots, never the key. */
  readonly identity: NodeIdentity;
  readonly credentials: Credentials;
  readonly warnings: readonly string[];
  /**
   * Must be equal for two agents to connect: the trust domain, plus the cluster unless it is the
   * default one. The trust domain of a development identity already contains the cluster.
   */
  readonly mesh: string;
  /** Checks the peer of a connection. */
  readonly checkPeer: PeerCheck;
  /** The checks refuse certificates that it contains. */
  readonly revocations: Revocations;
  /** Checks the owner of a document. */
  readonly checkOwner: OwnerCheck;
  /** Throws `forbidden` if this agent's certificate does not permit it to offer the service. */
  readonly refuseUncertified: (namespace: string, name: string) => void;
  /** Throws `forbidden` if it does not permit this agent to represent the workload. */
  readonly refuseForeign: (workload: string) => void;
}

/**
 * Undefined in development. With `isTrial`, nothing is written. Throws `identity_missing` or
 * `identity_invalid`.
 */
export function openHost(
  { trust, dataDir, invite }: AgentConfig,
  isTrial = false,
): HostIdentity | undefined {
  if (trust.kind === "dev") return undefined;
  return new HostIdentity(
    { dataDir, file: trust.file, invite },
    new KnownSignatures(new KeyVerifier()),
    isTrial,
  );
}

/** Throws `certificate_rejected` or `config_invalid`. */
export function establishTrust(config: AgentConfig, stored: HostIdentity | undefined): Trust {
  const loaded = stored ? storedIdentity(config, stored) : developIdentity(config);
  const { identity, credentials, warnings } = loaded;
  const judge: CertificateJudge = (peer, certificate) =>
    credentials.judge(peer, certificate, Date.now() as WallMillis);
  const judgeOwn = () => judge(identity.id, credentials.certificate ?? identity.certificate);
  return {
    stored,
    get identity() {
      const { certificate = identity.certificate, own, roots } = credentials;
      return { ...identity, certificate, zone: own?.zone ?? "", roots: roots.current };
    },
    credentials,
    warnings,
    mesh: meshOf(config, identity.trustDomain),
    revocations: credentials.revocations,
    checkPeer: peerCheck(judge),
    checkOwner: (peer, certificate, at) => {
      const verdict =
        at === undefined ? judge(peer, certificate) : credentials.judgePast(peer, certificate, at);
      if (!verdict.ok) return { ok: false, reason: verdict.reason, mayOffer: () => false };
      return {
        ok: true,
        mayOffer: (namespace, name) => mayOffer(verdict.certificate, namespace, name),
        mayDecide: (namespace, name) => permits(verdict.certificate.policies, namespace, name),
      };
    },
    refuseForeign: (workload) => {
      const [namespace = "", name = ""] = workload.split("/");
      // A node asks for each of its pods at each change, and judging its large certificate takes long.
      if (credentials.own && maySpeakFor(credentials.own, namespace, name)) return;
      const verdict = judgeOwn();
      if (!verdict.ok || maySpeakFor(verdict.certificate, namespace, name)) return;
      const { workloads, services } = verdict.certificate;
      const named = (workloads ?? services).join(", ") || "no workload";
      throw new GrapevineError(
        "forbidden",
        `the certificate of ${identity.name} permits calls as ${named}, not as ` +
          `${workload}; issue an identity with other --workloads`,
      );
    },
    refuseUncertified: (namespace, name) => {
      const verdict = judgeOwn();
      if (!verdict.ok || mayOffer(verdict.certificate, namespace, name)) return;
      const offered = verdict.certificate.services.join(", ") || "nothing";
      throw new GrapevineError(
        "forbidden",
        `the certificate of ${identity.name} permits it to offer ${offered}, not ` +
          `${namespace}/${name}; issue an identity with other --services`,
      );
    },
  };
}

type CertificateJudge = (peer: NodeId, certificate: Uint8Array) => CertificateVerdict;

/** Judges certificates of other members by the trusted roots at that time. */
export function certificateJudge(
  trusted: () => Pick<NodeIdentity, "trustDomain" | "roots">,
  revocations: Revocations,
  verifier: Verifier,
): CertificateJudge {
  const certificates = new KnownSignatures(verifier);
  return (peer, certificate) => {
    const { trustDomain, roots } = trusted();
    return checkCertificate(certificate, {
      peer,
      trustDomain,
      roots,
      verifier: certificates,
      revocations,
      wall: Date.now() as WallMillis,
    });
  };
}

export function peerCheck(judge: CertificateJudge): PeerCheck {
  return (peer, certificate) => {
    const verdict = judge(peer, certificate);
    return verdict.ok
      ? { ok: true, expiresWallMs: verdict.certificate.notAfter }
      : { ok: false, reason: verdict.reason };
  };
}

export function meshOf({ cluster, trust }: AgentConfig, trustDomain: string): string {
  const isNamed = trust.kind === "identity" && cluster !== CLUSTER_DEFAULT;
  return isNamed ? `${trustDomain}/${cluster}` : trustDomain;
}

function developIdentity(config: AgentConfig) {
  const { dataDir, name, nameGiven, zone, region, cluster } = config;
  const { identity, warnings } = developmentIdentity({
    dataDir,
    name: nameGiven ? name : claimDevName(name, dataDir).name,
    ...(zone === undefined ? {} : { zone }),
    ...(region === undefined ? {} : { region }),
    cluster,
  });
  const { id: self, trustDomain, roots: anchors, certificate } = identity;
  const node = { self, trustDomain, verifier: new KnownSignatures(new KeyVerifier()) };
  const nothing = { certificate: undefined, issuer: undefined, histories: [] };
  return {
    identity,
    warnings,
    credentials: new Credentials(node, { anchors, certificate }, nothing),
  };
}

function storedIdentity(
  config: AgentConfig,
  { credentials, seed, source, warnings }: HostIdentity,
) {
  const { self, certificate = new Uint8Array(), trustDomain, roots } = credentials;
  const verdict = credentials.judge(self, certificate, Date.now() as WallMillis);
  if (!verdict.ok) throw new GrapevineError("certificate_rejected", `${source}: ${verdict.reason}`);
  refuseContradictions(config, verdict.certificate, source);
  const identity = identityOf({ seed, certificate, trustDomain, roots: roots.current });
  return { identity, warnings, credentials };
}

/**
 * Reads the identity file again, and applies it. Returns false if nothing has changed. Throws if it is
 * invalid, or if it changes something that requires a restart.
 */
export function reloadIdentity(
  config: AgentConfig,
  { stored, credentials, identity }: Trust,
): boolean {
  const file = config.trust.kind === "identity" ? config.trust.file : undefined;
  if (stored === undefined || file === undefined) return false;
  if (stored.bundle === undefined && !existsSync(file)) return false;
  const bundle = readIdentityFile(file);
  const { certificate, roots, trustDomain, signer } = bundle;
  const isSame =
    Buffer.compare(certificate, stored.bundle?.certificate ?? new Uint8Array()) === 0 &&
    roots.join() === stored.bundle?.roots.join();
  // Compared before validation: an expired certificate must not block a reload of other settings.
  if (isSame) return false;
  const given = stored.givenBy(bundle);
  const { verifier } = credentials;
  const { current } = new Roots(
    trustDomain,
    given.anchors,
    verifier,
    credentials.roots.histories(),
  );
  const wall = Date.now() as WallMillis;
  const verdict = checkCertificate(certificate, {
    peer: signer.id,
    trustDomain,
    roots: current,
    verifier,
    wall,
  });
  if (!verdict.ok) throw new GrapevineError("certificate_rejected", `${file}: ${verdict.reason}`);
  const what = findFixedChange(verdict.certificate, identity);
  if (what !== "") {
    throw new GrapevineError(
      "identity_invalid",
      `${file} has a different ${what} from the running agent; renew the identity with ` +
        '"grapevine ca issue --renew", or restart the agent to use the new one',
    );
  }
  refuseContradictions(config, verdict.certificate, file);
  stored.bundle = bundle;
  credentials.replaceGiven(given, wall);
  return true;
}

/** What differs of the things that a running agent cannot change, in words; "" if nothing does. */
export function findFixedChange(certificate: Certificate, running: NodeIdentity): string {
  const fixed = [
    ["key", certificate.peer, running.id],
    ["name", certificate.name, running.name],
    ["region", certificate.region, running.region],
    ["trust domain", certificate.trustDomain, running.trustDomain],
  ];
  return fixed
    .filter(([, one, other]) => one !== other)
    .map(([word]) => word)
    .join(" and ");
}

/** Settings must match the certificate, otherwise all peers would refuse the agent. */
export function refuseContradictions(
  config: AgentConfig,
  { name, zone, region }: Pick<Certificate, "name" | "zone" | "region">,
  file: string,
): void {
  refuseOther("--name", config.nameGiven ? config.name : undefined, name, file);
  refuseOther("--zone", config.zone, zone, file);
  refuseOther("--region", config.region, region, file);
}

function refuseOther(
  flag: string,
  given: string | undefined,
  certified: string,
  file: string,
): void {
  if (given === undefined || certified === "" || given === certified) return;
  throw new GrapevineError(
    "config_invalid",
    `${flag} ${given} differs from "${certified}" in the certificate of ${file}; remove the ` +
      `setting, or issue an identity with ${flag} ${given}`,
  );
}
