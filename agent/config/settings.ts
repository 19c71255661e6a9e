/**
 * The one table of an agent's settings: for each, its key in the YAML file,
 * its flag, how its text is read and what it means. The flags of `grapevine agent`, the GRAPEVINE_*
 * variables, the file, the help, docs/reference/configuration.md and the JSON Schema for editors are all derived
 * from it, so that they cannot disagree.
 */
import {
  ADDRESS_BLOCK_OR_OFF,
  ADDRESS_OR_OFF,
  BOOLEAN,
  choice,
  DIAL_ADDRESS,
  DNS_LABEL,
  DOMAIN_OR_OFF,
  FILE_PATH,
  type Format,
  HOST_PATTERN,
  KEY_VALUE,
  LISTEN_ADDRESS,
  NAMESERVER_OR_OFF,
  NETWORK,
  PATH_OR_INVITE,
  PATH_OR_STDOUT,
  SEED,
  SHORT_NAME,
  THREAD_COUNT,
  TIME_SPAN,
} from "./formats.ts";

/**
 * "one": a string. "number": the same, but numbers are not quoted in the file. "many": a flag that may be
 * repeated, a list in the file. "switch": no value.
 */
type SettingKind = "one" | "number" | "many" | "pairs" | "switch";

interface Details {
  /** What stands for the value in help: HOST:PORT. */
  readonly placeholder: string;
  /** For help: a fragment without a full stop. */
  readonly summary: string;
  /** What else operators need to know: whole sentences, for the reference. */
  readonly details?: string;
  readonly example: string;
  /** The value that holds if none is given. */
  readonly fallback?: string;
  /** The same in words, where it depends on the host. */
  readonly derived?: string;
  readonly kind?: SettingKind;
  /** Whether `grapevine reload` applies a change. */
  readonly isReloadable?: boolean;
}

export interface Setting<Value> extends Details {
  readonly flag: string;
  readonly kind: SettingKind;
  readonly format: Format<Value>;
}

function setting<Value>(flag: string, format: Format<Value>, details: Details): Setting<Value> {
  return { kind: "one", ...details, flag, format };
}

function toggle(flag: string, summary: string, details: string): Setting<boolean> {
  return setting(flag, BOOLEAN, {
    placeholder: "",
    summary,
    details,
    example: "true",
    fallback: "false",
    kind: "switch",
  });
}

const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal"] as const;
const EGRESS = ["allow", "deny"] as const;
const DATA_LOOPS = ["auto", "net", "epoll"] as const;
const CAPTURES = ["off", "host", "docker", "podman"] as const;
const KUBERNETES_ROLES = ["off", "node", "bridge"] as const;

export type CaptureChoice = (typeof CAPTURES)[number];
export type KubernetesRole = (typeof KUBERNETES_ROLES)[number];
export type LogLevel = (typeof LOG_LEVELS)[number];
export type Egress = (typeof EGRESS)[number];
export type DataLoopChoice = (typeof DATA_LOOPS)[number];

