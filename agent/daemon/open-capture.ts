/** Connects Capture to the parts of an agent. */
import { GrapevineError } from "../../core/errors.ts";
import { type ParentLink, parentLink } from "../../transport/capture/parent-link.ts";
import { Bypasses } from "../capture/bypasses.ts";
import { Capture } from "../capture/capture.ts";
import type { CapturedHosts } from "../capture/captured-hosts.ts";
import { NameAddresses } from "../capture/name-addresses.ts";
import { NamespaceDns } from "../capture/namespace-dns.ts";
import type { CaptureUpdate } from "../listeners/captured-targets.ts";
import { CaptureConcerns } from "./capture-concerns.ts";
import type { AgentParts } from "./parts.ts";

interface OpenCaptureOptions {
  readonly parts: AgentParts;
  /** For containers. */
  readonly hosts?: CapturedHosts | undefined;
}

const CONCERNS_MS = 1_000;

export function requireParent(): ParentLink {
  const parent = parentLink();
  if (parent !== undefined) return parent;
  throw new GrapevineError(
    "config_invalid",
    "only the command `grapevine agent` can capture calls",
  );
}

/** `captureReport` of the parts lists its namespaces from then on; a platform may replace that with more. */
export function openCapture({ parts, hosts }: OpenCaptureOptions): Capture {
  const { config, dataPlane, node } = parts;
  const parent = requireParent();
  const log = parts.log.component("capture");
  const tell = async (update: CaptureUpdate) => {
    parts.captured.learn(update);
    dataPlane.update(update);
    await dataPlane.settled();
  };
  const addresses = new NameAddresses({
    dataDir: config.dataDir,
    tell,
    warn: (text) => log.warn(text),
  });
  const bypasses = new Bypasses(parts.trust.identity.name);
  parts.observation.concerns.add(() => {
    // Names under .mesh have no other answer: their lookups have failed, and the program knows.
    const hasRivals = node.routing.externalHosts.all.length > 0 || Boolean(config.kubernetesNames);
    return hasRivals ? bypasses.current(capture.states(), Date.now()) : [];
  });
  if (config.egress === "deny") {
    log.warn("--egress deny binds only the proxy; captured programs can still dial any server");
  }
  const capture = new Capture({
    parent,
    drainTimeoutMs: config.drainTimeoutMs,
    openListener: (...port) => dataPlane.listen(...port),
    refuseForeign: (workload) => parts.trust.refuseForeign(workload),
    tellTargets: (targets) => tell({ kind: "captureTargets", targets }),
    openDns: (path, resolvers, workload) => {
      const namespace = workload?.split("/")[0] ?? config.namespace;
      const kubernetesNames = config.kubernetesNames && { ...config.kubernetesNames, namespace };
      return new NamespaceDns({
        parent,
        path,
        addresses,
        view: () => node.view(),
        kubernetesNames,
        declared: hosts && { hosts, namespace },
      }).open(resolvers);
    },
    onLate: (path) => bypasses.notice(path, Date.now()),
    onState: ({ name, workload, state, problem }) => {
      if (state === "captured") log.info({ name, workload }, `capturing the calls of ${name}`);
      else if (state === "excluded") log.info({ name }, `guarding the ports of ${name}`);
      else if (state === "waiting") log.info({ name }, `the calls of ${name} wait: ${problem}`);
      else log.error({ name }, `cannot capture the calls of ${name}: ${problem}`);
    },
  });
  const source = config.kubernetes === "node" ? "kubernetes" : config.capture;
  parts.captureReport = () => ({ source, problem: "", namespaces: capture.states() });
  reportConcerns(parts);
  return capture;
}

function reportConcerns(parts: AgentParts): void {
  const concerns = new CaptureConcerns(parts.trust.identity.name);
  setInterval(() => concerns.update(parts.captureReport(), Date.now()), CONCERNS_MS).unref();
  parts.observation.concerns.add(() => concerns.lasting(Date.now()));
}
