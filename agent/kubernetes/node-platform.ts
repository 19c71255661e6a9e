/** `grapevine agent --kubernetes node`: it offers the pods of its node, captures their calls and guards their ports. */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { GrapevineError } from "../../core/errors.ts";
import type { Concern } from "../../observe/report.ts";
import { parentLink } from "../../transport/capture/parent-link.ts";
import { KubernetesApi } from "../../transport/kubernetes/api.ts";
import { inCluster } from "../../transport/kubernetes/server.ts";
import type { Capture } from "../capture/capture.ts";
import { startHeartbeat } from "../capture/heartbeat.ts";
import { openCapture } from "../capture/open-capture.ts";
import type { Platform, PlatformHost } from "../capture/platform.ts";
import type { CaptureReport, NamespaceState } from "../capture/wanted.ts";
import type { AgentConfig } from "../config/config.ts";
import type { Log } from "../telemetry/log.ts";
import { enrolNode, NodeRights } from "./enrolment.ts";
import { ClusterObjects } from "./node/cluster-objects.ts";
import { NodeAgent } from "./node/node-agent.ts";
import { NodeFiles } from "./node/node-files.ts";
import { Removal } from "./node/removal.ts";
import { configOfSlot, type Slot, takeSlot } from "./node/slots.ts";

/** Where the chart mounts them. */
const NAMESPACES_FOLDER = "/host/netns";
const TOKEN_FILE = "/var/run/secrets/grapevine/token";
const READY_CHECK_MS = 250;
/** Without its parent, the agent can neither capture nor guard a new pod. */
const PARENT_SILENCE_MS_MAX = 10_000;
/** All agents of a cluster that is being uninstalled must have taken a step before any takes the next. */
const REMOVAL_STEP_MS = 5_000;

interface Setting {
  readonly config: AgentConfig;
  readonly api: KubernetesApi;
  readonly slot: Slot;
  readonly files: NodeFiles;
  readonly cluster: string;
  readonly node: string;
  readonly namespace: string;
}

export async function openKubernetesNode(given: AgentConfig, log: Log): Promise<Platform> {
  const api = new KubernetesApi(inCluster(process.env));
  const { NODE_NAME: node, POD_NAMESPACE: namespace } = process.env;
  if (!node || !namespace || !existsSync(NAMESPACES_FOLDER)) {
    const needs = `NODE_NAME, POD_NAMESPACE and ${NAMESPACES_FOLDER}`;
    throw new GrapevineError("config_invalid", `--kubernetes node needs ${needs}; use the chart`);
  }
  rmSync(readyFileOf(given), { force: true });
  const logger = log.component("kubernetes");
  startHeartbeat(
    given,
    () => (parentLink()?.silentMs ?? 0) < PARENT_SILENCE_MS_MAX,
    (err) => logger.error({ err }, "cannot show the kubelet that the agent is alive"),
  );
  const slot = await takeSlot(given.dataDir, () =>
    logger.warn("two agents run on this node already; waiting for one to end"),
  );
  const config = configOfSlot(given, slot.number);
  const enrolment = { api, namespace, node, slot: slot.number, tokenFile: TOKEN_FILE, logger };
  const onNewRoot = () => {
    logger.warn("the cluster has a new root; ending, to enrol again at the next start");
    process.kill(process.pid, "SIGTERM");
  };
  const { cluster } = await enrolNode(config, { ...enrolment, onNewRoot });
  const files = new NodeFiles(given.dataDir, slot.number);
  return new KubernetesNode({ config, api, slot, files, cluster, node, namespace });
}

/** The kubelet cannot probe a port, because it depends on the slot. */
function readyFileOf({ socket }: AgentConfig): string {
  return join(dirname(socket), "ready");
}

/** Capture is never told of such a pod. */
function asUncaptured({ rule, subject: name, reason: problem }: Concern): NamespaceState[] {
  return rule === "uncaptured" ? [{ path: "", name, workload: "", state: "failed", problem }] : [];
}

class KubernetesNode implements Platform {
  readonly config: AgentConfig;
  readonly #setting: Setting;
  readonly #objects: ClusterObjects;
  readonly #removal: Removal;
  #handedBack: Promise<void> | undefined;
  #running: { node: NodeAgent; capture: Capture; rights: NodeRights } | undefined;
  #readyCheck: NodeJS.Timeout | undefined;
  #isEnding = false;

