/** Asks the agents that serve Gateways whether their ports are open: a bridge opens none itself. */
import { decode } from "../../../core/codec.ts";
import type { PolicyDocument } from "../../../core/policy.ts";
import { permits } from "../../../core/trust/certificate.ts";
import { isRecord } from "../../../core/trust/fields.ts";
import type { NodeId } from "../../../core/types.ts";
import type { GatewayHosts } from "../../../policies/gateways/gateway-status.ts";
import { GATEWAYS_QUESTION, type GatewayReport, versionOf } from "../../listeners/gateways.ts";
import type { GatewayAgent } from "../../policies/administration.ts";
import type { Queries } from "../../queries/queries.ts";

/** Agents limit the questions that they answer, and a person's come first. */
const ASKED_AGAIN_MS = 250;

export interface GatewayAsker {
  readonly gatewayAgents: () => readonly GatewayAgent[];
  readonly queries: Queries;
}

export class GatewayPorts {
  readonly #asker: GatewayAsker;
  /** An agent that misses a question keeps its last answer. "old": its release does not answer. */
  #reports = new Map<NodeId, GatewayReport | "old" | undefined>();
  #askedAt = Number.NEGATIVE_INFINITY;

  constructor(asker: GatewayAsker) {
    this.#asker = asker;
  }

  async refresh(): Promise<void> {
    if (performance.now() < this.#askedAt + ASKED_AGAIN_MS) return;
    this.#askedAt = performance.now();
    const { queries } = this.#asker;
    const serving = this.#serving();
    const { members } = queries.view();
    const reports = new Map(serving.map(({ id }) => [id, this.#reports.get(id)]));
    await queries.askAll({
      peers: serving.flatMap(({ id }) => members.get(id) ?? []),
      ask: async (peer) => {
        const { reply, isUnknown } = await queries.ask(peer, { kind: GATEWAYS_QUESTION });
        const report = isUnknown ? "old" : reply && readReport(decode(reply));
        if (report !== undefined) reports.set(peer.id, report);
        return report;
      },
    });
    this.#reports = reports;
  }

  /** An address that a Gateway names is typically on one node, so only a failure of all counts. */
  of(gateway: PolicyDocument): Omit<GatewayHosts, "addresses"> {
    const { namespace, name } = gateway;
    const agents = this.#serving().flatMap(({ id, gateways }) => {
      const report = this.#reports.get(id);
      if (report === "old" || !permits(gateways, namespace, name)) return [];
      const failures = (report?.closed ?? []).filter(
        (each) => each.gateway === `${namespace}/${name}`,
      );
      const isCurrent = report?.followed.includes(versionOf(gateway)) === true;
      return { agent: this.#asker.queries.view().members.get(id)?.name ?? id, failures, isCurrent };
    });
    const isEverywhere = (address: string) =>
      agents.every(({ failures }) => failures.some((each) => each.address === address));
    for (const { agent, failures, isCurrent } of agents) {
      if (!isCurrent) return { agent, unusable: [], closed: ["has not opened its ports yet"] };
      const lost = failures.filter(({ address }) => address === "" || isEverywhere(address));
      if (lost.length === 0) continue;
      const unusable = lost.flatMap(({ address }) => address || []);
      return { agent, unusable, closed: lost.map(({ why }) => why) };
    }
    return { unusable: [], closed: [] };
  }

  #serving(): readonly GatewayAgent[] {
    return this.#asker.gatewayAgents().filter(({ isServing }) => isServing);
  }
}

function readReport(value: unknown): GatewayReport | undefined {
  const { followed, closed } = isRecord(value) ? value : ({} as Record<string, unknown>);
  if (!Array.isArray(followed) || !Array.isArray(closed)) return undefined;
  const failures = closed.filter(isRecord).map(({ gateway, address, why }) => {
    return { gateway: String(gateway), address: String(address), why: String(why) };
  });
  return { followed, closed: failures };
}
