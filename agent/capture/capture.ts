/**
 * Takes the calls that programs make in network namespaces into the mesh. It is told the wanted state, and keeps
 * sockets and rules in line with it. The listener that accepts a call identifies the caller: no address, user
 * id or header is consulted.
 */
import { networkInterfaces } from "node:os";
import { haveSameItems } from "../../core/collections/reuse.ts";
import type { NetworkNamespace } from "../../transport/capture/contract.ts";
import { isAddress, isPort } from "../../transport/capture/rules.ts";
import { type CaptureTarget, isSameTarget } from "../listeners/captured-targets.ts";
import { Sequencer } from "../sequencer.ts";
import { CapturedNamespace, type NamespaceSeams, problemOf } from "./captured-namespace.ts";
import { isGuarding, type NamespaceState, type WantedCapture } from "./wanted.ts";

export interface CaptureOptions extends NamespaceSeams {
  /** Resolves once all threads know the targets. */
  readonly tellTargets: (targets: readonly CaptureTarget[]) => Promise<void>;
  readonly onState: (state: NamespaceState) => void;
}

const RETRY_MS = 1_000;
/** A firewall that reloads may remove all rules. */
const VERIFY_MS = 15_000;

export class Capture {
  readonly #options: CaptureOptions;
  readonly #sequencer = new Sequencer();
  readonly #timer = setInterval(() => this.#onTick(), RETRY_MS).unref();
  /** By path. */
  readonly #namespaces = new Map<string, CapturedNamespace>();
  /** No longer wanted, but their rules are still there. */
  readonly #leaving = new Map<string, CapturedNamespace>();
  #cleared = new Set<string>();
  #wanted: WantedCapture | undefined;
  #queued: Promise<void> | undefined;
  #targets: readonly CaptureTarget[] = [];
  #givenTargets: readonly CaptureTarget[] | undefined;
  #targetsVersion = 0;
  /** Threads still know targets that are no longer captured. */
  #hasStaleTargets = false;
  #guardText = "";
  #problem = "";
  #verifiedAt = performance.now();
  #isEnding = false;

  constructor(options: CaptureOptions) {
    this.#options = options;
  }

  /** Resolves once it has been tried; what has failed shows in `states`, and is tried again. */
  set(wanted: WantedCapture): Promise<void> {
    this.#wanted = wanted;
    return this.#schedule();
  }

  /** The namespaces that are mounted in a folder such as /run/netns. Those at `known` paths are only listed. */
  survey(folder: string, known: readonly string[] = []): Promise<NetworkNamespace[]> {
    return this.#options.parent.ask({ kind: "survey", folder, known });
  }

  /** Why servers do not see the addresses of their callers; "" if they do. */
  get callerProblem(): string {
    return this.#options.parent.callerProblem ?? "";
  }

  states(): NamespaceState[] {
    const states = [...this.#namespaces.values()].map(({ state }) => state);
    const problem = this.#problem;
    return problem === "" ? states : states.map((each) => ({ ...each, state: "failed", problem }));
  }

  /** Keeps serving, but with "Connection: close", so that few connections are left when it stops. */
  retire(): void {
    for (const each of this.#all) each.retire();
  }

  /** For an agent that leaves. The rules stay, so calls go to its successor, or wait for one. */
  stopListening(): Promise<void> {
    return this.#end((each) => {
      each.retire();
      return each.stopListening();
    });
  }

