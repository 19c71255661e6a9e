/**
 * Connects the node's rules for addresses to this host: its interfaces, its resolver and its two
 * listeners for peers.
 */
import { isIP, isIPv4 } from "node:net";
import type { Logger } from "pino";
import type { CloseReason } from "../../core/seams.ts";
import type { NodeId } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import type { Advertised } from "../../node/contract.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import { OwnAddress, type Tester, type Unreached } from "../../node/own-address.ts";
import { type Resolved, SeedNames } from "../../node/seed-names.ts";
import { listNames } from "../../observe/format.ts";
import type { UnreachedAddress } from "../../observe/report.ts";
import {
  formatHostPort,
  type HostPort,
  isBoundTo,
  isLoopback,
  isUnspecified,
  parseHostPort,
} from "../../transport/addresses.ts";
import { SystemClock } from "../../transport/clock.ts";
import type { RunningControlTransport } from "../../transport/control/control-transport.ts";
import { lookupHost } from "../../transport/dns/host-lookup.ts";
import { systemRandom } from "../../transport/entropy.ts";
import type { AgentConfig } from "../config/config.ts";

const FLAGS = {
  bind: { listen: "--bind", advertise: "--advertise" },
  link: { listen: "--link-bind", advertise: "--link-advertise" },
} as const;

interface Sources {
  readonly config: AgentConfig;
  readonly isDev: boolean;
  readonly logger: Logger;
  /** Receives the result of dialling a seed name, as if it were an address. */
  readonly onNameDialed: (name: string, failure: CloseReason | undefined) => void;
  readonly planes: {
    readonly control: RunningControlTransport;
    readonly links: { readonly address: string };
    readonly linkAdvertised: string;
  };
}

type Addressed = Pick<MeshNode<LocalInstance>, "view" | "moveTo" | "join" | "removeSeed">;

export class Addressing {
  readonly #parts: Sources;
  readonly #own: OwnAddress;
  readonly #seeds: SeedNames;
  /** The listeners whose advertised host this agent chooses. */
  readonly #open: Partial<Record<keyof Advertised, HostPort>> = {};
  /** Set while the node is running. */
  #node: Addressed | undefined;

