/**
 * Renews the certificate of a running node through an issuer: at half of its life, as soon as an issuer has
 * moved to a newer root, or when it is no longer accepted.
 */
import type { Random } from "../../core/seams.ts";
import { type Certificate, grantOf, rootOf } from "../../core/trust/certificate.ts";
import { findExcess } from "../../core/trust/issuer.ts";
import type { Millis } from "../../core/types.ts";
import { backoffMs } from "../detector/backoff.ts";
import { Applicant, type ApplicantOptions } from "./applicant.ts";
import type { Prover } from "./attestor.ts";
import type { KnownIssuer } from "./fleet.ts";
import type { Refusal } from "./messages.ts";
import { applyInTurn, renewalOf } from "./obtain.ts";

const FIRST_RETRY_MS = 1_000;
const RETRY_MS_MAX = 60_000;
/** A short certificate is retried at least this often in its life. */
const RETRIES_PER_LIFE = 16;

export interface RenewerOptions extends ApplicantOptions {
  readonly random: Random;
  readonly prover: Prover | undefined;
  readonly issuers: () => readonly KnownIssuer[];
  /** Members to ask for issuers and certificates after a failure. */
  readonly addresses: () => readonly string[];
  readonly take: (statements: readonly Uint8Array[]) => void;
  /** Returns why the certificate cannot be used. */
  readonly adopt: (certificate: Uint8Array) => string | undefined;
  readonly onFailed: (reason: string) => void;
}

export class Renewer {
  readonly #options: RenewerOptions;
  readonly #applicant: Applicant;
  #prover: Prover | undefined;
  #notBefore = 0 as Millis;
  #failures = 0;
  #isAsking = false;
  #isForced = false;
  #failed: { readonly of: Certificate; readonly reason: string } | undefined;

  constructor(options: RenewerOptions) {
    this.#options = options;
    this.#applicant = new Applicant(options);
    this.#prover = options.prover;
  }

  proveWith(prover: Prover): void {
    this.#prover = prover;
  }

  /** Why the last attempt to renew the present certificate failed; "" if none has. */
  get problem(): string {
    const failed = this.#failed;
    return failed !== undefined && failed.of === this.#options.credentials.own ? failed.reason : "";
  }

  /** Renews at the next check, even if the certificate looks fine here. */
  force(): void {
    this.#isForced = true;
  }

  /** Renews at once, unless a request is under way. The caller paces its calls. */
  renewNow(): void {
    if (this.#isAsking) return;
    this.#isForced = true;
    this.#notBefore = 0 as Millis;
    this.check();
  }

  check(): void {
    const { credentials, clock, addresses, take } = this.#options;
    const { own } = credentials;
    if (own === undefined || this.#isAsking || clock.now() < this.#notBefore) return;
    const isValid = credentials.isValid(clock.wall());
    const issuers = this.#chooseIssuers(own, isValid);
    if (issuers === undefined) {
      this.#failed = undefined;
      return;
    }
    this.#isAsking = true;
    if (isValid && this.problem === "" && issuers.length > 0) {
      this.#apply(own, issuers);
      return;
    }
    this.#applicant.greet(addresses(), take, (greeting) => {
      if (credentials.own !== own) this.#finish(own, undefined);
      else this.#apply(own, [...issuers, ...greeting.issuers]);
    });
  }

  /** Undefined if no renewal is due. */
  #chooseIssuers(own: Certificate, isValid: boolean): readonly KnownIssuer[] | undefined {
    const { credentials, clock, issuers } = this.#options;
    const { roots } = credentials;
    if (!isValid) return issuers();
    // An issuer keeps the certificate of the authority, with which it can return after any outage.
    if (credentials.issuer !== undefined && own.delegation === undefined) return undefined;
    const isDue = this.#isForced || clock.wall() >= (own.notBefore + own.notAfter) / 2;
    if (own.delegation === undefined) {
      const isAble = ({ certificate }: KnownIssuer) => !findExcess(certificate, grantOf(own));
      return isDue ? nonEmpty(issuers().filter(isAble)) : undefined;
    }
    if (isDue) return issuers();
    if (!roots.isSuperseded(rootOf(own))) return undefined;
    const hasMoved = ({ certificate, isLive }: KnownIssuer) =>
      isLive && !roots.isSuperseded(certificate.authority);
    return nonEmpty(issuers().filter(hasMoved));
  }

  #apply(own: Certificate, issuers: readonly KnownIssuer[]): void {
    const { credentials, clock, adopt } = this.#options;
    const prover = this.#prover;
    const renewal = own.notAfter > clock.wall() ? renewalOf(credentials) : [];
    const provers = prover?.isRepeated ? [prover] : [...renewal, ...(prover ? [prover] : [])];
    const wish = { name: own.name, isNameRequired: true };
    applyInTurn(this.#applicant, issuers, provers, wish, (result: Uint8Array | Refusal) => {
      // An operator may have installed a certificate meanwhile.
      if (credentials.own !== own) this.#finish(own, undefined);
      else this.#finish(own, result instanceof Uint8Array ? adopt(result) : result.reason);
    });
  }

  #finish(own: Certificate, failure: string | undefined): void {
    const { clock, random, onFailed } = this.#options;
    const longestMs = Math.min(RETRY_MS_MAX, (own.notAfter - own.notBefore) / RETRIES_PER_LIFE);
    const pauseMs = backoffMs(FIRST_RETRY_MS, longestMs, this.#failures, random);
    this.#notBefore = (clock.now() + pauseMs) as Millis;
    this.#isAsking = false;
    this.#isForced = false;
    this.#failures = failure === undefined ? 0 : this.#failures + 1;
    if (failure !== undefined && failure !== this.problem) onFailed(failure);
    this.#failed = failure === undefined ? undefined : { of: own, reason: failure };
  }
}

function nonEmpty<Item>(items: readonly Item[]): readonly Item[] | undefined {
  return items.length === 0 ? undefined : items;
}
