/**
 * What operators decide, on one simulated agent: it takes their commands as the daemon does, keeps
 * policies and revocations on its disk, and reports its newest versions to the trace.
 */
import { Revocations } from "../../core/trust/revocations.ts";
import type { WallMillis } from "../../core/types.ts";
import { acceptPolicy, readPolicy } from "../../membership/policies/statement.ts";
import { RevocationExchange } from "../../membership/revocations/exchange.ts";
import { REVOCATIONS } from "../trace.ts";
import type { SimAgent } from "./agent.ts";
import { keyOfPolicy } from "./operator.ts";

export class Rules {
  readonly exchange: RevocationExchange;
  readonly #agent: SimAgent;
  readonly #revocations: Revocations;
  readonly #reported = new Map<string, number>();

  constructor(agent: SimAgent) {
    this.#agent = agent;
    this.#revocations = new Revocations(() => agent.fleet.trust);
    this.exchange = new RevocationExchange(this.#revocations);
    for (const list of agent.host.disk.revocations) this.#revocations.take(list);
  }

  /** Equal on agents that have the same policies and revocations. */
  get digest(): string {
    return `${this.#agent.node.policies.store.root()} ${this.#listNumber}`;
  }

  apply(name: string, isDeletion: boolean): void {
    const { fleet, node, host, clock, signer, id } = this.#agent;
    if (host.disk.isFull) return;
    const now = Math.floor(clock.wall()) as WallMillis;
    const versions = node.policies.store.versions(keyOfPolicy(name));
    const signed = fleet.operator.sign(name, isDeletion, versions, now);
    if (signed === undefined) return;
    const statement = readPolicy(acceptPolicy(signed, now, fleet.shownBy(id), signer));
    if (typeof statement === "string") throw new Error(`the operator's policy is ${statement}`);
    node.control.withPolicies((replica, at, out) => replica.accept([statement], at, out));
    host.disk.syncPolicy(statement.hash);
    fleet.emit({ kind: "applied", node: host.index, subject: name, version: statement.revision });
  }

  revoke(): void {
    const { fleet, node, host, clock } = this.#agent;
    if (host.disk.isFull || node.control.revoke(fleet.operator.revoke(clock.wall())) !== true)
      return;
    const version = this.#listNumber;
    fleet.emit({ kind: "applied", node: host.index, subject: REVOCATIONS, version });
  }

  onRevocations(): void {
    this.#agent.host.disk.keepRevocations(this.#revocations.all().map(({ message }) => message));
    this.report();
  }

  /** Reports the versions that have changed. */
  report(): void {
    const { fleet, node } = this.#agent;
    for (const event of fleet.plan.events) {
      if (event.kind !== "apply") continue;
      // The highest revision need not be in force: an edit wins over a concurrent deletion.
      const versions = node.policies.store.versions(keyOfPolicy(event.policy));
      this.#adopt(event.policy, Math.max(0, ...versions.map(({ revision }) => revision)));
    }
    this.#adopt(REVOCATIONS, this.#listNumber);
  }

  get #listNumber(): number {
    return [...this.#revocations.all()][0]?.number ?? 0;
  }

  #adopt(subject: string, version: number): void {
    if ((this.#reported.get(subject) ?? 0) === version) return;
    this.#reported.set(subject, version);
    const { fleet, host } = this.#agent;
    fleet.emit({ kind: "adopted", node: host.index, subject, version });
  }
}