  constructor(parts: Sources) {
    const { config, planes } = parts;
    const clock = new SystemClock();
    this.#parts = parts;
    for (const plane of ["bind", "link"] as const) {
      const listener = this.#listener(plane);
      const given = plane === "bind" ? config.advertise : config.linkAdvertise;
      if (given === undefined && isUnspecified(listener.host)) this.#open[plane] = listener;
    }
    const first = this.#open.bind === undefined ? planes.linkAdvertised : planes.control.advertised;
    const random = systemRandom();
    this.#own = new OwnAddress(
      {
        clock,
        random,
        hosts: () => this.#hosts(),
        advertisedAt: (host) => this.#advertisedAt(host),
        testers: () => this.#testers(),
        ask: (peer, dials, done) => void planes.control.askToDial(peer, dials).then(done),
        onMove: (advertised) => this.#onMove(advertised),
      },
      parseHostPort(first)?.host ?? "",
    );
    this.#seeds = new SeedNames({
      clock,
      random,
      resolve: (name, done) => void addressesOf(name).then(done),
      isOwn: (address) => address === this.advertised.bind || this.#isListener(address),
      isAlone: () => planes.control.localEnds().length === 0,
      seeds: {
        join: (address) => this.#node?.join(address),
        removeSeed: (address) => this.#node?.removeSeed(address),
      },
      onOutcome: parts.onNameDialed,
    });
  }

  get advertised(): Advertised {
    return this.#own.advertised;
  }

  /** Call it once the node has booted. */
  start(node: Addressed): void {
    this.#node = node;
    this.#own.start();
    for (const seed of this.#parts.config.join) this.join(seed);
  }

  stop(): void {
    this.#node = undefined;
    this.#own.stop();
    this.#seeds.stop();
  }

  /** The transport refuses a development agent's names beyond loopback, so they are not resolved. */
  join(seed: string): void {
    const isRefused = this.#parts.isDev && !isLoopback(parseHostPort(seed)?.host ?? "");
    if (isName(seed) && !isRefused && seed !== this.advertised.bind) this.#seeds.addName(seed);
    else this.#seeds.addAddress(seed);
  }

  onDialed(address: string, failure: CloseReason | undefined): void {
    this.#seeds.onDialed(address, failure);
  }

  /** A new member may be the first to show which of the host's addresses leads to the mesh. */
  onMemberJoined(): void {
    if (this.#node !== undefined) this.#own.review();
  }

  unreached(): UnreachedAddress[] {
    const nameOf = (peer: NodeId) => this.#node?.view().members.get(peer)?.name || peer;
    return this.#own.unreached.map((each) => ({
      address: each.address,
      from: listNames(each.peers.map(nameOf).sort()),
      why: each.why,
      remedy: this.#remedy(each),
    }));
  }

  #remedy({ plane, address }: Unreached): string {
    const { listen, advertise } = FLAGS[plane];
    const { host, port } = this.#listener(plane);
    if (!isUnspecified(host) && isIP(host) !== 0 && !this.#hasAddress(host)) {
      return `this host no longer has ${host}: change or omit ${listen}, and restart the agent`;
    }
    if (isLoopback(host) && this.#testers().some(({ local }) => !isLoopback(local))) {
      return `it listens only on ${host}: change or omit ${listen}, and restart the agent`;
    }
    const { config } = this.#parts;
    const isGiven = (plane === "bind" ? config.advertise : config.linkAdvertise) !== undefined;
    return isGiven
      ? `correct ${advertise} ${address}, or let TCP through from there to port ${port}`
      : `open TCP port ${port} in the firewall; behind NAT, forward it and set ${advertise}`;
  }

  #hasAddress(host: string): boolean {
    return isLoopback(host) || this.#parts.planes.control.hosts().includes(host);
  }

  #listener(plane: keyof Advertised): HostPort {
    const { control, links } = this.#parts.planes;
    return parseHostPort(plane === "bind" ? control.address : links.address) as HostPort;
  }

  #isListener(address: string): boolean {
    const [target, own] = [parseHostPort(address), this.#listener("bind")];
    return target?.port === own.port && isBoundTo(target.host, own.host);
  }

  /** A listener on 0.0.0.0 accepts no IPv6. */
  #hosts(): string[] {
    const open = Object.values(this.#open);
    const isIPv4Only = open.some(({ host }) => isIPv4(host));
    const all = open.length === 0 ? [] : this.#parts.planes.control.hosts();
    return all.filter((host) => !isIPv4Only || isIPv4(host));
  }

  #advertisedAt(host: string): Advertised {
    const { planes } = this.#parts;
    const { bind, link } = this.#open;
    return {
      bind: bind === undefined ? planes.control.advertised : formatHostPort(host, bind.port),
      link: link === undefined ? planes.linkAdvertised : formatHostPort(host, link.port),
    };
  }

  /** A peer on this host reaches every listener, so it can only judge a configured address. */
  #testers(): readonly Tester[] {
    const { config, planes } = this.#parts;
    const all = planes.control.localEnds();
    const remote = all.filter(({ local, remote }) => local !== remote && !isLoopback(local));
    const isGiven = config.advertise !== undefined || config.linkAdvertise !== undefined;
    return remote.length === 0 && isGiven ? all : remote;
  }

  #onMove(advertised: Advertised): void {
    const { bind, link } = advertised;
    this.#parts.logger.info(advertised, `now advertising ${bind} and ${link}`);
    this.#node?.moveTo(advertised);
  }
}

function isName(address: string): boolean {
  const host = parseHostPort(address)?.host;
  return host !== undefined && isIP(host) === 0;
}

/** All addresses of HOST:PORT, each with its port. */
export async function addressesOf(address: string): Promise<Resolved> {
  const { host = "", port = 0 } = parseHostPort(address) ?? {};
  try {
    const found = await lookupHost(host);
    return found.map((each) => formatHostPort(each.address, port));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return { kind: "unreachable", detail: `${host} cannot be resolved (${code})` };
  }
}
