/**
 * Controls who may see individual requests on the dashboard: anyone who can use the agent's Unix socket.
 * The socket issues a code, valid for one use within a minute, that opens a session for the browser. Sessions
 * end when the agent stops.
 */
import { randomBytes } from "node:crypto";
import { evictOldest } from "../../core/collections/maps.ts";
import type { Clock } from "../../core/seams.ts";

const CODE_MS = 60_000;
const SESSION_MS = 12 * 60 * 60_000;
/** Of codes, and of sessions; the oldest make room. */
const KEPT_MAX = 100;

export class Sessions {
  /** Browsers send cookies to all ports of a host. */
  readonly #cookie: string;
  readonly #isOpen: boolean;
  readonly #clock: Pick<Clock, "now">;
  readonly #codes = new Map<string, number>();
  readonly #sessions = new Map<string, number>();

  /** `isOpen`: everyone may see everything, as in development. */
  constructor(agentName: string, isOpen: boolean, clock: Pick<Clock, "now">) {
    this.#cookie = `grapevine-${agentName}`;
    this.#isOpen = isOpen;
    this.#clock = clock;
  }

  newCode(): string {
    return this.#keep(this.#codes, CODE_MS);
  }

  /** The value of Set-Cookie; undefined if the code is invalid. */
  open(code: string): string | undefined {
    const isGood = this.#isKept(this.#codes, code);
    this.#codes.delete(code);
    if (!isGood) return undefined;
    const session = this.#keep(this.#sessions, SESSION_MS);
    const lifetime = `Max-Age=${SESSION_MS / 1_000}`;
    return `${this.#cookie}=${session}; ${lifetime}; Path=/; HttpOnly; SameSite=Strict`;
  }

  /** `cookies`: the Cookie header. */
  allows(cookies: string | undefined): boolean {
    if (this.#isOpen) return true;
    const pairs = (cookies ?? "").split(";").map((pair) => pair.trim().split("="));
    return pairs.some(([name, value = ""]) => {
      return name === this.#cookie && this.#isKept(this.#sessions, value);
    });
  }

  #keep(kept: Map<string, number>, forMs: number): string {
    const secret = randomBytes(24).toString("base64url");
    kept.set(secret, this.#clock.now() + forMs);
    evictOldest(kept, KEPT_MAX);
    return secret;
  }

  #isKept(kept: ReadonlyMap<string, number>, secret: string): boolean {
    return (kept.get(secret) ?? 0) > this.#clock.now();
  }
}
