/**
 * Merges flags, GRAPEVINE_* variables, the YAML file and defaults, in this order of precedence,
 * into the configuration of an agent. All errors are reported at once, each with its flag, variable
 * or line.
 */
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { isAbsolute, join, resolve } from "node:path";
import { addressAt, isInBlock, parseAddressBlock } from "../../core/dns/address-block.ts";
import { GrapevineError } from "../../core/errors.ts";
import { DRAIN_TIMEOUT_MS, LABELS_MAX } from "../../core/limits.ts";
import { DEFAULT_NAMESPACE, isLabel } from "../../core/names.ts";
import {
  everyInterface,
  formatHostPort,
  type HostPort,
  isLoopback,
  parseHostPort,
} from "../../transport/addresses.ts";
import { NAMES_BLOCK } from "../../transport/capture/contract.ts";
import { isInviteText } from "../../transport/identity/invite-form.ts";
import { type AgentConfig, CLUSTER_DEFAULT, type ListenAddress, needsParent } from "./config.ts";
import { FILE_PATH, PATH_OR_INVITE } from "./formats.ts";
import { type FlagValues, fromFlags, fromVariables, type Given } from "./given.ts";
import { readOtlp } from "./otlp.ts";
import {
  defaultDataDir,
  defaultSocketPath,
  type HostFacts,
  SOCKET_PATH_BYTES_MAX,
} from "./paths.ts";
import { readRequirementsFile } from "./requirements-file.ts";
import { SETTINGS, type SettingKey, type SettingValue } from "./settings.ts";
import { InvalidValue } from "./values.ts";
import { type ConfigFile, readConfigFile } from "./yaml-file.ts";

export interface ConfigSource {
  /** By name without dashes; "config" names the file, "json" is a switch. */
  readonly flags: FlagValues;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly folder: string;
  readonly host: HostFacts;
}

export interface LoadedConfig {
  readonly config: AgentConfig;
  readonly warnings: readonly string[];
}

/** An invalid configuration; each problem names its flag, variable or line. */
export class InvalidConfig extends GrapevineError {
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    const list = problems.length === 1 ? `: ${problems[0]}` : `:\n  ${problems.join("\n  ")}`;
    super("config_invalid", `invalid configuration${list}`);
    this.problems = problems;
  }
}

/** Throws InvalidConfig with all problems, or `identity_missing`. */
export function loadConfig(source: ConfigSource): LoadedConfig {
  const file = readFile(source);
  const variables = fromVariables(source.env, source.folder);
  const flags = fromFlags(source.flags, source.folder);
  // GRAPEVINE_SOCKET selects the agent for commands: for an agent it is only a default.
  const overriding = new Map(variables.given);
  overriding.delete("socket");
  const layers = [flags, overriding, file.given, variables.given];
  const merged = new Merged(layers, [...file.problems]);
  const config = build(merged, file, source);
  if (merged.problems.length > 0) throw new InvalidConfig(merged.problems);
  if (config === undefined) throw identityMissing();
  const telemetry = readOtlp(source.env).warnings;
  const notes = [
    ...useless(config, merged),
    ...uselessWithoutCapture(config, merged),
    ...warnOfTemporaryState(merged, config, source.host),
  ];
  return { config, warnings: [...variables.warnings, ...telemetry, ...notes] };
}

/**
 * The default for a user without a home directory is temporary, but registrations must survive a
 * reboot.
 */
function warnOfTemporaryState(
  merged: Merged,
  { dataDir, trust }: AgentConfig,
  { temporary }: HostFacts,
): string[] {
  const isLasting = merged.has("dataDir") || !dataDir.startsWith(`${temporary}/`);
  if (isLasting || trust.kind === "dev") return [];
  return [`${dataDir} may not survive a reboot; choose another directory with --data-dir`];
}

function readRequirements(merged: Merged): AgentConfig["requirements"] {
  const path = merged.get("requirements");
  if (path === undefined) return [];
  const { requirements, problems } = readRequirementsFile(path);
  merged.problems.push(...problems);
  return requirements?.rules ?? [];
}

