/**
 * The steps that make each kind of resolver forward .mesh names to the agent, and the steps that
 * undo it. They are data, so that they can be printed instead of run.
 */

import { type AddressBlock, reverseZones } from "../../core/dns/address-block.ts";
import type { KubernetesNames } from "../../core/dns/kubernetes-names.ts";
import { GrapevineError } from "../../core/errors.ts";
import { MESH_DOMAIN } from "../../core/names.ts";
import { DNS_LINK, formatHostPort, type HostPort, isLoopback } from "../../transport/addresses.ts";
import { isResolvedStub, RESOLV_CONF, readNameservers } from "../../transport/dns/resolv-conf.ts";

export const RESOLVERS = ["systemd-resolved", "dnsmasq", "macos", "resolv.conf"] as const;
export type Resolver = (typeof RESOLVERS)[number];

export type Step =
  | { readonly kind: "write"; readonly path: string; readonly text: string }
  | { readonly kind: "remove"; readonly path: string }
  | { readonly kind: "run"; readonly command: readonly string[] };

export interface SetupPlan {
  readonly steps: readonly Step[];
  /** Advice for the operator. */
  readonly notes: readonly string[];
}

/** What the agent on this host serves. */
export interface ServedNames {
  readonly dns: HostPort;
  readonly block: AddressBlock | undefined;
  /** The virtual addresses that services have now. */
  readonly addresses: readonly string[];
  readonly kubernetesNames?: KubernetesNames | undefined;
}

export interface HostFiles {
  readonly platform: string;
  /** Undefined if the file does not exist. */
  read(path: string): string | undefined;
  exists(path: string): boolean;
}

const MARK = "# Added by `grapevine dns setup`; `grapevine dns setup --undo` removes it.";
/** Written by earlier releases; it makes the agent a server for all names. */
const RESOLVED_FILE = "/etc/systemd/resolved.conf.d/grapevine.conf";
const UNIT = "grapevine-dns.service";
const UNIT_FILE = `/etc/systemd/system/${UNIT}`;
const LINK_ADDRESS = "169.254.77.53/32";
const IP_PATHS = ["/usr/sbin/ip", "/usr/bin/ip", "/sbin/ip", "/bin/ip"];
const DNSMASQ_FILE = "/etc/dnsmasq.d/grapevine.conf";
const DNSMASQ_MAIN_FILE = "/etc/dnsmasq.conf";
const MACOS_FILE = `/etc/resolver/${MESH_DOMAIN}`;
const DNS_PORT = 53;
const RESTART_RESOLVED = ["systemctl", "restart", "systemd-resolved"];
const RESTART_DNSMASQ = ["systemctl", "restart", "dnsmasq"];

export function detectResolver(host: HostFiles): Resolver {
  if (host.platform === "darwin") return "macos";
  const servers = readNameservers(host.read(RESOLV_CONF) ?? "");
  if (servers.some(isResolvedStub)) return "systemd-resolved";
  const hasDnsmasq = host.read(DNSMASQ_MAIN_FILE) !== undefined;
  return hasDnsmasq && servers.some(isLoopback) ? "dnsmasq" : "resolv.conf";
}

export function planSetup(resolver: Resolver, names: ServedNames, host: HostFiles): SetupPlan {
  switch (resolver) {
    case "systemd-resolved":
      return setUpResolved(names, host);
    case "dnsmasq":
      return setUpDnsmasq(names);
    case "macos":
      return setUpMacos(names);
    case "resolv.conf":
      return setUpResolvConf(names.dns, host);
    default:
      return resolver satisfies never;
  }
}

/** Has no steps if there is nothing to undo. */
export function planUndo(resolver: Resolver, host: HostFiles): SetupPlan {
  switch (resolver) {
    case "systemd-resolved":
      return undoResolved(host);
    case "dnsmasq":
      return removeFile(DNSMASQ_FILE, RESTART_DNSMASQ, host);
    case "macos":
      return undoMacos(host);
    case "resolv.conf":
      return undoResolvConf(host);
    default:
      return resolver satisfies never;
  }
}

