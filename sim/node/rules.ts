/**
 * What operators decide, on one simulated agent: it takes their commands as the daemon does, keeps
 * policies and revocations on its disk, and reports the versions in force to the trace.
 */
import { Revocations } from "../../core/trust/revocations.ts";
import type { WallMillis } from "../../core/types.ts";
import {
  acceptPolicy,
  type PolicyStatement,
  readPolicy,
} from "../../membership/policies/statement.ts";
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
    const { version } = fleet.operator.lineageOf(statement);
    fleet.emit({ kind: "applied", node: host.index, subject: name, version });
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
    const { fleet } = this.#agent;
    for (const event of fleet.plan.events) {
      if (event.kind !== "apply") continue;
      const { version, replaces } = fleet.operator.lineageOf(this.#inForce(event.policy));
      this.#adopt(event.policy, version, replaces);
    }
    this.#adopt(REVOCATIONS, this.#listNumber);
  }

  /** What requests are judged by, or else the deletion that has removed it. */
  #inForce(name: string): PolicyStatement | undefined {
    const { policies } = this.#agent.node;
    const key = keyOfPolicy(name);
    const enforced = policies
      .enforced()
      .find((each) => each.namespace === key.namespace && each.name === name);
    // The replica's documents are its statements.
    return (
      (enforced as PolicyStatement | undefined) ??
      policies.store.versions(key).find(({ object }) => object === null)
    );
  }

  get #listNumber(): number {
    return this.#revocations.all().at(-1)?.number ?? 0;
  }

  #adopt(subject: string, version: number, replaces?: readonly number[]): void {
    if ((this.#reported.get(subject) ?? 0) === version) return;
    this.#reported.set(subject, version);
    const { fleet, host } = this.#agent;
    fleet.emit({
      kind: "adopted",
      node: host.index,
      subject,
      version,
      ...(replaces && { replaces }),
    });
  }
}