function usableBlock(merged: Merged): AgentConfig["vip"] {
  const given = merged.get("vip");
  return typeof given === "string" ? undefined : given;
}

function useless({ dns, vip }: AgentConfig, merged: Merged): readonly string[] {
  const given = merged.get("vip");
  if (typeof given === "string")
    return [`${merged.place("vip")}: ${given}; names get no addresses`];
  if (vip === undefined || dns !== undefined) return [];
  return [`${merged.place("vip")}: has no effect with --dns off, because no name can be resolved`];
}

function uselessWithoutCapture(config: AgentConfig, merged: Merged): string[] {
  const hasEngine = config.capture === "docker" || config.capture === "podman";
  const unused = [
    merged.has("captureUser") &&
      !needsParent(config) &&
      `${merged.place("captureUser")}: has no effect without --capture`,
    merged.has("engineSocket") &&
      !hasEngine &&
      `${merged.place("engineSocket")}: has no effect without --capture docker or podman`,
  ];
  return unused.filter((each) => each !== false);
}

function readFile({ flags, env, folder }: ConfigSource): ConfigFile {
  const given = flags["config"] ?? env["GRAPEVINE_CONFIG"];
  if (typeof given !== "string" || given === "") {
    return { given: new Map(), services: [], problems: [] };
  }
  return readConfigFile(resolve(folder, given));
}

/** Looks up a setting in flags, then variables, then the file. */
class Merged {
  readonly problems: string[];
  readonly #layers: readonly Given[];

  constructor(layers: readonly Given[], problems: string[]) {
    this.#layers = layers;
    this.problems = problems;
  }

  has(key: SettingKey): boolean {
    return this.#layers.some((layer) => layer.has(key));
  }

  /** The source of a setting: "--bind", "GRAPEVINE_BIND", or file, line, column and key. */
  place(key: SettingKey): string {
    return this.#texts(key)[0]?.place ?? `--${SETTINGS[key].flag}`;
  }

  /** The last value given; undefined if there is none, if it is invalid, or if it means "off". */
  get<Key extends SettingKey>(key: Key): SettingValue<Key> | undefined {
    return this.all(key).at(-1);
  }

  all<Key extends SettingKey>(key: Key): SettingValue<Key>[] {
    const { format } = SETTINGS[key];
    const values: SettingValue<Key>[] = [];
    for (const { text, place, folder } of this.#texts(key)) {
      try {
        const isPath = format === FILE_PATH || (format === PATH_OR_INVITE && !isInviteText(text));
        const full = isPath && text !== "" && !isAbsolute(text) ? join(folder, text) : text;
        values.push(format.read(full) as SettingValue<Key>);
      } catch (problem) {
        if (!(problem instanceof InvalidValue)) throw problem;
        this.problems.push(`${place}: ${problem.message}`);
      }
    }
    return values;
  }

  #texts(key: SettingKey) {
    return this.#layers.find((layer) => layer.has(key))?.get(key) ?? [];
  }
}

