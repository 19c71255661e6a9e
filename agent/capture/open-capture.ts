/** Connects Capture to an agent. */

import { GrapevineError } from "../../core/errors.ts";
import { type ParentLink, parentLink } from "../../transport/capture/parent-link.ts";
import type { CaptureUpdate } from "../listeners/captured-targets.ts";
import { Bypasses } from "./bypasses.ts";
import { Capture } from "./capture.ts";
import { CaptureConcerns } from "./capture-concerns.ts";
import type { CapturedHosts } from "./captured-hosts.ts";
import { NameAddresses } from "./name-addresses.ts";
import { NamespaceDns } from "./namespace-dns.ts";
import type { PlatformHost } from "./platform.ts";
import type { CaptureReport } from "./wanted.ts";

interface OpenCaptureOptions {
  /** Its lasting problems become findings. */
  readonly report: () => CaptureReport | undefined;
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

export function openCapture(host: PlatformHost, { report, hosts }: OpenCaptureOptions): Capture {
  const { config, dataPlane, node } = host;
  const parent = requireParent();
  const log = host.log.component("capture");
  const tell = async (update: CaptureUpdate) => {
    host.captured.learn(update);
    dataPlane.update(update);
    await dataPlane.settled();
  };
  const addresses = new NameAddresses({
    dataDir: config.dataDir,
    tell,
    warn: (text) => log.warn(text),
  });
  const bypasses = new Bypasses(host.trust.identity.name);
  host.addConcerns(() => {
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
    refuseForeign: (workload) => host.trust.refuseForeign(workload),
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
  reportConcerns(host, report);
  return capture;
}

function reportConcerns(host: PlatformHost, report: OpenCaptureOptions["report"]): void {
  const concerns = new CaptureConcerns(host.trust.identity.name);
  setInterval(() => {
    const current = report();
    if (current !== undefined) concerns.update(current, Date.now());
  }, CONCERNS_MS).unref();
  host.addConcerns(() => concerns.lasting(Date.now()));
}
