/**
 * Guards containers' ports on their host. A container must admit its host's addresses, because the agent dials from
 * them, and engines give those to other callers, too: Docker's proxy relays published ports, and connections between
 * networks are masqueraded. The rules follow from what the engine reports, so the agent cannot close the host's own ports.
 */
import { HOST_NAMESPACE, type PublishedPort } from "./contract.ts";
import { LoadedTable } from "./loaded-table.ts";
import { openNamespace } from "./namespaces.ts";
import { publishedTable } from "./rules.ts";

/** The ways into a container's namespace. */
export interface Exposure {
  readonly path: string;
  readonly addresses: readonly string[];
  readonly published: readonly PublishedPort[];
}

/** The agent has all namespaces verified at once, and one look at this table does for them all. */
const VERIFY_MS_MIN = 5_000;

export class PublishedGuard {
  readonly #name: string;
  #table: LoadedTable | undefined;
  #exposures: readonly Exposure[] = [];
  /** By path. */
  readonly #guarded = new Map<string, readonly number[]>();
  #verifiedAt = performance.now();

  constructor(tableName: string) {
    this.#name = tableName;
  }

  expose(exposures: readonly Exposure[]): void {
    this.#exposures = exposures;
    try {
      this.#load(false);
    } catch {
      // The next `guard` tries again, and its failure reaches the agent.
    }
  }

  /** Records the guarded ports of a namespace, for the next change of the rules. */
  note(path: string, ports: readonly number[]): void {
    if (ports.length === 0) this.#guarded.delete(path);
    else this.#guarded.set(path, ports);
  }

  /** With `verify`, the table is loaded anew if another program has removed it. */
  guard(path: string, ports: readonly number[], verify: boolean): void {
    if (ports.length === 0 && !this.#guarded.has(path)) return;
    this.note(path, ports);
    this.#load(verify);
  }

  #load(verify: boolean): void {
    this.#table ??= new LoadedTable(openNamespace(HOST_NAMESPACE), this.#name);
    const guarded = this.#exposures.flatMap(({ path, addresses, published }) =>
      (this.#guarded.get(path) ?? []).map((port) => ({
        ends: addresses.map((host) => ({ host, port })),
        published: published.filter(({ containerPort }) => containerPort === port),
      })),
    );
    if (guarded.length === 0) {
      this.#table.remove();
      return;
    }
    const isDue = verify && performance.now() - this.#verifiedAt >= VERIFY_MS_MIN;
    if (isDue) this.#verifiedAt = performance.now();
    const ends = guarded.flatMap((each) => each.ends);
    const published = guarded.flatMap((each) => each.published);
    this.#table.load(publishedTable(this.#name, ends, published), isDue);
  }
}
