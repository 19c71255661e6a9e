/** Connects enrolment, renewal and root rotation to the agent's planes, files and log. */
import { type Certificate, rightsOf, rootOf } from "../../core/trust/certificate.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { Millis } from "../../core/types.ts";
import { knownMeshOf, type Save } from "../../membership/trust/contract.ts";
import { Forgers } from "../../membership/trust/forgers.ts";
import { noticeOf, TrustLoop } from "../../membership/trust/trust-loop.ts";
import { OLDER_AGENTS_MAX, type TrustCondition } from "../../observe/report.ts";
import { systemRandom } from "../../transport/entropy.ts";
import { KeyVerifier } from "../../transport/identity/signing.ts";
import type { AuditDetails } from "../audit/entry.ts";
import { IdentityAdministration } from "../identity/administration.ts";
import { exchangeOf, proverOf } from "../identity/enrol.ts";
import { findOlderAgents } from "../identity/revocation-effects.ts";
import { findFixedChange } from "../identity/trust.ts";
import { trustData } from "../threads/thread-trust.ts";
import type { Parts } from "./parts.ts";

type Affected = Parts<
  | "config"
  | "liveConfig"
  | "log"
  | "events"
  | "audit"
  | "clock"
  | "trust"
  | "expiry"
  | "planes"
  | "dataPlane"
  | "node"
  | "gateways"
>;

export type Certificates = ReturnType<typeof openCertificates>;

/** Call it before the node boots. */
export function openCertificates(parts: Affected, isInformed: () => boolean) {
  const { trust, planes, node, clock, events } = parts;
  const { credentials, stored, identity } = trust;
  const forgers = new Forgers(() => KeyVerifier.failures);
  const { signer } = identity;
  const logger = parts.log.component("membership");
  const mesh = knownMeshOf(node, isInformed);
  const loop = new TrustLoop({
    credentials,
    mesh,
    clock,
    signer,
    forgers,
    random: systemRandom(),
    transport: planes.control,
    pause: (peer, forMs) => planes.control.pause(peer, forMs),
    exchange: exchangeOf(identity.privateKey.raw),
    meshName: trust.mesh,
    prover: stored && proverOf(stored),
    seeds: () => [...(stored?.seeds ?? []), ...parts.liveConfig.current.join],
    held: stored?.files.readHeld() ?? [],
    enrolments: stored?.enrolments ?? [],
    saveHeld: saving((held) => stored?.files.writeHeld(held)),
    saveCredentials: saving(() => stored?.save()),
    save: saving((enrolments) => stored?.files.writeEnrolments(enrolments)),
    objectTo: (certificate) => objectTo(certificate, parts),
    onChange: (what) => applyCredentials(parts, what),
    onSigned: (certificate, method) => {
      const { name: member, peer: memberId } = certificate;
      const detail = `by ${method}, until ${formatUtc(certificate.notAfter)}`;
      logger.info({ peer: memberId }, `certified ${member} ${detail}`);
      const type = method === "renewal" ? "certificate.renewed" : "certificate.issued";
      events.publish(type, { member, memberId, detail });
      parts.audit.record(type, { ...auditDetailsOf(certificate), method });
    },
    onRefused: ({ name, peer }, { reason }) =>
      logger.warn({ peer }, `did not certify ${name}: ${reason}`),
    onRenewalFailed: (reason) => logger.warn(`cannot renew this agent's certificate: ${reason}`),
    onMuted: (peer, name) => {
      logger.warn({ peer }, `${name} keeps sending bad signatures; it is ignored for a while`);
    },
  });
  node.control.setTrust(noticeOf(credentials));
  planes.control.intercept((listener) => loop.intercept(listener));
  const condition = () => ({
    ...trustCondition(loop, forgers, clock.now()),
    olderAgents: findOlderAgents(mesh, credentials, clock.wall()).slice(0, OLDER_AGENTS_MAX),
  });
  const policies = () => node.policies.store.objects();
  const sources = { loop, credentials, mesh, signer, policies, isDevelopment: identity.dev };
  return { loop, condition, administration: new IdentityAdministration(sources) };
}

function trustCondition(loop: TrustLoop, forgers: Forgers, now: Millis): TrustCondition {
  return {
    problem: loop.renewer.problem || loop.custody.problem,
    issuers: loop.issuers().filter(({ isLive }) => isLive).length,
    forgers: forgers.named(now),
  };
}

/** Connections stay open: peers receive a new certificate through them. */
export function applyCredentials(parts: Affected, what: "certificate" | "issuer" | "roots"): void {
  const { trust, planes, node, expiry, log, dataPlane, gateways, events, audit } = parts;
  const { identity, credentials } = trust;
  const { certificate, roots } = identity;
  // First, because the document tells the mesh that every thread here trusts a new root.
  dataPlane.update({ kind: "trust", trust: trustData(trust) });
  if (what === "certificate") {
    expiry.watch(identity);
    planes.control.renewCertificate(certificate);
    planes.links.renewCertificate(certificate);
    // The new certificate may permit other Gateways.
    void gateways.update();
    if (credentials.own) audit.record("certificate.installed", auditDetailsOf(credentials.own));
    const root = credentials.own && rootOf(credentials.own);
    log.root.info({ root }, `certificate renewed, valid until ${expiry.end}`);
  } else if (what === "roots") {
    log.root.info(`the trusted roots are now ${roots.join(", ")}`);
    events.publish("roots.changed", { detail: roots.join(", ") });
    audit.record("roots.changed", { roots: roots.join(", ") });
  } else {
    log.root.info("this agent has a new certificate as an issuer");
    audit.record("issuer.installed");
  }
  node.control.setTrust(noticeOf(credentials));
  node.renewCertificate(certificate);
  // If roots were removed, some connected peers may no longer be trusted.
  planes.control.recheck();
  planes.links.recheck();
}

function auditDetailsOf(certificate: Certificate): AuditDetails {
  const { name, peer: id, serial, notAfter } = certificate;
  const rights = Object.entries(rightsOf(certificate)).map(([right, list]) => [right, list.join()]);
  return { name, id, serial, notAfter: formatUtc(notAfter), ...Object.fromEntries(rights) };
}

function objectTo(certificate: Certificate, { trust, config }: Affected): string | undefined {
  const what = findFixedChange(certificate, trust.identity);
  if (what !== "") return `its new certificate has another ${what}; restart the agent`;
  const { zone } = certificate;
  const isOtherZone = zone !== "" && zone !== (config.zone ?? zone);
  return isOtherZone
    ? `its new certificate names the zone ${zone}; remove --zone, and restart the agent`
    : undefined;
}

/** Returns the message of what `write` throws. */
function saving<Value>(write: (value: Value) => void): Save<Value> {
  return (value) => {
    try {
      write(value);
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  };
}
