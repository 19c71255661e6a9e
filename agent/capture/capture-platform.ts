/** `grapevine agent --capture`: this host, or the containers of its engine. */

import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { HOST_NAMESPACE } from "../../transport/capture/contract.ts";
import { RESOLV_CONF, readResolvers, SystemServers } from "../../transport/dns/resolv-conf.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Registration } from "../registrations/registration.ts";
import type { RegisteredInstance } from "../registrations/row.ts";
import type { Capture } from "./capture.ts";
import { CapturedHosts } from "./captured-hosts.ts";
import {
  containerStates,
  type PlannedContainer,
  planContainers,
  wantedNamespaces,
} from "./containers.ts";
import { engineSocketOf } from "./engine-socket.ts";
import { isGuarded, plaintextPortsOf } from "./guarded.ts";
import { openCapture, requireParent } from "./open-capture.ts";
import type { Platform, PlatformHost } from "./platform.ts";
import type { CaptureReport } from "./wanted.ts";

/** For what changes without notice: the host's DNS servers, and the rights in the agent's certificate. */
const POLL_MS = 2_000;
const FIRST_CHECKS_POLL_MS = 20;
const FIRST_CHECKS_MS_MAX = 5_000;

export function openCapturePlatform(config: AgentConfig): Platform {
  const socket = engineSocketOf(config);
  let capture: Capture | undefined;
  let isStarted = false;
  let engine: ReturnType<typeof followEngine> | undefined;
  const report = () =>
    engine?.report() ??
    (capture && { source: config.capture, problem: "", namespaces: capture.states() });
  return {
    start: async (host) => {
      if (socket === undefined) {
        capture = openCapture(host, { report });
        await followHost(capture);
      } else {
        const log = host.log.component("capture");
        const hosts = new CapturedHosts(config.dataDir, (text) => log.warn(text));
        capture = openCapture(host, { report, hosts });
        engine = followEngine(capture, hosts, host, socket);
        await engine.start();
      }
      isStarted = true;
    },
    captureReport: report,
    notReady: () => (isStarted ? [] : ["calls are not captured yet"]),
    beforeLeave: async () => {},
    listeners: () => capture,
    stop: async () => await capture?.close(),
  };
}

function followHost(capture: Capture): Promise<void> {
  // Programs that ask systemd-resolved without DNS are answered where it asks its own servers.
  const behindStub = new SystemServers();
  const update = () => {
    const listed = readResolvers(existsSync(RESOLV_CONF) ? readFileSync(RESOLV_CONF, "utf8") : "");
    const others = behindStub.list().flatMap(({ host }) => (host.includes("%") ? [] : host));
    const resolvers = [...new Set([...listed, ...others])];
    const namespace = {
      path: HOST_NAMESPACE,
      name: "this host",
      caller: { workload: undefined },
      guardedPorts: [],
      resolvers,
    };
    return capture.set({ namespaces: [namespace], targets: [] });
  };
  setInterval(update, POLL_MS).unref();
  return update();
}

function followEngine(
  capture: Capture,
  hosts: CapturedHosts,
  host: PlatformHost,
  socket: string,
): { start(): Promise<void>; report(): CaptureReport } {
  const { config, node } = host;
  const parent = requireParent();
  const log = host.log.component("capture");
  let planned: readonly PlannedContainer[] = [];
  let refused = new Map<Registration, string>();
  let problem = "";
  let isCapturing = false;
  let { certificate } = host.trust.identity;
  let documents = node.policies.documents();
  const update = async () => {
    documents = node.policies.documents();
    const policies = node.policies.enforced();
    const namespaces = wantedNamespaces(
      planned,
      (service) => isGuarded(policies, service),
      (namespace, service) => plaintextPortsOf(policies, namespace, [service]),
    );
    const calling = planned.flatMap(({ workload }) => workload?.split("/", 1) ?? []);
    await hosts.update(calling, node.routing.externalHosts, (targets) =>
      capture.set({ namespaces, targets }),
    );
  };
  const onEngine = async () => {
    const { containers = [], problem: why = "" } = parent.engine ?? {};
    const former = new Set([problem, ...planned.map((each) => each.container.id + each.problem)]);
    problem =
      why &&
      `${config.capture} does not answer at ${socket} (${why}); start it, or set --engine-socket`;
    if (problem !== "" && !former.has(problem)) log.warn(problem);
    planned = planContainers(containers);
    for (const { container, problem: own } of planned) {
      if (own !== "" && !former.has(container.id + own))
        log.warn(`container ${container.name}: ${own}`);
    }
    const captured = isCapturing ? update() : undefined;
    certificate = host.trust.identity.certificate;
    refused = await offer(
      host,
      planned.flatMap((each) => (each.container.isReady ? each.instances : [])),
    );
    await captured;
  };
  const start = async () => {
    if (parent.engine === undefined) await once(parent, "engine");
    parent.on("engine", onEngine);
    await onEngine();
    // Calls that have waited for this agent would otherwise find no healthy instance on its own host.
    await whenChecked(host);
    isCapturing = true;
    host.onChange(() => {
      if (node.policies.documents() !== documents) void update();
    });
    setInterval(() => {
      if (host.trust.identity.certificate !== certificate) void onEngine();
    }, POLL_MS).unref();
    await update();
  };
  const states = () => containerStates(planned, capture.states(), refused);
  return { start, report: () => ({ source: config.capture, problem, namespaces: states() }) };
}

async function whenChecked({ registrations }: PlatformHost): Promise<void> {
  const deadline = performance.now() + FIRST_CHECKS_MS_MAX;
  const isUnchecked = ({ origin, checkStatus }: RegisteredInstance) =>
    origin === "platform" && checkStatus?.checked === undefined;
  do await delay(FIRST_CHECKS_POLL_MS);
  while (registrations.list().some(isUnchecked) && performance.now() < deadline);
  // The results are published after the turn in which they arrive.
  await delay(FIRST_CHECKS_POLL_MS);
}

/** Returns why instances are not offered. */
async function offer(
  { trust, registrations }: PlatformHost,
  instances: readonly Registration[],
): Promise<Map<Registration, string>> {
  const uncertified = new Map<Registration, string>();
  for (const each of instances) {
    try {
      trust.refuseUncertified(each.namespace, each.name);
    } catch (error) {
      uncertified.set(each, (error as Error).message);
    }
  }
  const refused = await registrations.offer(instances.filter((each) => !uncertified.has(each)));
  return new Map([...uncertified, ...refused]);
}