/** Undefined if there is neither an identity nor --dev. */
function build(merged: Merged, file: ConfigFile, source: ConfigSource): AgentConfig | undefined {
  const { env, host, flags } = source;
  const dev = merged.get("dev") === true;
  const given = merged.get("name");
  const anywhere = dev ? "127.0.0.1" : everyInterface();
  const telemetry = readOtlp(env);
  const config: Omit<AgentConfig, "trust"> = {
    name: given ?? defaultName(),
    nameGiven: given !== undefined,
    dataDir: merged.get("dataDir") ?? defaultDataDir(env, host),
    socket: merged.get("socket") ?? defaultSocketPath(env, host),
    socketGroup: merged.get("socketGroup"),
    socketTargets: merged.get("socketTargets"),
    bind: listen(merged.get("bind"), anywhere, 7946, dev),
    linkBind: listen(merged.get("linkBind"), anywhere, 7947, dev),
    advertise: merged.get("advertise"),
    linkAdvertise: merged.get("linkAdvertise"),
    httpProxy: optional(merged, "httpProxy", 15_001, dev),
    admin: optional(merged, "admin", 15_000, dev),
    dns: optional(merged, "dns", 15_053, dev),
    dnsForward: readForward(merged),
    vip: usableBlock(merged),
    ...readNaming(merged),
    ...readCapture(merged),
    join: [...new Set(merged.all("join"))],
    zone: merged.get("zone"),
    region: merged.get("region"),
    labels: readLabels(merged),
    cluster: merged.get("cluster") ?? CLUSTER_DEFAULT,
    invite: merged.get("invite"),
    egress: merged.get("egress") ?? "allow",
    requirements: readRequirements(merged),
    allowedHosts: merged.all("allowedHosts"),
    trustedProxies: merged.all("trustedProxies"),
    drainTimeoutMs: merged.get("drainTimeout") ?? DRAIN_TIMEOUT_MS,
    dataLoop: merged.get("dataLoop") ?? "auto",
    dataThreads: merged.get("dataThreads") ?? "auto",
    accessLog: merged.get("accessLog"),
    logLevel: merged.get("logLevel") ?? "info",
    sampledShare: telemetry.sampledShare,
    propagation: telemetry.propagation,
    otlp: telemetry.settings,
    enableExecChecks: merged.get("enableExecChecks") === true,
    services: file.services,
    json: flags["json"] === true,
    source,
  };
  checkSocket(merged, config.socket);
  const trust = readTrust(merged, config);
  return trust && { ...config, trust };
}

function readNaming(merged: Merged): Pick<AgentConfig, "namespace" | "kubernetesNames"> {
  const namespace = merged.get("namespace") ?? DEFAULT_NAMESPACE;
  const domain = merged.get("kubernetesNames");
  return { namespace, kubernetesNames: domain === undefined ? undefined : { domain, namespace } };
}

function readCapture(
  merged: Merged,
): Pick<AgentConfig, "capture" | "captureUser" | "engineSocket" | "kubernetes"> {
  const capture = merged.get("capture") ?? "off";
  const kubernetes = merged.get("kubernetes") ?? "off";
  if (capture !== "off" && kubernetes !== "off") {
    merged.problems.push(
      `${merged.place("capture")} and ${merged.place("kubernetes")} exclude each other: the ` +
        "agent of a node captures its pods by itself",
    );
  }
  const vip = usableBlock(merged);
  const [namesAddress = ""] = NAMES_BLOCK.split("/");
  const names = parseAddressBlock(NAMES_BLOCK);
  const overlaps =
    vip && names && (isInBlock(vip, namesAddress) || isInBlock(names, addressAt(vip, 0)));
  if (capture === "host" && overlaps) {
    merged.problems.push(
      `${merged.place("vip")}: overlaps ${NAMES_BLOCK}, which --capture host uses; choose another block`,
    );
  }
  const [captureUser, engineSocket] = [merged.get("captureUser"), merged.get("engineSocket")];
  return { capture, captureUser, engineSocket, kubernetes };
}

/** Undefined if the agent has no source of an identity. */
function readTrust(
  merged: Merged,
  config: Omit<AgentConfig, "trust">,
): AgentConfig["trust"] | undefined {
  const file = merged.get("identity");
  if (merged.get("dev") !== true) {
    const hasSource =
      config.kubernetes !== "off" ||
      (file ?? config.invite) !== undefined ||
      existsSync(join(config.dataDir, "key.json"));
    return hasSource ? { kind: "identity", file } : undefined;
  }
  for (const key of ["identity", "invite"] as const) {
    if ((key === "identity" ? file : config.invite) === undefined) continue;
    merged.problems.push(
      `${merged.place("dev")} and ${merged.place(key)} exclude each other: use either a ` +
        "real identity or the development one",
    );
  }
  checkLoopback(merged, config);
  return { kind: "dev" };
}

