/**
 * `grapevine agent --check`: finds problems that would keep an agent from starting or joining. It
 * changes nothing: it creates no directory, leaves no port open, and does not appear as a member to
 * the seeds it tests. It can run while the agent itself is running.
 */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import type { CloseReason } from "../../core/seams.ts";
import type { WallMillis } from "../../core/types.ts";
import { formatHostPort, isBoundTo, parseHostPort } from "../../transport/addresses.ts";
import { createControlTransport } from "../../transport/control/control-transport.ts";
import { DnsServer } from "../../transport/dns/dns-server.ts";
import { canDuplicateDescriptors } from "../../transport/duplicate-descriptor.ts";
import { checkDataDir, dataDirHolder } from "../../transport/storage/data-dir.ts";
import { checkFolder } from "../../transport/storage/make-folder.ts";
import { refuseIfServed } from "../api/socket-file.ts";
import type { NodeStatus } from "../api/status.ts";
import { checkParentPrivileges } from "../capture/privileges.ts";
import { findUser } from "../capture/user.ts";
import { type AgentConfig, type ListenAddress, needsParent } from "../config/config.ts";
import { checkInvite, tryEnrolment } from "../identity/enrol.ts";
import { HostIdentity } from "../identity/host-identity.ts";
import { establishTrust, openHost, type Trust } from "../identity/trust.ts";
import { listenAt } from "../listeners/listen.ts";
import { socketUnitAddress, unsharable } from "../systemd.ts";
import { addressesOf } from "./addressing.ts";
import { explain } from "./join-attempts.ts";

const SEED_ADDRESSES_MAX = 8;

export interface Preflight {
  /** What would keep the agent from starting or joining, one line each. */
  readonly problems: readonly string[];
  /** What the agent would start with, but the operator should know. */
  readonly warnings: readonly string[];
}

/** `answering` is the status of the agent at the configured socket, if there is one. */
export async function checkBeforeStart(
  config: AgentConfig,
  answering: NodeStatus | undefined,
): Promise<Preflight> {
  const problems: string[] = [];
  const noting = async (work: () => unknown) => {
    try {
      await work();
    } catch (error) {
      problems.push(firstLine((error as Error).message));
    }
  };
  if (needsParent(config)) {
    await noting(() => checkParentPrivileges(config));
    await noting(() => findUser(config.captureUser));
  }
  // If the agent with this configuration is running, its directory, socket and ports are in use.
  const isRunning = answering !== undefined && dataDirHolder(config.dataDir) === answering.pid;
  const held = isRunning ? Object.values(answering.addresses) : [];
  if (!isRunning) {
    await noting(() => checkDataDir(config.dataDir));
    await noting(() => checkFolder(dirname(config.socket)));
    await noting(() => refuseIfServed(config.socket));
  }
  const inherited = await socketUnitAddress(configPath(config));
  if (inherited !== undefined) await noting(() => compareProxy(config, inherited));
  await checkPorts(config, inherited === undefined ? held : [...held, inherited], noting);
  const trust = await noted(noting, () => withoutTraces(config));
  if (trust instanceof HostIdentity) {
    const warnings: string[] = [];
    await noting(async () => warnings.push(await tryEnrolment(config, trust)));
    return { problems, warnings };
  }
  for (const { namespace, name } of config.services) {
    await noting(() => trust?.refuseUncertified(namespace, name));
  }
  if (trust === undefined) return { problems, warnings: [] };
  const seeds = await checkSeeds(config, trust);
  return {
    problems: [...problems, ...seeds.problems],
    warnings: [...trust.warnings, ...seeds.warnings],
  };
}

type Noting = (work: () => unknown) => Promise<void>;

async function noted<Value>(noting: Noting, work: () => Value): Promise<Value | undefined> {
  let value: Value | undefined;
  await noting(() => {
    value = work();
  });
  return value;
}

/**
 * Creating a development identity writes to the data directory and claims a name: uses a temporary
 * one. Returns the host itself if it has yet to enrol.
 */
function withoutTraces(config: AgentConfig): Trust | HostIdentity {
  const host = openHost(config, true);
  if (host !== undefined) {
    const isValid = host.credentials.isValid(Date.now() as WallMillis);
    return !isValid && checkInvite(config, host) ? host : establishTrust(config, host);
  }
  const dataDir = mkdtempSync(join(tmpdir(), "grapevine-check-"));
  try {
    return establishTrust({ ...config, dataDir, nameGiven: true }, host);
  } finally {
    rmSync(dataDir, { recursive: true, force: true });
  }
}

function configPath({ source: { flags, env, folder } }: AgentConfig): string {
  return resolve(folder, String(flags["config"] ?? env["GRAPEVINE_CONFIG"] ?? ""));
}