  /** The same, and resolves once the open connections have ended. */
  async drain(): Promise<void> {
    await this.stopListening();
    await Promise.all(this.#all.map((each) => each.drained()));
  }

  /** Removes all rules for good, once open connections have drained. Calls then bypass the mesh. */
  async clear(): Promise<void> {
    await this.#end((each) => each.release());
    await problemOf(this.#options.parent.ask({ kind: "guard", addresses: [] }));
    await Promise.all(this.#all.map((each) => each.drained().then(() => each.removeRules())));
  }

  /** Aborts open connections, and leaves the rules as they are. */
  close(): Promise<void> {
    return this.#end((each) => each.close());
  }

  get #all(): CapturedNamespace[] {
    return [...this.#namespaces.values(), ...this.#leaving.values()];
  }

  async #end(step: (namespace: CapturedNamespace) => Promise<void>): Promise<void> {
    this.#isEnding = true;
    clearInterval(this.#timer);
    await this.#sequencer.run("", () => Promise.all(this.#all.map(step)));
  }

  #onTick(): void {
    const isDue = performance.now() - this.#verifiedAt >= VERIFY_MS;
    const isUnfinished = this.#hasStaleTargets || this.#problem !== "" || this.#leaving.size > 0;
    if (
      isDue ||
      isUnfinished ||
      this.states().some(({ state }) => state === "waiting" || state === "failed")
    ) {
      void this.#schedule();
    }
  }

  /** Changes that arrive while one is applied form the next batch. */
  #schedule(): Promise<void> {
    this.#queued ??= Promise.resolve().then(() =>
      this.#sequencer.run("", async () => {
        this.#queued = undefined;
        if (this.#wanted !== undefined && !this.#isEnding) await this.#reconcile(this.#wanted);
      }),
    );
    return this.#queued;
  }

  async #reconcile(wanted: WantedCapture): Promise<void> {
    const verify = performance.now() - this.#verifiedAt >= VERIFY_MS;
    if (verify) this.#verifiedAt = performance.now();
    const targetsProblem = await problemOf(this.#setTargets(wanted.targets));
    const hosts = wanted.namespaces.some(isGuarding) ? hostAddresses() : [];
    // The programs of a new namespace are about to make their first calls.
    const isKnown = ({ path }: { path: string }) => Number(this.#namespaces.has(path));
    const inOrder = wanted.namespaces.toSorted((one, other) => isKnown(one) - isKnown(other));
    const applied = inOrder.map(async (each) => {
      const known = this.#namespaces.get(each.path) ?? this.#leaving.get(each.path);
      const namespace = known ?? new CapturedNamespace(each, this.#options);
      this.#leaving.delete(each.path);
      this.#cleared.delete(each.path);
      this.#namespaces.set(each.path, namespace);
      const former = namespace.state;
      await namespace.apply(each, hosts, this.#targetsVersion, verify);
      if (namespace.state.problem !== former.problem) this.#options.onState(namespace.state);
    });
    await Promise.all(applied);
    await this.#releaseOthers(wanted);
    const guardProblem = await problemOf(this.#guard(wanted, verify));
    this.#problem = targetsProblem || guardProblem;
  }

  async #setTargets(given: readonly CaptureTarget[]): Promise<void> {
    const { parent, tellTargets } = this.#options;
    const former = this.#givenTargets;
    if (former === given || (former !== undefined && haveSameItems(former, given, isSameTarget))) {
      this.#givenTargets = given;
      if (this.#hasStaleTargets) await tellTargets(this.#targets);
      this.#hasStaleTargets = false;
      return;
    }
    // The parent would refuse all because of one.
    const targets = given.filter(({ address, port }) => isAddress(address) && isPort(port));
    // After a failure, it is not known which targets the threads have.
    this.#givenTargets = undefined;
    // Until the rules have changed, connections arrive for the former targets, too.
    const stale = withoutEndsOf(this.#targets, targets);
    this.#hasStaleTargets = stale.length > 0;
    await tellTargets([...stale, ...targets]);
    const endOf = ({ address, port }: CaptureTarget) => ({ host: address, port });
    const refused = targets.filter(({ isRefused }) => isRefused).map(endOf);
    await parent.ask({ kind: "targets", targets: targets.map(endOf), refused });
    this.#givenTargets = given;
    this.#targets = targets;
    this.#targetsVersion += 1;
  }

  async #releaseOthers({ namespaces, released = [] }: WantedCapture): Promise<void> {
    const paths = new Set(namespaces.map(({ path }) => path));
    for (const [path, namespace] of this.#namespaces) {
      if (paths.has(path)) continue;
      this.#namespaces.delete(path);
      this.#leaving.set(path, namespace);
      await namespace.release();
    }
    for (const path of released) {
      if (paths.has(path) || this.#cleared.has(path) || this.#leaving.has(path)) continue;
      this.#leaving.set(path, new CapturedNamespace({ path, name: path }, this.#options));
    }
    this.#cleared = new Set(released.filter((path) => !paths.has(path)));
    for (const [path, namespace] of this.#leaving) {
      if (!namespace.isDrained) continue;
      if ((await problemOf(namespace.removeRules())) === "") this.#leaving.delete(path);
    }
  }

  async #guard(wanted: WantedCapture, verify: boolean): Promise<void> {
    const { guardedAddresses: addresses, closedAddresses: closed } = wanted;
    const text = JSON.stringify([addresses, closed]);
    if (addresses === undefined || (text === this.#guardText && !verify)) return;
    this.#guardText = "";
    await this.#options.parent.ask({ kind: "guard", addresses, closed });
    this.#guardText = text;
  }
}

function withoutEndsOf(
  targets: readonly CaptureTarget[],
  others: readonly CaptureTarget[],
): CaptureTarget[] {
  const same = new Set(others);
  const replaced = targets.filter((target) => !same.has(target));
  if (replaced.length === 0) return [];
  const ends = new Set(others.map(({ address, port }) => `${address} ${port}`));
  return replaced.filter(({ address, port }) => !ends.has(`${address} ${port}`));
}

function hostAddresses(): string[] {
  const all = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  return [...new Set(all.filter(({ internal }) => !internal).map(({ address }) => address))].sort();
}