function listen(
  given: HostPort | undefined,
  host: string,
  port: number,
  dev: boolean,
): ListenAddress {
  return given === undefined ? { host, port, movable: dev } : { ...given, movable: false };
}

function optional(
  merged: Merged,
  key: "httpProxy" | "admin" | "dns",
  port: number,
  dev: boolean,
): ListenAddress | undefined {
  const given = merged.get(key);
  if (given === undefined && merged.has(key)) return undefined;
  const address = listen(given, "127.0.0.1", port, dev);
  // A second agent on a host must start without having to name a port for DNS.
  return key === "dns" && given === undefined && !dev ? { ...address, isOptional: true } : address;
}

function checkSocket(merged: Merged, path: string): void {
  const bytes = Buffer.byteLength(path);
  if (bytes <= SOCKET_PATH_BYTES_MAX) return;
  merged.problems.push(
    `${merged.place("socket")}: ${path} is ${bytes} bytes long; the system's limit for Unix ` +
      `sockets is ${SOCKET_PATH_BYTES_MAX}; choose a shorter path`,
  );
}

function readForward(merged: Merged): readonly HostPort[] | undefined {
  if (!merged.has("dnsForward")) return undefined;
  const given = merged.all("dnsForward");
  const servers = given.filter((server) => server !== undefined);
  if (servers.length > 0 && servers.length < given.length) {
    merged.problems.push(
      `${merged.place("dnsForward")}: "off" cannot be combined with servers; remove one of them`,
    );
  }
  return servers;
}

function readLabels(merged: Merged): Readonly<Record<string, string>> {
  const labels = Object.fromEntries(merged.all("labels"));
  const count = Object.keys(labels).length;
  if (count > LABELS_MAX) {
    merged.problems.push(
      `${merged.place("labels")}: an agent can have at most ${LABELS_MAX} labels, not ${count}`,
    );
  }
  return labels;
}

/** The development identity is public, so no listener may be reachable from other hosts. */
function checkLoopback(merged: Merged, config: Omit<AgentConfig, "trust">): void {
  const { bind, linkBind, httpProxy, admin, dns, advertise, linkAdvertise } = config;
  const addresses: [SettingKey, HostPort | undefined][] = [
    ["bind", bind],
    ["linkBind", linkBind],
    ["advertise", parseHostPort(advertise ?? "")],
    ["linkAdvertise", parseHostPort(linkAdvertise ?? "")],
    ["httpProxy", httpProxy],
    ["admin", admin],
    ["dns", dns],
    ...config.join.map((text): [SettingKey, HostPort | undefined] => ["join", parseHostPort(text)]),
  ];
  for (const [key, address] of addresses) {
    if (address === undefined || isLoopback(address.host)) continue;
    merged.problems.push(
      `${merged.place(key)}: ${formatHostPort(address.host, address.port)} is not a loopback ` +
        "address, as --dev requires; use 127.0.0.1, or an identity (grapevine ca init, grapevine " +
        "ca issue) instead of --dev",
    );
  }
}

/** The first label of the host name, with characters that are invalid in a DNS label replaced. */
function defaultName(): string {
  const first = hostname().toLowerCase().split(".")[0] ?? "";
  const label = first
    .replaceAll(/[^a-z0-9-]/g, "-")
    .replace(/^-+/, "")
    .slice(0, 60);
  const trimmed = label.replace(/-+$/, "");
  return isLabel(trimmed) ? trimmed : "agent";
}

function identityMissing(): GrapevineError {
  return new GrapevineError(
    "identity_missing",
    "an agent needs an identity: set --identity FILE, or identity: in the configuration file.\n" +
      "  Create an authority for the mesh and an identity for each agent, on an offline " +
      "machine:\n" +
      "    grapevine ca init ./ca --trust-domain example.org\n" +
      "    grapevine ca issue --ca ./ca --name NAME --services LIST -o NAME.id\n" +
      "  A host can also enrol with --invite FILE, or keep its key: grapevine identity request.\n" +
      "  To try Grapevine on this machine only, use --dev instead.",
  );
}
