/**
 * Gets a valid certificate for a node that has none, before it joins: the one that the mesh holds for it,
 * a renewal under the present root, or a new one for its proof.
 */
import { readCertificate, rootOf } from "../../core/trust/certificate.ts";
import { readHistory } from "../../core/trust/roots.ts";
import type { WallMillis } from "../../core/types.ts";
import { Applicant, type ApplicantOptions, type Wish } from "./applicant.ts";
import { type Prover, renewalProver } from "./attestor.ts";
import type { Credentials } from "./credentials.ts";
import type { KnownIssuer } from "./fleet.ts";
import type { Refusal } from "./messages.ts";

export interface ObtainOptions extends ApplicantOptions {
  /** HOST:PORT of members. */
  readonly addresses: readonly string[];
  readonly prover: Prover | undefined;
  readonly wish: Wish;
}

/** Makes one attempt. Calls `done` with undefined once the credentials are valid. */
export function obtainCertificate(
  options: ObtainOptions,
  done: (refusal: Refusal | undefined) => void,
): void {
  const { credentials, clock, addresses, prover, wish } = options;
  const applicant = new Applicant(options);
  const take = (statements: readonly Uint8Array[]) =>
    adoptOwn(credentials, statements, clock.wall());
  applicant.greet(addresses, take, ({ issuers, failures }) => {
    if (credentials.isValid(clock.wall())) return done(undefined);
    if (failures.length > 0 && issuers.length === 0) {
      return done({ code: "busy", reason: failures.join("; ") });
    }
    const isRenewable = (credentials.own?.notAfter ?? 0) > clock.wall();
    const provers = [...(isRenewable ? renewalOf(credentials) : []), ...(prover ? [prover] : [])];
    applyInTurn(applicant, issuers, provers, wish, (result) => {
      if (!(result instanceof Uint8Array)) return done(result);
      credentials.certificate = result;
      done(undefined);
    });
  });
}

export function renewalOf({ certificate }: Credentials): Prover[] {
  return certificate === undefined ? [] : [renewalProver(certificate)];
}

/** Goes on to the next proof only if an issuer calls the one before invalid. */
export function applyInTurn(
  applicant: Applicant,
  issuers: readonly KnownIssuer[],
  [prover, ...others]: readonly Prover[],
  wish: Wish,
  done: (result: Uint8Array | Refusal) => void,
): void {
  if (prover === undefined) {
    done({ code: "invalid", reason: "it is no longer valid, and this host has no invite" });
    return;
  }
  applicant.apply(issuers, prover, wish, (result) => {
    const isInvalid = !(result instanceof Uint8Array) && result.code === "invalid";
    if (isInvalid && others.length > 0) applyInTurn(applicant, issuers, others, wish, done);
    else done(result);
  });
}

/**
 * Takes the histories, and whichever certificates improve on those of a node that is not running. It
 * cannot know whether its peers trust a new root, so it moves to one only if it must.
 */
export function adoptOwn(
  credentials: Credentials,
  statements: readonly Uint8Array[],
  wall: WallMillis,
): void {
  for (const bytes of statements) {
    if (readHistory(bytes) !== undefined) credentials.roots.take(bytes);
    const { own } = credentials;
    const offered = readCertificate(bytes);
    if (offered === undefined || offered.peer !== credentials.self) continue;
    const mayMove =
      own === undefined || rootOf(own) === rootOf(offered) || !credentials.isValid(wall);
    if (mayMove && credentials.isBetter(bytes, wall))
      credentials.certificate = new Uint8Array(bytes);
  }
}
