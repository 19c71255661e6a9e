/** Obtains a certificate before the agent starts, if it has no valid one. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { GrapevineError } from "../../core/errors.ts";
import type { Invite } from "../../core/trust/invite.ts";
import { formatUtc } from "../../core/trust/utc.ts";
import type { WallMillis } from "../../core/types.ts";
import { matchesWildcard } from "../../core/wildcard.ts";
import { backoffMs } from "../../membership/detector/backoff.ts";
import { inviteProver, type Prover } from "../../membership/trust/attestor.ts";
import type { Exchange } from "../../membership/trust/contract.ts";
import type { Refusal } from "../../membership/trust/messages.ts";
import { obtainCertificate } from "../../membership/trust/obtain.ts";
import { SystemClock } from "../../transport/clock.ts";
import { askAgent } from "../../transport/control/exchange.ts";
import { openSealed, sealFor } from "../../transport/crypto/sealed-box.ts";
import { systemRandom } from "../../transport/entropy.ts";
import { publicKeyOf } from "../../transport/identity/node-id.ts";
import { KeySigner } from "../../transport/identity/signing.ts";
import type { AgentConfig } from "../config/config.ts";
import type { HostIdentity } from "./host-identity.ts";
import { meshOf, refuseContradictions } from "./trust.ts";

const FIRST_RETRY_MS = 500;
const RETRY_MS_MAX = 10_000;

/** `secretKey`: seed and public key; a host that is not running needs none, because it is no issuer. */
export function exchangeOf(secretKey?: Uint8Array): Exchange {
  return {
    ask: (address, question, done) => void askAgent(address, question).then(done),
    seal: (recipient, plain) => sealFor(publicKeyOf(recipient) as Uint8Array, plain),
    open: (sealed) => secretKey && openSealed(sealed, secretKey),
  };
}

export function proverOf({ invite, credentials }: HostIdentity): Prover | undefined {
  if (invite === undefined || invite instanceof GrapevineError) return undefined;
  return inviteProver(invite.bytes, invite.secret, credentials.self);
}

/** Throws for what is wrong with the invite as far as the host can tell, before it is used up. */
export function checkInvite(
  config: AgentConfig,
  { invite, credentials }: HostIdentity,
): Invite | undefined {
  if (invite instanceof GrapevineError && invite.short !== "identity_missing") throw invite;
  if (invite === undefined || invite instanceof GrapevineError) return undefined;
  const { notAfter, names, zone, region, trustDomain } = invite.invite;
  if (notAfter <= Date.now()) throw refused(`the invite expired at ${formatUtc(notAfter)}`);
  if (trustDomain !== credentials.trustDomain) {
    throw refused(
      `the invite is for "${trustDomain}", but this host belongs to "${credentials.trustDomain}"`,
    );
  }
  if (config.nameGiven && !matchesWildcard(names, config.name)) {
    throw new GrapevineError(
      "config_invalid",
      `--name ${config.name} does not match ${names} in the invite; change or remove the setting`,
    );
  }
  refuseContradictions(config, { name: "", zone, region }, "the invite");
  return invite.invite;
}

/**
 * Resolves once the host has a valid certificate, or knows that the mesh holds none for it. With an invite,
 * it waits for an issuer for `timeoutMs`, and throws `certificate_rejected` if one refuses for good.
 * `peers`: HOST:PORT of the members that it remembers.
 */
export async function enrol(
  config: AgentConfig,
  host: HostIdentity,
  peers: readonly string[],
  logger: Logger,
  timeoutMs = Infinity,
): Promise<void> {
  const { credentials } = host;
  if (credentials.isValid(Date.now() as WallMillis)) return;
  const { own } = credentials;
  const dueAt = performance.now() + timeoutMs;
  const options = applicationOf(config, host, peers);
  const attempt = (prover: Prover | undefined) =>
    new Promise<Refusal | undefined>((resolve) =>
      obtainCertificate({ ...options, prover }, resolve),
    );
  // The mesh may hold a certificate for a host that was off, which then needs no invite.
  let isObtained = own !== undefined && (await attempt(undefined)) === undefined;
  const random = systemRandom();
  for (let failures = 0, said = ""; !isObtained; failures += 1) {
    if (checkInvite(config, host) === undefined) return;
    const refusal = await attempt(proverOf(host));
    isObtained = refusal === undefined;
    if (refusal === undefined) break;
    const { code, reason } = refusal;
    if (code === "invalid" || code === "declined") throw refused(reason);
    const leftMs = dueAt - performance.now();
    if (leftMs <= 0) {
      const what = `could not enrol within ${timeoutMs / 1_000} s: ${reason}`;
      throw new GrapevineError("not_joined", `${what}; try again, or raise joinTimeoutMs`);
    }
    if (reason !== said) logger.warn(`cannot enrol yet, and will keep trying: ${reason}`);
    said = reason;
    await sleep(Math.min(leftMs, backoffMs(FIRST_RETRY_MS, RETRY_MS_MAX, failures, random)));
  }
  host.save();
  const { name, notAfter } = credentials.own ?? { notAfter: 0 };
  logger.info(`obtained a certificate for ${name}, valid until ${formatUtc(notAfter)}`);
}

/**
 * Asks the issuers whether they would enrol the host, without using up its invite. Returns what the operator
 * should know, and throws `certificate_rejected` where enrol would.
 */
export async function tryEnrolment(config: AgentConfig, host: HostIdentity): Promise<string> {
  const options = { ...applicationOf(config, host, []), prover: proverOf(host), isTrial: true };
  const refusal = await new Promise<Refusal | undefined>((resolve) =>
    obtainCertificate(options, resolve),
  );
  if (refusal === undefined)
    return "this host has no valid certificate, but the mesh holds one for it";
  const { code, reason } = refusal;
  if (code === "invalid" || code === "declined") throw refused(reason);
  const plan = "this host has no valid certificate, and will enrol with its invite";
  if (code === "trial") return plan;
  if (code === "taken") return `${plan} only once its name is free: ${reason}`;
  return `${plan}; no issuer has confirmed that the invite is unused and not revoked: ${reason}`;
}

function applicationOf(config: AgentConfig, host: HostIdentity, peers: readonly string[]) {
  const { credentials } = host;
  return {
    credentials,
    clock: new SystemClock(),
    signer: new KeySigner(host.seed),
    exchange: exchangeOf(),
    meshName: meshOf(config, credentials.trustDomain),
    addresses: [...host.seeds, ...config.join, ...peers],
    wish: {
      name: config.nameGiven ? config.name : (credentials.own?.name ?? config.name),
      isNameRequired: config.nameGiven,
    },
  };
}

function refused(reason: string): GrapevineError {
  return new GrapevineError(
    "certificate_rejected",
    `cannot enrol: ${reason}; create another invite with "grapevine ca invite"`,
  );
}
