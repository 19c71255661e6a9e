/**
 * The workloads of this host. Their programs identify themselves with a password in the URL of their proxy.
 * It is stored unhashed, next to the agent's key, so that it can be printed again and survives restarts.
 */
import { randomBytes } from "node:crypto";
import { GrapevineError } from "../../core/errors.ts";
import { parseServiceName, serviceKey } from "../../core/names.ts";
import type { ProxyUser } from "../../core/router/front.ts";
import type { AgentState } from "../../transport/storage/state.ts";
import { Sequencer } from "../sequencer.ts";

/** What a program sends to the proxy to identify its workload. */
export interface Credentials {
  readonly user: string;
  readonly password: string;
}

const PASSWORD_BYTES = 24;
const WORKLOADS_MAX = 1_000;
/** Including those that only claim a name, which are remembered because each request repeats it. */
const USERS_MAX = 2 * WORKLOADS_MAX;
/** Enough for the longest name with a password. Anything longer is ignored, not remembered. */
const AUTHORIZATION_CHARS_MAX = 512;

export interface WorkloadsOptions {
  readonly state: Pick<AgentState, "workloads" | "putWorkloads">;
  /** Throws `forbidden` if this agent's certificate does not permit it to represent the workload. */
  readonly refuseForeign: (workload: string) => void;
}

export class Workloads {
  readonly #options: WorkloadsOptions;
  #passwords: ReadonlyMap<string, string>;
  /** Each change contains those before it. */
  readonly #sequencer = new Sequencer();
  /** Users by what their programs send in Proxy-Authorization. */
  readonly #byToken = new Map<string, ProxyUser | undefined>();

  constructor(options: WorkloadsOptions) {
    this.#options = options;
    this.#passwords = new Map(Object.entries(options.state.workloads()));
    this.#index();
  }

  /** "NAMESPACE/NAME", sorted. */
  list(): readonly string[] {
    return [...this.#passwords.keys()].sort();
  }

  /** Idempotent; rejects with `forbidden` if the agent may not represent the workload. */
  async add(workload: string): Promise<Credentials> {
    this.#options.refuseForeign(workload);
    return await this.#sequencer.run("", () => this.#add(workload));
  }

  /** Rejects with `not_found`. */
  remove(workload: string): Promise<void> {
    return this.#sequencer.run("", async () => {
      const rest = new Map(this.#passwords);
      if (!rest.delete(workload)) {
        throw new GrapevineError("not_found", `no workload ${workload} on this agent`);
      }
      await this.#save(rest);
    });
  }

  async #add(workload: string): Promise<Credentials> {
    const user = userOf(workload);
    const known = this.#passwords.get(workload);
    if (known !== undefined) return { user, password: known };
    if (this.#passwords.size >= WORKLOADS_MAX) {
      const message = `this agent has ${WORKLOADS_MAX} workloads, which is the limit; remove one first`;
      throw new GrapevineError("too_large", message);
    }
    const password = randomBytes(PASSWORD_BYTES).toString("hex");
    await this.#save(new Map(this.#passwords).set(workload, password));
    return { user, password };
  }

  /**
   * The user with this value of Proxy-Authorization; undefined if it names no service. Without the
   * password of a workload, the name is kept as a claim.
   */
  identify(authorization: string): ProxyUser | undefined {
    if (authorization.length > AUTHORIZATION_CHARS_MAX) return undefined;
    const [, token = ""] = /^basic +(\S+)$/i.exec(authorization) ?? [];
    if (!this.#byToken.has(token)) {
      if (this.#byToken.size >= USERS_MAX) this.#index();
      this.#byToken.set(token, claimIn(token));
    }
    return this.#byToken.get(token);
  }

  async #save(passwords: ReadonlyMap<string, string>): Promise<void> {
    await this.#options.state.putWorkloads(Object.fromEntries(passwords));
    this.#passwords = passwords;
    this.#index();
  }

  #index(): void {
    this.#byToken.clear();
    for (const [service, password] of this.#passwords) {
      const token = Buffer.from(`${userOf(service)}:${password}`).toString("base64");
      this.#byToken.set(token, { service, isAuthenticated: true });
    }
  }
}

/** "shop.orders": a slash would have to be escaped in the URL, and not every client decodes it. */
function userOf(workload: string): string {
  return workload.replace("/", ".");
}

/** "cart", "shop.cart" and "shop/cart" name a service. */
function claimIn(token: string): ProxyUser | undefined {
  const [user = ""] = Buffer.from(token, "base64").toString().split(":");
  const name = parseServiceName(user.replace(".", "/"));
  if (name === undefined) return undefined;
  return { service: serviceKey(name.namespace, name.name), isAuthenticated: false };
}