/** By key in the YAML file. */
export const SETTINGS = {
  name: setting("name", DNS_LABEL, {
    placeholder: "NAME",
    summary: "name of this agent in the mesh",
    details: "An identity's name takes precedence over the host name.",
    example: "web-1",
    derived: "first label of the host name",
  }),
  dataDir: setting("data-dir", FILE_PATH, {
    placeholder: "DIR",
    summary: "directory for registrations and known peers",
    details: "Must survive a reboot. Each agent needs its own.",
    example: "/var/lib/grapevine",
    derived: "/var/lib/grapevine for root, else $XDG_STATE_HOME/grapevine",
  }),
  socket: setting("socket", FILE_PATH, {
    placeholder: "PATH",
    summary: "Unix socket of the local API",
    details:
      "An agent uses `GRAPEVINE_SOCKET` only if neither the flag nor the file names a " +
      "socket, because the variable selects the agent that commands talk to.",
    example: "/run/grapevine/agent.sock",
    derived:
      "$XDG_RUNTIME_DIR/grapevine/agent.sock, /run/grapevine/agent.sock (root), " +
      "$TMPDIR/grapevine-UID/agent.sock",
  }),
  socketGroup: setting("socket-group", SHORT_NAME, {
    placeholder: "GROUP",
    summary: "group that may use the socket",
    details: "The socket then has mode 0660 instead of 0600.",
    example: "grapevine",
  }),
  socketTargets: setting("socket-targets", FILE_PATH, {
    placeholder: "DIR",
    summary: "directory whose Unix sockets members of the socket group may register",
    details: "Without it they may register only loopback ports.",
    example: "/run/apps",
  }),
  bind: setting("bind", LISTEN_ADDRESS, {
    placeholder: "HOST:PORT",
    summary: "address on which the control plane listens",
    details:
      "`[::]` includes IPv4; without IPv6, the default is on 0.0.0.0. " +
      "With `dev`, the default is on 127.0.0.1, and the next free port if this one is " +
      "taken; the same holds for the other listeners.",
    example: "10.0.0.1:7946",
    fallback: "[::]:7946",
  }),
  advertise: setting("advertise", DIAL_ADDRESS, {
    placeholder: "HOST:PORT",
    summary: "address at which other agents reach the control plane",
    details: "Needed behind NAT.",
    example: "203.0.113.7:7946",
    derived: "the address of this host at which its peers reach it",
  }),
  linkBind: setting("link-bind", LISTEN_ADDRESS, {
    placeholder: "HOST:PORT",
    summary: "address on which the data plane listens",
    example: "10.0.0.1:7947",
    fallback: "[::]:7947",
  }),
  linkAdvertise: setting("link-advertise", DIAL_ADDRESS, {
    placeholder: "HOST:PORT",
    summary: "address at which other agents reach the data plane",
    details: "Needed behind NAT.",
    example: "203.0.113.7:7947",
    derived: "the address of this host at which its peers reach it",
  }),
  httpProxy: setting("http-proxy", ADDRESS_OR_OFF, {
    placeholder: "HOST:PORT|off",
    summary: "HTTP proxy for applications on this host",
    example: "127.0.0.1:3128",
    fallback: "127.0.0.1:15001",
  }),
  admin: setting("admin", ADDRESS_OR_OFF, {
    placeholder: "HOST:PORT|off",
    summary: "listener for the dashboard, /metrics, /healthz and /readyz",
    details:
      "Shows services, hosts and rates to anyone who can reach it: expose it to your monitoring " +
      "network only. Individual requests are visible only through the link that `grapevine dashboard` prints.",
    example: "10.0.0.1:15000",
    fallback: "127.0.0.1:15000",
  }),
  dns: setting("dns", ADDRESS_OR_OFF, {
    placeholder: "HOST:PORT|off",
    summary: "DNS server for names under .mesh",
    example: "127.0.0.1:53",
    fallback: "127.0.0.1:15053",
  }),
  dnsForward: setting("dns-forward", NAMESERVER_OR_OFF, {
    placeholder: "ADDRESS|off",
    summary: "DNS server for all other names",
    details: "With `off`, queries for other names are refused.",
    example: "10.0.0.2",
    derived: "the servers in /etc/resolv.conf",
    kind: "many",
  }),
  vip: setting("vip", ADDRESS_BLOCK_OR_OFF, {
    placeholder: "CIDR|off",
    summary: "loopback addresses to assign to services, such as 127.77.0.0/16",
    details: "Applications can then dial services by name, without a proxy.",
    example: "127.77.0.0/16",
    fallback: "off",
  }),
  kubernetesNames: setting("kubernetes-names", DOMAIN_OR_OFF, {
    placeholder: "DOMAIN|off",
    summary: "cluster domain with which services also have the names that Kubernetes gives them",
    details:
      "`web`, `web.shop` and `web.shop.svc.DOMAIN` then lead to the mesh if it has that service. " +
      "See [applications.md](../guides/applications.md#kubernetes-names).",
    example: "cluster.local",
    fallback: "off",
  }),
  capture: setting("capture", choice(CAPTURES), {
    placeholder: CAPTURES.join("|"),
    summary: "whose calls to take into the mesh without a proxy: this host's, or its containers'",
    details: "Requires root on Linux, nftables and the optional package `koffi`.",
    example: "podman",
    fallback: "off",
  }),
  captureUser: setting("capture-user", SHORT_NAME, {
    placeholder: "USER",
    summary: "user, by name or number, as whom an agent runs that captures calls",
    details:
      "Only a small parent process remains root. The user becomes the owner of the data directory, " +
      "and must be able to read the configuration and the identity.",
    example: "grapevine",
    derived: "grapevine if that user exists, else nobody",
  }),
  engineSocket: setting("engine-socket", FILE_PATH, {
    placeholder: "PATH",
    summary: "Unix socket of the container engine",
    example: "/run/podman/podman.sock",
    derived: "/var/run/docker.sock or /run/podman/podman.sock",
  }),
  kubernetes: setting("kubernetes", choice(KUBERNETES_ROLES), {
    placeholder: KUBERNETES_ROLES.join("|"),
    summary: "role of this agent in a Kubernetes cluster",
    details: "The Helm chart sets it. Excludes `capture`.",
    example: "node",
    fallback: "off",
  }),
  join: setting("join", SEED, {
    placeholder: "HOST[:PORT]",
    summary: "agent to join",
    details:
      "Name two or three; the others are found through them. Unreachable seeds are retried " +
      "forever.",
    example: "10.0.0.1:7946",
    kind: "many",
    isReloadable: true,
  }),
  namespace: setting("namespace", DNS_LABEL, {
    placeholder: "NAMESPACE",
    summary: "namespace of the applications on this host",
    details: "Routes of this namespace apply to their requests. It grants no permissions.",
    example: "shop",
    fallback: "default",
  }),
  zone: setting("zone", SHORT_NAME, {
    placeholder: "ZONE",
    summary: "availability zone of this agent",
    example: "eu-west-1a",
    derived: "from the identity",
  }),
  region: setting("region", SHORT_NAME, {
    placeholder: "REGION",
    summary: "region of this agent",
    example: "eu-west-1",
    derived: "from the identity",
  }),
  labels: setting("label", KEY_VALUE, {
    placeholder: "KEY=VALUE",
    summary: "label of this agent",
    example: "rack=r7",
    kind: "pairs",
  }),
  cluster: setting("cluster", DNS_LABEL, {
    placeholder: "NAME",
    summary: "cluster of this agent; agents of other clusters are refused",
    example: "staging",
    fallback: "default",
  }),
  identity: setting("identity", FILE_PATH, {
    placeholder: "FILE",
    summary: "identity file made by `grapevine ca issue`",
    details:
      "It holds the private key: keep it readable by the agent only. Not needed with `dev`, " +
      "with `invite`, or after `grapevine identity install`.",
    example: "/etc/grapevine/identity",
    isReloadable: true,
  }),
  invite: setting("invite", PATH_OR_INVITE, {
    placeholder: "FILE",
    summary: "invite made by `grapevine ca invite`, with which a new host enrols",
    details:
      "It is used only while the host has no valid certificate. It is a secret, so prefer a " +
      "file or the variable to giving its text as a flag.",
    example: "/etc/grapevine/invite",
  }),
  dev: toggle(
    "dev",
    "development mode: shared well-known identity, loopback addresses only",
    "For trying Grapevine on one machine. Excludes `identity`.",
  ),
  egress: setting("egress", choice(EGRESS), {
    placeholder: EGRESS.join("|"),
    summary: "whether the proxy forwards requests to hosts outside the mesh",
    example: "deny",
    fallback: "allow",
    isReloadable: true,
  }),
  requirements: setting("require", FILE_PATH, {
    placeholder: "FILE",
    summary: "file of requirements whose violations become findings",
    details: "See [audit.md](../guides/audit.md#requirements).",
    example: "/etc/grapevine/requirements.yaml",
    isReloadable: true,
  }),
  allowedHosts: setting("allow-host", HOST_PATTERN, {
    placeholder: "HOST",
    summary: "host that forwards and names accept in Host and Origin",
    details:
      "Ports on loopback refuse requests that a web page of another site may have sent, with " +
      "`cross_origin`. Most programs and reverse proxies are recognized without this setting. " +
      "`*` turns the check off.",
    example: "shop.example.org",
    kind: "many",
  }),
  trustedProxies: setting("trusted-proxy", NETWORK, {
    placeholder: "ADDRESS[/BITS]",
    summary: "proxy in front of this agent whose forwarding headers are believed",
    details:
      "`Forwarded`, `X-Forwarded-*` and `X-Real-IP` of other clients are removed. Clients on " +
      "loopback are always trusted, except by Gateways.",
    example: "10.0.0.0/24",
    kind: "many",
  }),
  drainTimeout: setting("drain-timeout", TIME_SPAN, {
    placeholder: "DURATION",
    summary: "how long requests in flight may take to finish when the agent leaves",
    details: "Connections to an instance that was deregistered are closed after the same time.",
    example: "30s",
    fallback: "15s",
  }),
  logLevel: setting("log-level", choice(LOG_LEVELS), {
    placeholder: "LEVEL",
    summary: `least severe level to log: ${LOG_LEVELS.join(", ")}`,
    example: "debug",
    fallback: "info",
    isReloadable: true,
  }),
  accessLog: setting("access-log", PATH_OR_STDOUT, {
    placeholder: "FILE|stdout",
    summary: "where to write a line of JSON for each request that enters the mesh here",
    details: "SIGUSR1 or a reload opens the file again, for log rotation.",
    example: "/var/log/grapevine/access.log",
    isReloadable: true,
  }),
  dataLoop: setting("data-loop", choice(DATA_LOOPS), {
    placeholder: DATA_LOOPS.join("|"),
    summary: "I/O mechanism for sockets",
    details:
      "`epoll` uses less CPU time. It requires Linux and the optional package `koffi`, and is " +
      "tested when the agent starts. `auto` uses it where it works; `grapevine status` shows why it " +
      "does not. TLS towards instances and external hosts always uses `net`.",
    example: "net",
    fallback: "auto",
  }),
  dataThreads: setting("data-threads", THREAD_COUNT, {
    placeholder: "auto|N",
    summary: "threads that serve requests, so that a busy control loop does not delay them",
    details:
      "With `0`, the main thread serves them, which takes the least memory. Each further thread can use " +
      "another processor. On Linux hosts with more than two processors, `auto` is one thread for every four " +
      "processors and 256 MiB of memory, at least one and at most four; the limits of a container count. It is " +
      "`0` elsewhere. Actors remain in the main thread. More than one " +
      "requires Linux.",
    example: "2",
    fallback: "auto",
    kind: "number",
  }),
  enableExecChecks: toggle(
    "enable-exec-checks",
    "accept exec health checks over the socket",
    "Anyone who may use the socket can then run commands as the agent's user. Checks declared in the file are always accepted.",
  ),
} as const;

export type SettingKey = keyof typeof SETTINGS;

/** What each setting's text is read as. */
export type SettingValue<Key extends SettingKey> = ReturnType<
  (typeof SETTINGS)[Key]["format"]["read"]
>;

export const SETTING_KEYS = Object.keys(SETTINGS) as readonly SettingKey[];

/** The variable that gives a setting: GRAPEVINE_ and the flag's name. */
export function variableOf(flagName: string): string {
  return `GRAPEVINE_${flagName.replaceAll("-", "_").toUpperCase()}`;
}