/** The agent refuses to start if systemd passes it a listener at another address. */
function compareProxy({ httpProxy: proxy, dataThreads }: AgentConfig, inherited: string): void {
  if (dataThreads !== "auto" && dataThreads > 0 && !canDuplicateDescriptors()) throw unsharable();
  const own = proxy === undefined ? "off" : formatHostPort(proxy.host, proxy.port);
  if (own === inherited) return;
  throw new GrapevineError(
    "config_invalid",
    `httpProxy is ${own}, but grapevine.socket listens on ${inherited}; make its ListenStream= ` +
      "and the configuration equal",
  );
}

/** Closes a listener. */
type Close = () => Promise<unknown>;
type Open = (host: string, port: number) => Promise<Close>;

/** Keeps all ports open until the end, which also finds two settings with the same port. */
async function checkPorts(
  { bind, linkBind, httpProxy, admin, dns }: AgentConfig,
  held: readonly string[],
  noting: Noting,
): Promise<void> {
  const heldPorts = new Set(held.map((address) => parseHostPort(address)?.port));
  const wanted: readonly (readonly [string, ListenAddress | undefined, Open])[] = [
    ["--bind", bind, openTcp],
    ["--link-bind", linkBind, openTcp],
    ["--http-proxy", httpProxy, openTcp],
    ["--admin", admin, openTcp],
    ["--dns", dns, openDns],
  ];
  const opened: Close[] = [];
  for (const [flag, address, open] of wanted) {
    if (address === undefined || address.movable || heldPorts.has(address.port)) continue;
    if (address.isOptional === true) continue;
    await noting(async () => opened.push(await listenAt(address, flag, open)));
  }
  await Promise.all(opened.map((close) => close()));
}

async function openTcp(host: string, port: number): Promise<Close> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen({ host, port }), "listening");
  return () => new Promise((closed) => server.close(closed));
}

async function openDns(host: string, port: number): Promise<Close> {
  const server = await DnsServer.open(host, port, async () => undefined);
  return () => server.close();
}

/**
 * A seed that refuses this agent will go on refusing it. One that cannot be reached is retried
 * forever, and the first host of a mesh reaches none.
 */
async function checkSeeds(config: AgentConfig, trust: Trust): Promise<Preflight> {
  const transport = await createControlTransport({
    identity: { ...trust.identity, trustDomain: trust.mesh },
    bind: "127.0.0.1:0",
    check: trust.checkPeer,
    topics: [],
    report: () => {},
  });
  try {
    const tried = await Promise.all(
      config.join.map((seed) =>
        trySeed(seed, config, (address) => transport.tryHandshake(address)),
      ),
    );
    const results = tried.flat();
    const describe = (isRefusal: boolean) =>
      results.flatMap(({ label, failure }) => {
        if (failure === undefined || isRefused(failure) !== isRefusal) return [];
        return [`--join ${label}: ${explain(failure)}`];
      });
    const unreachable = describe(false);
    const isAlone = unreachable.length > 0 && unreachable.length === results.length;
    const advice = "no seed answers; this is normal only for the first host of a mesh";
    return { problems: describe(true), warnings: [...unreachable, ...(isAlone ? [advice] : [])] };
  } finally {
    await transport.stop();
  }
}

/** Something answers, but not as a member of this mesh. */
function isRefused({ kind }: CloseReason): boolean {
  return kind === "rejected";
}

/** Tries the addresses of a seed. Of a name that answers somewhere, only refusals are of interest. */
async function trySeed(
  seed: string,
  config: AgentConfig,
  shake: (address: string) => Promise<CloseReason | undefined>,
): Promise<{ readonly label: string; readonly failure: CloseReason | undefined }[]> {
  if (seed === config.advertise) return [];
  const resolved = await addressesOf(seed);
  if ("kind" in resolved) return [{ label: seed, failure: resolved }];
  const others = resolved.filter((address) => !isOwn(address, config)).slice(0, SEED_ADDRESSES_MAX);
  const results = await Promise.all(
    others.map(async (address) => {
      const label = resolved.length === 1 ? seed : `${seed} (${address})`;
      return { label, failure: await shake(address) };
    }),
  );
  if (results.every(({ failure }) => failure !== undefined)) return results;
  return results.filter(({ failure }) => failure === undefined || isRefused(failure));
}

/** Hosts that share a configuration list themselves among the seeds. */
function isOwn(address: string, { bind, advertise }: AgentConfig): boolean {
  const seed = parseHostPort(address);
  return address === advertise || (seed?.port === bind.port && isBoundTo(seed.host, "::"));
}

function firstLine(text: string): string {
  return text.split("\n", 1)[0] ?? text;
}
