/**
 * Watches the expiry of this agent's certificate, after which its peers refuse it. Warnings start
 * in the last third of its validity and repeat whenever half of the remaining time has passed. The
 * date is also a metric, and an agent with an expired certificate is not ready.
 */
import type { Logger } from "pino";
import { assert } from "../../core/assert.ts";
import type { Clock, Timer } from "../../core/seams.ts";
import { readCertificate } from "../../core/trust/certificate.ts";
import type { Millis } from "../../core/types.ts";
import type { NodeIdentity } from "../../transport/identity/node-identity.ts";
import type { MetricsRegistry } from "../telemetry/metrics.ts";

const WARNING_SHARE = 1 / 3;
const WARNING_INTERVAL_MS = 1_000;
/** Timers stop while the machine sleeps, but certificates still expire. */
const CHECK_INTERVAL_MS = 3_600_000;

export interface ExpiryOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly registry: MetricsRegistry;
}

export class Expiry {
  readonly #clock: Clock;
  readonly #logger: Logger;
  #remedy = "";
  #notAfter = 0;
  #lifetimeMs = 0;
  /** Wall-clock time of the next warning. */
  #warnAt = 0;
  #timer: Timer | undefined;

  constructor(identity: NodeIdentity, { clock, logger, registry }: ExpiryOptions) {
    this.#clock = clock;
    this.#logger = logger;
    const gauge = registry
      .gauge(
        "grapevine_certificate_expiry_timestamp_seconds",
        "When this agent's certificate expires, in Unix time.",
      )
      .with();
    const lifetime = registry
      .gauge(
        "grapevine_certificate_lifetime_seconds",
        "For how long this agent's certificate was issued.",
      )
      .with();
    registry.beforeScrape(() => {
      gauge.set(this.#notAfter / 1_000);
      lifetime.set(this.#lifetimeMs / 1_000);
    });
    this.watch(identity);
  }

  get isOver(): boolean {
    return this.#clock.wall() >= this.#notAfter;
  }

  /** ISO 8601. */
  get end(): string {
    return new Date(this.#notAfter).toISOString();
  }

  /** Watches the certificate of `identity` instead of the previous one. */
  watch({ certificate, dev }: NodeIdentity): void {
    const read = readCertificate(certificate);
    assert(read !== undefined, "an identity in use has a readable certificate");
    const { notBefore, notAfter } = read;
    this.#remedy = dev
      ? "restart the agent to get a new one"
      : read.delegation !== undefined
        ? 'no issuer has renewed it, and "grapevine status" says why'
        : 'renew it with "grapevine ca renew", or with "grapevine ca issue --renew", then run "grapevine reload"';
    this.#notAfter = notAfter;
    this.#lifetimeMs = notAfter - notBefore;
    this.#warnAt = notAfter - (notAfter - notBefore) * WARNING_SHARE;
    this.#timer?.cancel();
    this.#wait();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #wait(): void {
    const leftMs = Math.min(this.#warnAt, this.#notAfter) - this.#clock.wall();
    const delayMs = Math.max(0, Math.min(leftMs, CHECK_INTERVAL_MS));
    this.#timer = this.#clock.at((this.#clock.now() + delayMs) as Millis, () => this.#check());
  }

  #check(): void {
    const wall = this.#clock.wall();
    const { end } = this;
    if (this.isOver) {
      this.#logger.error(
        `this agent's certificate expired at ${end}, so its peers refuse it; ${this.#remedy}`,
      );
      return;
    }
    if (wall >= this.#warnAt) {
      this.#logger.warn(`this agent's certificate expires at ${end}; ${this.#remedy}`);
      this.#warnAt = wall + Math.max(WARNING_INTERVAL_MS, (this.#notAfter - wall) / 2);
    }
    this.#wait();
  }
}
