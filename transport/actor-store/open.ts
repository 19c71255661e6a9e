/** Opens a store by its location. Each driver is loaded when it is first needed. */
import { randomBytes } from "node:crypto";
import { resolve } from "node:path";
import type {
  ActorStore,
  Done,
  Input,
  Operation,
  Output,
} from "../../core/actors/store/contract.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { Driver, NewStore, PostgresPool } from "./contract.ts";

const PLACE_CHARS = 12;

export function defaultLocation(env: Readonly<Record<string, string | undefined>>): string {
  return env["GRAPEVINE_STORE"] || "actors.db";
}

export function isPostgres(location: string): boolean {
  return /^postgres(?:ql)?:\/\//.test(location);
}

/** An active store with a random id. */
export function newStore(): NewStore {
  return { id: randomBytes(8).toString("hex"), status: "active", counterpart: "" };
}

/**
 * With `fresh`, creates the store unless it exists; its `id` then tells which has happened. Rejects
 * with store_missing, store_damaged, store_unavailable and the like.
 */
export async function openStore(
  location: string | PostgresPool,
  fresh?: NewStore,
): Promise<OpenStore> {
  if (
    typeof location === "string" ? isPostgres(location) : typeof location?.connect === "function"
  ) {
    const { openPostgres } = await import("./postgres.ts");
    return new OpenStore(await openPostgres(location, fresh));
  }
  if (typeof location !== "string" || /^(?:$|:memory:$|[a-z][\w+.-]*:\/\/)/i.test(location)) {
    const what = "a store is the path of a file, a postgres:// URL, or a Pool of the package pg";
    throw new GrapevineError("invalid_argument", what);
  }
  const { openSqlite } = await import("./sqlite.ts");
  return new OpenStore(await openSqlite(resolve(location), fresh));
}

export class OpenStore implements ActorStore, AsyncDisposable {
  /** Names the store for people. It contains no password. */
  readonly name: string;
  readonly id: string;
  readonly identity: string;
  readonly #driver: Driver;

  constructor(driver: Driver) {
    this.#driver = driver;
    this.name = driver.name;
    this.id = driver.id;
    this.identity = `${driver.id}@${driver.place.slice(0, PLACE_CHARS)}`;
  }

  run<Name extends Operation>(name: Name, input: Input<Name>): Promise<Output<Name>> {
    return this.#driver.run(name, input);
  }

  request<Name extends Operation>(name: Name, input: Input<Name>, done: Done<Output<Name>>): void {
    this.run(name, input).then(done, (cause: unknown) => {
      if (cause instanceof GrapevineError) done(cause);
      else
        done(
          new GrapevineError("internal", `${name} has failed on ${this.name}: ${cause}`, { cause }),
        );
    });
  }

  /** Rejects unless hosts can use the store. Returns warnings about its setup. */
  async checkServing(): Promise<GrapevineError[]> {
    await this.run("tokens", []);
    return (await this.#driver.risks()).map(
      (risk) => new GrapevineError("store_unsupported", risk),
    );
  }

  /** From now on, `page` shows the store as it is at this moment. */
  freeze(): Promise<void> {
    return this.#driver.freeze();
  }

  /** Resolves once a failover would keep all that could be read so far. */
  async awaitStandby(): Promise<void> {
    await this.#driver.awaitStandby?.();
  }

  close(): Promise<void> {
    return this.#driver.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