/**
 * A server in resolved.conf gets every query, whatever its Domains= says. Only the server of a link
 * can be limited to a domain, so the agent gets a link of its own, which needs a carrier and an
 * address to count. The reverse zones are left out: systemd-resolved itself answers "localhost" for
 * all of 127.0.0.0/8.
 */
function setUpResolved({ dns, kubernetesNames }: ServedNames, host: HostFiles): SetupPlan {
  if (!IP_PATHS.some((path) => host.exists(path))) {
    throw new GrapevineError(
      "conflict",
      "systemd-resolved needs a network link for the agent, and the program `ip` is missing; " +
        "install iproute2, then run this again",
    );
  }
  const text = [
    MARK,
    "[Unit]",
    `Description=Route .${MESH_DOMAIN} names to the Grapevine agent`,
    "After=systemd-resolved.service",
    "PartOf=systemd-resolved.service",
    "",
    "[Service]",
    "Type=oneshot",
    "RemainAfterExit=yes",
    `ExecStart=sh -c "ip link add name ${DNS_LINK} type dummy || ` +
      `{ ip link add name ${DNS_LINK} type veth peer name ${DNS_LINK}p && ip link set ${DNS_LINK}p up; }"`,
    `ExecStart=ip address add ${LINK_ADDRESS} scope global dev ${DNS_LINK}`,
    `ExecStart=ip link set ${DNS_LINK} up`,
    `ExecStart=resolvectl default-route ${DNS_LINK} no`,
    `ExecStart=resolvectl llmnr ${DNS_LINK} no`,
    `ExecStart=resolvectl domain ${DNS_LINK} ${[`~${MESH_DOMAIN}`, ...searchDomains(kubernetesNames)].join(" ")}`,
    `ExecStart=resolvectl dns ${DNS_LINK} ${formatHostPort(dns.host, dns.port)}`,
    `ExecStopPost=-ip link delete ${DNS_LINK}`,
    "",
    "[Install]",
    "WantedBy=systemd-resolved.service",
    "",
  ].join("\n");
  return {
    steps: [
      ...removeFile(RESOLVED_FILE, RESTART_RESOLVED, host).steps,
      { kind: "write", path: UNIT_FILE, text },
      { kind: "run", command: ["systemctl", "daemon-reload"] },
      { kind: "run", command: ["systemctl", "enable", UNIT] },
      { kind: "run", command: ["systemctl", "restart", UNIT] },
    ],
    notes: [],
  };
}

/** As in a pod: they complete `web` and `web.shop`. */
function searchDomains(names: KubernetesNames | undefined): string[] {
  return names === undefined
    ? []
    : [`${names.namespace}.svc.${names.domain}`, `svc.${names.domain}`];
}

function undoResolved(host: HostFiles): SetupPlan {
  const unit = removeFile(UNIT_FILE, ["systemctl", "daemon-reload"], host).steps;
  const disable: Step = { kind: "run", command: ["systemctl", "disable", "--now", UNIT] };
  const global = removeFile(RESOLVED_FILE, RESTART_RESOLVED, host).steps;
  return { steps: [...(unit.length === 0 ? [] : [disable]), ...unit, ...global], notes: [] };
}

function setUpDnsmasq({ dns: { host, port }, block, kubernetesNames }: ServedNames): SetupPlan {
  const searched = searchDomains(kubernetesNames);
  const domains = [MESH_DOMAIN, ...searched.slice(1)];
  const zones = [...domains, ...(block === undefined ? [] : reverseZones(block))];
  const text = [
    MARK,
    ...zones.map((zone) => `server=/${zone}/${host}#${port}`),
    // With stop-dns-rebind, dnsmasq would drop answers in the loopback range.
    `rebind-domain-ok=/${domains.join("/")}/`,
    "",
  ].join("\n");
  return {
    steps: [
      { kind: "write", path: DNSMASQ_FILE, text },
      { kind: "run", command: RESTART_DNSMASQ },
    ],
    notes:
      searched.length === 0
        ? []
        : [`for short names, add "search ${searched.join(" ")}" to ${RESOLV_CONF}`],
  };
}