  constructor(setting: Setting) {
    const { api, node, namespace: system, files } = setting;
    this.config = setting.config;
    this.#setting = setting;
    // `beforeLeave` waits for the outcome.
    this.#removal = new Removal(api, system, () => void this.#handBack()?.catch(() => {}));
    this.#objects = new ClusterObjects({
      api,
      node,
      system,
      files,
      onChange: (kind) =>
        kind === "services" ? this.#running?.node.updateSoon() : this.#running?.node.update(),
      onMap: (map) => this.#removal.notice(map),
    });
  }

  async start(host: PlatformHost): Promise<void> {
    const { slot, cluster, files } = this.#setting;
    const log = host.log.component("kubernetes");
    // An agent that does not know the mesh would fail calls that its predecessor can serve.
    while (!(await host.whenJoined()) && !this.#isEnding && (await slot.hasNeighbour())) {
      log.warn("waiting to join the mesh before taking over from the node's other agent");
    }
    if (this.#isEnding) return;
    const capture = openCapture(host, { report: () => this.captureReport() });
    const onChange = () => node.update();
    const rights = new NodeRights(host.trustLoop, host.trust.credentials, {
      cluster,
      tokenFile: TOKEN_FILE,
      onChange,
    });
    const node: NodeAgent = new NodeAgent({
      place: { cluster, node: this.#setting.node, slot: slot.number },
      folder: NAMESPACES_FOLDER,
      objects: this.#objects,
      files,
      bootId: readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim(),
      capture,
      rights,
      view: () => host.node.view(),
      policies: () => host.node.policies.enforced(),
      setNetwork: (state) => {
        host.node.setNetwork(state);
        host.dataPlane.update({ kind: "network", state });
        return host.dataPlane.settled();
      },
      offer: (instances) => host.registrations.offer(instances),
      onError: (err) => log.error({ err }, "cannot bring the node's pods into the mesh"),
    });
    this.#running = { node, capture, rights };
    // The watches of the other kinds report the same problems.
    rights.followNode(this.#setting.api, this.#setting.node, (why) => log.debug(why));
    host.onChange(node.updateSoon);
    host.addConcerns(() => node.concerns());
    this.#publishReadiness(host);
  }

  captureReport(): CaptureReport | undefined {
    if (this.#running === undefined) return undefined;
    const { node, capture } = this.#running;
    const namespaces = [...capture.states(), ...node.concerns().flatMap(asUncaptured)];
    return { source: "kubernetes", problem: "", namespaces };
  }

  notReady(): readonly string[] {
    const why = this.#running?.node.unready ?? "the agent has not joined the mesh";
    return why === "" ? [] : [why];
  }

  async beforeLeave(): Promise<void> {
    this.#isEnding = true;
    if (this.#running === undefined) return;
    const { node, capture } = this.#running;
    await this.#removal.check();
    if (this.#removal.hasBegun) return await this.#handBack();
    this.#removal.stop();
    await node.stop();
    await Promise.all([capture.drain(), this.#setting.files.flush()]);
  }

  /** First pods accept plaintext, then their callers send it, and only then may their instances be withdrawn. */
  #handBack(): Promise<void> | undefined {
    if (this.#running === undefined) return undefined;
    const { node, capture } = this.#running;
    this.#handedBack ??= (async () => {
      node.unguard();
      await sleep(REMOVAL_STEP_MS);
      await node.stop();
      await Promise.all([capture.clear(), sleep(REMOVAL_STEP_MS)]);
    })();
    return this.#handedBack;
  }

  async stop(): Promise<void> {
    const { api, files, slot } = this.#setting;
    this.#isEnding = true;
    clearInterval(this.#readyCheck);
    this.#objects.stop();
    this.#removal.stop();
    this.#running?.rights.stop();
    await this.#running?.node.stop();
    await this.#running?.capture.close();
    await files.flush();
    api.close();
    slot.release();
  }

  #publishReadiness(host: PlatformHost): void {
    const file = readyFileOf(this.config);
    let wasReady = false;
    this.#readyCheck = setInterval(() => {
      const ready = host.isReady();
      if (ready === wasReady) return;
      if (ready) writeFileSync(file, "");
      else rmSync(file, { force: true });
      wasReady = ready;
    }, READY_CHECK_MS);
  }
}
