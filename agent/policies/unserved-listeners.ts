/** Findings about Gateways at which clients get no answer. Such clients leave no trace in the traffic. */

import { getOrCreate } from "../../core/collections/maps.ts";
import { type PolicyDocument, titleOf } from "../../core/policy.ts";
import { permits } from "../../core/trust/certificate.ts";
import type { Finding } from "../../observe/contract.ts";
import { listNames } from "../../observe/format.ts";
import type { Concern } from "../../observe/report.ts";
import { PolicyIndex } from "../../policies/documents/policy-index.ts";
import {
  isListening,
  type Listener,
  listenersOf,
  validateGateway,
} from "../../policies/gateways/listeners.ts";
import type { GatewayAgent } from "./administration.ts";
import { readersOf } from "./secrets.ts";

type Outage = Pick<Finding, "title" | "reason" | "remedy">;

const indexes = new WeakMap<readonly PolicyDocument[], PolicyIndex>();

/** Dates each finding from when this agent first saw it: a deleted object leaves no time behind. */
export class UnservedListeners {
  #since: ReadonlyMap<string, number> = new Map();

  findings(
    documents: readonly PolicyDocument[],
    gatewayAgents: () => readonly GatewayAgent[],
    nowMs: number,
  ): Finding[] {
    const findings = findUnserved(documents, gatewayAgents).map((outage): Finding => {
      const id = `gateway_listener ${outage.title}`;
      return {
        ...outage,
        id,
        rule: "gateway_listener",
        level: "critical",
        brief: outage.title,
        since: this.#since.get(id) ?? nowMs,
        service: null,
        node: null,
      };
    });
    this.#since = new Map(findings.map(({ id, since }) => [id, since]));
    return findings;
  }
}

function findUnserved(
  documents: readonly PolicyDocument[],
  gatewayAgents: () => readonly GatewayAgent[],
): Outage[] {
  const index = getOrCreate(indexes, documents, () => new PolicyIndex(documents));
  const gateways = [...index.all("Gateway")];
  const serving = gateways.length === 0 ? [] : gatewayAgents().filter((each) => each.isServing);
  return gateways.flatMap((gateway) => {
    const { namespace, name } = gateway;
    const agents = serving.filter((agent) => permits(agent.gateways, namespace, name));
    return agents.length === 0
      ? [withoutAgent(gateway)]
      : listenersOf(gateway, index).flatMap((each) => outageOf(each, agents, index) ?? []);
  });
}

/** Only the agent that has failed to open a port knows of it. `gateway`: "NAMESPACE/NAME". */
export function closedPortConcern(gateway: string, why: string, sinceMs: number): Concern {
  return {
    rule: "gateway_listener",
    subject: `${gateway} ${why}`,
    title: `A port of Gateway ${gateway} is not open`,
    reason: `The agent ${why}.`,
    remedy: "Free the port, or correct the Gateway's address or port; the agent keeps trying",
    isCritical: true,
    sinceMs,
  };
}

function withoutAgent(gateway: PolicyDocument): Outage {
  return {
    title: `No agent serves ${titleOf(gateway)}`,
    reason: "No live agent with the label gateway=true has a certificate that permits it.",
    remedy: "Start an agent with --label gateway=true, and a certificate issued with --gateways",
  };
}

function outageOf(
  listener: Listener,
  agents: readonly GatewayAgent[],
  index: PolicyIndex,
): Outage | undefined {
  const { gateway, owner, spec, protocolFault, conflict, referenceFault, secrets } = listener;
  const title = `Listener ${spec.name} of ${titleOf(owner)} is not served`;
  if (!isListening(listener)) {
    const problem = validateGateway(gateway) ?? protocolFault ?? conflict ?? referenceFault;
    return {
      title,
      reason: `Its clients on port ${spec.port} are refused: ${problem?.message}.`,
      remedy: "Correct that, or remove the listener; see: grapevine policy get",
    };
  }
  if (secrets.length === 0) return undefined;
  const readers = secrets.flatMap((key) => {
    const [namespace = "", name = ""] = key.split("/");
    return readersOf(index.find("Secret", namespace, name)?.object ?? {});
  });
  const excluded = agents.filter(({ id }) => !readers.includes(id)).map(({ host }) => host);
  if (excluded.length === 0) return undefined;
  return {
    title,
    reason: `Handshakes at ${listNames(excluded)} fail: the agent there cannot read Secret ${listNames(secrets)}.`,
    remedy: "Apply the Secret again; the agent's certificate must permit it with --gateways",
  };
}
