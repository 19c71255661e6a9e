/** `grapevine agent --kubernetes bridge`: an ordinary agent that certifies nodes and signs what `kubectl` applies. */

import { GrapevineError } from "../../core/errors.ts";
import { readCertificate } from "../../core/trust/certificate.ts";
import type { ServiceKey } from "../../core/types.ts";
import { isLive } from "../../membership/trust/contract.ts";
import type { Concern } from "../../observe/report.ts";
import { KubernetesApi } from "../../transport/kubernetes/api.ts";
import { inCluster } from "../../transport/kubernetes/server.ts";
import type { Platform, PlatformHost } from "../capture/platform.ts";
import type { AgentConfig } from "../config/config.ts";
import { gatewayAgents } from "../policies/gateway-agents.ts";
import type { Log } from "../telemetry/log.ts";
import { Bridge } from "./bridge/bridge.ts";
import type { Members } from "./bridge/deleted-nodes.ts";
import { BridgeIdentity } from "./bridge/identity.ts";
import type { MeshAccess } from "./bridge/publisher.ts";
import { readBridgeSettings } from "./bridge/settings.ts";
import { watchClusterConcerns } from "./cluster-concerns.ts";

export async function openKubernetesBridge(config: AgentConfig, log: Log): Promise<Platform> {
  if (config.trust.kind === "dev" || (config.trust.file ?? config.invite) !== undefined) {
    const message = "a bridge has an identity of its own; remove --dev, --identity and --invite";
    throw new GrapevineError("config_invalid", message);
  }
  const settings = readBridgeSettings(process.env);
  const api = new KubernetesApi(inCluster(process.env));
  const logger = log.component("kubernetes");
  const common = { api, settings, logger, region: config.region ?? "" };
  const identity = new BridgeIdentity({ ...common, dataDir: config.dataDir });
  await identity.establish();
  const stopped = new AbortController();
  let bridge: Bridge | undefined;
  return {
    start: async (host) => {
      bridge = new Bridge({
        ...common,
        identity,
        loop: host.trustLoop,
        credentials: host.trust.credentials,
        address: host.address(),
        mesh: meshAccessOf(host),
        members: membersOf(host),
        join: (address) => {
          const members = [...host.node.view().members.values()];
          if (!members.some((each) => each.bind === address && isLive(each)))
            host.node.join(address);
        },
      });
      host.addConcerns(concernsOf(bridge, settings.name));
      host.addConcerns(() => bridge?.refusals() ?? []);
      host.addConcerns(watchClusterConcerns(api, settings.namespace, stopped.signal));
    },
    notReady: () => bridge?.notReady() ?? ["the bridge is starting"],
    beforeLeave: async () => bridge?.stop(),
    stop: async () => {
      stopped.abort();
      await bridge?.stop();
      api.close();
    },
  };
}

function meshAccessOf({ node, policies, events, queries }: PlatformHost): MeshAccess {
  return {
    clock: queries.clock,
    policies,
    replica: node.policies,
    queries,
    gatewayAgents: () => gatewayAgents(node.directory, node.view()),
    hasInstances: (service) =>
      (node.view().services.get(service as ServiceKey)?.instances.length ?? 0) > 0,
    subscribe: (onChange) =>
      events.subscribe(({ type }) => {
        if (/^(?:policy|member)\./.test(type)) onChange();
      }),
  };
}

function membersOf({ node }: PlatformHost): Members {
  return {
    all: () => node.view().members.values(),
    issuerOf: (id) => {
      const certificate = node.directory.get(id)?.certificate;
      return certificate && readCertificate(certificate)?.delegation?.issuer.name;
    },
    forget: (id) => node.forget(id),
  };
}

function concernsOf(bridge: Bridge, name: string): () => Concern[] {
  let since = new Map<string, number>();
  return () => {
    const problems = bridge.problems();
    since = new Map(problems.map(({ what }) => [what, since.get(what) ?? Date.now()]));
    return problems.map(({ what, why }) => ({
      rule: "platform",
      subject: `${name}: ${what}`,
      title: `${name} cannot ${what}`,
      reason: why,
      remedy: "Unless the reason names a remedy, check the API server and the bridge's permissions",
      isCritical: false,
      sinceMs: since.get(what) ?? 0,
    }));
  };
}
