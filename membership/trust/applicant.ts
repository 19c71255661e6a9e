/** The host's side of the exchange: it finds issuers and asks one after the other for a certificate. */
import { hash32 } from "../../core/hash.ts";
import type { Clock, Signer } from "../../core/seams.ts";
import { readIssuer } from "../../core/trust/issuer.ts";
import { signRequest } from "../../core/trust/request.ts";
import type { Prover } from "./attestor.ts";
import type { Exchange } from "./contract.ts";
import type { Credentials } from "./credentials.ts";
import type { KnownIssuer } from "./fleet.ts";
import { type Answer, encodeMessage, type Refusal, readAnswer, verifyRefusal } from "./messages.ts";

const GREETED_MAX = 16;

export interface ApplicantOptions {
  readonly credentials: Credentials;
  readonly clock: Clock;
  readonly signer: Signer;
  readonly exchange: Pick<Exchange, "ask" | "seal">;
  /** The trust domain, with the cluster if one is named. */
  readonly meshName: string;
  /** Issuers then sign nothing, and answer with the refusal "trial" if they would. */
  readonly isTrial?: boolean;
}

export interface Wish {
  readonly name: string;
  readonly isNameRequired: boolean;
}

export interface Greeting {
  readonly issuers: readonly KnownIssuer[];
  /** One for each address that gave no answer. */
  readonly failures: readonly string[];
}

export class Applicant {
  readonly #options: ApplicantOptions;

  constructor(options: ApplicantOptions) {
    this.#options = options;
  }

  /** `take` receives the statements of each answer, on which the validity of its issuers may depend. */
  greet(
    addresses: readonly string[],
    take: (statements: readonly Uint8Array[]) => void,
    done: (greeting: Greeting) => void,
  ): void {
    const { credentials, exchange, meshName } = this.#options;
    const question = encodeMessage({ kind: "hello", mesh: meshName, peer: credentials.self });
    const asked = [...new Set(addresses)].slice(0, GREETED_MAX);
    const issuers: KnownIssuer[] = [];
    const failures: string[] = [];
    let left = asked.length;
    if (left === 0) done({ issuers, failures });
    for (const address of asked) {
      exchange.ask(address, question, (reply) => {
        const answer = answerOf(reply);
        if (answer.kind === "hello") {
          take(answer.statements);
          issuers.push(...this.#verified(answer, address));
        } else
          failures.push(`${address}: ${answer.kind === "error" ? answer.reason : "no answer"}`);
        left -= 1;
        if (left === 0) done({ issuers, failures });
      });
    }
  }

  /** Calls `done` with a valid certificate of this node, or with why no issuer has given one. */
  apply(
    issuers: readonly KnownIssuer[],
    prover: Prover,
    wish: Wish,
    done: (result: Uint8Array | Refusal) => void,
  ): void {
    const waiting = this.#ordered(issuers, prover, wish.name);
    if (waiting.length === 0) {
      const none = issuers.length === 0 ? "no issuer is" : `no issuer for "${prover.method}" is`;
      const whom = prover.issuer === undefined ? none : "the issuer of the invite is not";
      done({ code: "busy", reason: `${whom} a member of the mesh` });
      return;
    }
    const refusals: Refusal[] = [];
    const next = () => {
      const issuer = waiting.shift();
      if (issuer === undefined) {
        const code = refusals.every((each) => each.code === "declined") ? "declined" : "busy";
        done({ code, reason: [...new Set(refusals.map(({ reason }) => reason))].join("; ") });
        return;
      }
      this.#ask(issuer, prover, wish, (result) => {
        if (result instanceof Uint8Array) return done(result);
        const refusal = {
          ...result,
          reason: `issuer ${issuer.certificate.name}: ${result.reason}`,
        };
        if (result.code === "trial") return done(refusal);
        // Another issuer may not have heard of the name's holder yet.
        if (result.code === "invalid" || result.code === "taken") return done(refusal);
        refusals.push(refusal);
        next();
      });
    };
    next();
  }

  /**
   * Hosts that want the same name ask the same issuer first, which gives it to only one of them. A host
   * also keeps to that issuer, so that the revocation of another does not affect it.
   */
  #ordered(issuers: readonly KnownIssuer[], prover: Prover, name: string): KnownIssuer[] {
    const { roots, own } = this.#options.credentials;
    const rank = ({ certificate: { key, authority }, isLive }: KnownIssuer) =>
      4 * Number(!isLive) +
      2 * Number(roots.isSuperseded(authority)) +
      Number(key !== own?.authority);
    const draw = ({ certificate }: KnownIssuer) => hash32(name + certificate.key);
    const sorted = issuers
      .filter(({ certificate }) => (prover.issuer ?? certificate.key) === certificate.key)
      .filter(({ certificate }) => prover.isFor?.(certificate) ?? true)
      .sort((one, other) => rank(one) - rank(other) || draw(one) - draw(other));
    const place = ({ certificate, address }: KnownIssuer) => certificate.key + address;
    return sorted.filter(
      (each, at) => sorted.findIndex((one) => place(one) === place(each)) === at,
    );
  }

  #ask(
    { certificate: { key }, address }: KnownIssuer,
    prover: Prover,
    wish: Wish,
    done: (result: Uint8Array | Refusal) => void,
  ): void {
    const { credentials, exchange, signer, clock, meshName, isTrial } = this.#options;
    const kind = isTrial === true ? "trial" : "request";
    const request = signRequest({ ...wish, method: prover.method, proof: prover.prove() }, signer);
    const sealed = exchange.seal(key, request);
    exchange.ask(address, encodeMessage({ kind, mesh: meshName, sealed }), (reply) => {
      const answer = answerOf(reply);
      const fail = (reason: string) => done({ code: "busy", reason });
      if (answer.kind === "error") return fail(answer.reason);
      if (answer.kind === "certificate") {
        const verdict = credentials.judge(signer.id, answer.bytes, clock.wall());
        return verdict.ok ? done(new Uint8Array(answer.bytes)) : fail(verdict.reason);
      }
      const isRefusal = answer.kind === "refusal";
      const refusal = isRefusal && verifyRefusal(answer.bytes, sealed, key, credentials.verifier);
      return refusal ? done(refusal) : fail("its answer is not signed");
    });
  }

  #verified({ issuers }: Answer & { kind: "hello" }, asked: string): KnownIssuer[] {
    const { credentials, clock } = this.#options;
    return issuers.flatMap(({ certificate: bytes, address }) => {
      const key = readIssuer(bytes)?.key;
      const certificate =
        key === undefined ? "" : credentials.judgeIssuer(key, bytes, clock.wall());
      if (typeof certificate === "string") return [];
      return [{ certificate, bytes, address: address || asked, isLive: true }];
    });
  }
}

function answerOf(reply: Uint8Array | string): Answer {
  return typeof reply === "string" ? { kind: "error", reason: reply } : readAnswer(reply);
}
