/**
 * The identity of this agent, and the checks of other members' certificates for connections and
 * documents. All use the same trust domain and roots.
 */

import { GrapevineError } from "../../core/errors.ts";
import type { Verifier } from "../../core/seams.ts";
import { checkCertificate, mayOffer, maySpeakFor, permits } from "../../core/trust/certificate.ts";
import { Revocations } from "../../core/trust/revocations.ts";
import type { NodeId, WallMillis } from "../../core/types.ts";
import type { OwnerCheck } from "../../membership/directory/document-codec.ts";
import { readBundle } from "../../transport/identity/bundle.ts";
import { KnownSignatures } from "../../transport/identity/known-signatures.ts";
import {
  developmentIdentity,
  loadIdentity,
  type NodeIdentity,
} from "../../transport/identity/node-identity.ts";
import type { PeerCheck } from "../../transport/identity/peer-check.ts";
import { claimDevName } from "../../transport/storage/dev-host.ts";
import { type AgentConfig, CLUSTER_DEFAULT } from "../config/config.ts";

export interface Trust {
  /** A renewal replaces the certificate and the roots, never the key. */
  readonly identity: NodeIdentity;
  /** Switches to `renewal`, as returned by readRenewal. */
  renew(renewal: NodeIdentity): void;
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

/** Throws `identity_missing`, `identity_invalid`, `certificate_rejected` or `config_invalid`. */
export function establishTrust(config: AgentConfig, verifier: Verifier): Trust {
  const loaded =
    config.trust.kind === "dev" ? developIdentity(config) : readIdentity(config, config.trust.file);
  const { warnings } = loaded;
  let { identity } = loaded;
  const revocations = new Revocations(() => {
    const { trustDomain, roots } = identity;
    return { trustDomain, roots, verifier };
  });
  const judge = certificateJudge(() => identity, revocations, verifier);
  return {
    get identity() {
      return identity;
    },
    renew: (renewal) => {
      identity = renewal;
    },
    warnings,
    mesh: meshOf(config, identity),
    revocations,
    checkPeer: peerCheck(judge),
    checkOwner: (peer, certificate, at) => {
      const verdict = judge(peer, certificate, at);
      if (!verdict.ok) return { ok: false, reason: verdict.reason, mayOffer: () => false };
      return {
        ok: true,
        mayOffer: (namespace, name) => mayOffer(verdict.certificate, namespace, name),
        mayDecide: (namespace, name) => permits(verdict.certificate.policies, namespace, name),
      };
    },
    refuseForeign: (workload) => {
      const verdict = judge(identity.id, identity.certificate);
      const [namespace = "", name = ""] = workload.split("/");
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
      const verdict = judge(identity.id, identity.certificate);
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

type CertificateJudge = ReturnType<typeof certificateJudge>;

/** Judges certificates of other members by the trusted roots at that time. */
export function certificateJudge(
  trusted: () => Pick<NodeIdentity, "trustDomain" | "roots">,
  revocations: Revocations,
  verifier: Verifier,
) {
  const certificates = new KnownSignatures(verifier);
  return (peer: NodeId, certificate: Uint8Array, wall = Date.now() as WallMillis) => {
    const { trustDomain, roots } = trusted();
    return checkCertificate(certificate, {
      peer,
      trustDomain,
      roots,
      verifier: certificates,
      revocations,
      wall,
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

function meshOf({ cluster, trust }: AgentConfig, { trustDomain }: NodeIdentity): string {
  const isNamed = trust.kind === "identity" && cluster !== CLUSTER_DEFAULT;
  return isNamed ? `${trustDomain}/${cluster}` : trustDomain;
}

function developIdentity(config: AgentConfig) {
  const { dataDir, name, nameGiven, zone, region, cluster } = config;
  return developmentIdentity({
    dataDir,
    name: nameGiven ? name : claimDevName(name, dataDir).name,
    ...(zone === undefined ? {} : { zone }),
    ...(region === undefined ? {} : { region }),
    cluster,
  });
}

/**
 * Reads the identity file again; undefined if nothing has changed. Throws if it is invalid, or if
 * it changes something that requires a restart.
 */
export function readRenewal(config: AgentConfig, trust: Trust): NodeIdentity | undefined {
  if (config.trust.kind === "dev" || trust.identity.dev) return undefined;
  const { file } = config.trust;
  const former = trust.identity;
  const { certificate, roots } = readBundle(file);
  const isSame =
    Buffer.compare(certificate, former.certificate) === 0 && roots.join() === former.roots.join();
  // Compared before validation: an expired certificate must not block a reload of other settings.
  if (isSame) return undefined;
  const { identity } = loadIdentity(file);
  const fixed = [
    ["key", "id"],
    ["name", "name"],
    ["region", "region"],
    ["trust domain", "trustDomain"],
  ] as const;
  const changed = fixed.filter(([, field]) => identity[field] !== former[field]);
  if (changed.length > 0) {
    const what = changed.map(([word]) => word).join(" and ");
    throw new GrapevineError(
      "identity_invalid",
      `${file} has a different ${what} from the running agent; renew the identity with ` +
        '"grapevine ca issue --renew", or restart the agent to use the new one',
    );
  }
  refuseContradictions(config, identity, file);
  return identity;
}

function readIdentity(config: AgentConfig, file: string) {
  const loaded = loadIdentity(file);
  refuseContradictions(config, loaded.identity, file);
  return loaded;
}

/** Settings must match the certificate, otherwise all peers would refuse the agent. */
function refuseContradictions(
  config: AgentConfig,
  { name, zone, region }: NodeIdentity,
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