/** macOS accepts only 127.0.0.1 until further addresses are added to the loopback interface. */
function setUpMacos({ dns, addresses, kubernetesNames }: ServedNames): SetupPlan {
  const text = [
    MARK,
    ...addresses.map((address) => `# lo0 ${address}`),
    `nameserver ${dns.host}`,
    `port ${dns.port}`,
    "",
  ].join("\n");
  return {
    steps: [
      { kind: "write", path: MACOS_FILE, text },
      ...addresses.map((address) => aliasStep("alias", address)),
    ],
    notes: [
      "run this again after a reboot and for new services: macOS does not keep loopback addresses",
      ...(kubernetesNames === undefined
        ? []
        : ["on macOS, Kubernetes' names work only through the proxy"]),
    ],
  };
}

function aliasStep(verb: "alias" | "-alias", address: string): Step {
  return { kind: "run", command: ["ifconfig", "lo0", verb, address] };
}

function undoMacos(host: HostFiles): SetupPlan {
  const text = host.read(MACOS_FILE);
  if (text === undefined) return { steps: [], notes: [] };
  const addresses = [...text.matchAll(/^# lo0 (\S+)$/gm)].map(([, address]) => address as string);
  return {
    steps: [
      { kind: "remove", path: MACOS_FILE },
      ...addresses.map((address) => aliasStep("-alias", address)),
    ],
    notes: [],
  };
}

/**
 * Puts the agent before the existing servers. The agent forwards other names to them, and the C
 * library falls back to them while the agent is down.
 */
function setUpResolvConf({ host, port }: HostPort, files: HostFiles): SetupPlan {
  if (port !== DNS_PORT) {
    throw new GrapevineError(
      "conflict",
      `${RESOLV_CONF} cannot specify a port, and the agent listens on ` +
        `${formatHostPort(host, port)}: set "dns: 127.0.0.1:53" in its configuration file, or ` +
        "--dns 127.0.0.1:53 as root, restart it, then run this again",
    );
  }
  const former = withoutOurs(files.read(RESOLV_CONF) ?? "");
  const notes = [
    `${RESOLV_CONF} cannot route by domain: all queries go to the agent, which forwards the others`,
  ];
  const [, writer] = /^#.*\b(?:generated|managed) by (?:man:)?(.+?)\.?$/im.exec(former) ?? [];
  if (writer !== undefined) {
    notes.push(
      `${RESOLV_CONF} is generated by ${writer}, which will overwrite this change: configure ${host} ` +
        "as the first server there instead",
    );
  }
  if (/^options\b.*\brotate\b/m.test(former)) {
    notes.push(`remove "rotate" from ${RESOLV_CONF}: it makes the C library bypass the agent`);
  }
  if (files.read("/etc/alpine-release") !== undefined) {
    notes.push(
      `musl queries all servers at once: keep only the agent in ${RESOLV_CONF}, and give it ` +
        "the other servers with --dns-forward",
    );
  }
  const text = `${MARK}\nnameserver ${host}\n${former}`;
  return { steps: [{ kind: "write", path: RESOLV_CONF, text }], notes };
}

function undoResolvConf(host: HostFiles): SetupPlan {
  const text = host.read(RESOLV_CONF) ?? "";
  const former = withoutOurs(text);
  const isOurs = former !== text;
  return { steps: isOurs ? [{ kind: "write", path: RESOLV_CONF, text: former }] : [], notes: [] };
}

/** Removes the marker and the line after it. */
function withoutOurs(text: string): string {
  const lines = text.split("\n");
  const at = lines.indexOf(MARK);
  return at < 0 ? text : lines.toSpliced(at, 2).join("\n");
}

function removeFile(path: string, restart: readonly string[], host: HostFiles): SetupPlan {
  if (host.read(path) === undefined) return { steps: [], notes: [] };
  return {
    steps: [
      { kind: "remove", path },
      { kind: "run", command: restart },
    ],
    notes: [],
  };
}
