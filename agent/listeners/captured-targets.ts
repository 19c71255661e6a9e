/** Where captured connections lead, by the address that their clients have dialled. Each thread has a copy. */
import { SocketAddress } from "node:net";
import type { MeshTarget } from "../../core/names.ts";
import type { FixedMode } from "../../core/outbound/destination.ts";
import type { Draft } from "../../core/record.ts";
import type { ServiceKey } from "../../core/types.ts";
import { type MeshView, protocolAt } from "../../core/view.ts";
import type { HostPort } from "../../transport/addresses.ts";
import { NAMES_PREFIX_IPV6 } from "../../transport/capture/contract.ts";
import type { CapturedCall } from "../../transport/http/listener.ts";

export interface CaptureTarget {
  readonly address: string;
  readonly port: number;
  readonly service: ServiceKey;
  readonly instance?: string | undefined;
  /** The service's port, if it is not the one that is dialled, as at the address of a pod. */
  readonly servicePort?: number | undefined;
  /** Otherwise, bytes are forwarded. */
  readonly isHttp: boolean;
  /** Nothing serves it, so connections are refused before they open. */
  readonly isRefused?: boolean;
}

export function isSameTarget(one: CaptureTarget, other: CaptureTarget): boolean {
  return (
    one.address === other.address &&
    one.port === other.port &&
    one.service === other.service &&
    one.instance === other.instance &&
    one.servicePort === other.servicePort &&
    one.isHttp === other.isHttp &&
    one.isRefused === other.isRefused
  );
}

export type CaptureUpdate =
  | { readonly kind: "captureTargets"; readonly targets: readonly CaptureTarget[] }
  /** The addresses of names. All their ports are captured, and the mesh says what each speaks. */
  | { readonly kind: "captureNames"; readonly names: readonly (readonly [string, MeshTarget])[] };

/** A port scan must not fill the memory. */
const NAMED_CALLS_MAX = 16_384;

/** Open connections share it, and so follow a change of the address's destination. */
interface KnownCall extends CapturedCall {
  readonly mode: Draft<Extract<FixedMode, { kind: "service" }>>;
  target: CaptureTarget;
  isOver: boolean;
  /** The number of the last update that has listed it. */
  listedBy: number;
}

export class CapturedTargets {
  /** Called when destinations have ended. */
  readonly watchers = new Set<() => void>();
  readonly #targets = new Map<string, KnownCall>();
  #updates = 0;
  #names = new Map<string, MeshTarget>();
  /** Connections to one destination share their call, and with it what the listener and the router keep for it. */
  readonly #namedCalls = new Map<string, CapturedCall>();

  learn(update: CaptureUpdate): void {
    if (update.kind === "captureTargets") {
      this.#replaceTargets(update.targets);
      return;
    }
    this.#namedCalls.clear();
    this.#names = new Map();
    for (const [address, target] of update.names) {
      this.#names.set(address, target).set(ipv6AddressOfName(address), target);
    }
  }

  /** `refusesPages` must be the same in all calls. */
  find({ host, port }: HostPort, view: MeshView, refusesPages: boolean): CapturedCall | undefined {
    const key = `${host} ${port}`;
    const named = this.#names.get(host);
    if (named === undefined) return this.#targets.get(key);
    const { service, instance } = named;
    const isHttp = protocolAt(view.services.get(service), port) !== "tcp";
    const known = this.#namedCalls.get(key);
    if (known?.isHttp === isHttp) return known;
    if (this.#namedCalls.size >= NAMED_CALLS_MAX) this.#namedCalls.clear();
    const mode: FixedMode = { kind: "service", service, instance, port, refusesPages };
    const call = { mode, isHttp };
    this.#namedCalls.set(key, call);
    return call;
  }

  /** Targets that stay keep their mode. */
  #replaceTargets(targets: readonly CaptureTarget[]): void {
    this.#updates += 1;
    const ended: KnownCall[] = [];
    for (const target of targets) {
      const key = `${canonical(target.address)} ${target.port}`;
      const { isHttp } = target;
      const known = this.#targets.get(key);
      if (known?.isHttp === isHttp) {
        if (known.target !== target) Object.assign(known.mode, modeOf(target));
        known.target = target;
        known.listedBy = this.#updates;
        continue;
      }
      if (known !== undefined) ended.push(known);
      const call = { mode: modeOf(target), isHttp, target, isOver: false, listedBy: this.#updates };
      this.#targets.set(key, call);
    }
    for (const [key, known] of this.#targets) {
      if (known.listedBy === this.#updates) continue;
      this.#targets.delete(key);
      ended.push(known);
    }
    for (const call of ended) call.isOver = true;
    if (ended.length > 0) for (const watcher of this.watchers) watcher();
  }
}

function modeOf({ service, instance, port, servicePort = port }: CaptureTarget): KnownCall["mode"] {
  return { kind: "service", service, instance, port: servicePort };
}

/** What a name with this IPv4 address resolves to where there is only IPv6. */
export function ipv6AddressOfName(address: string): string {
  return canonical(`${NAMES_PREFIX_IPV6}${address}`);
}

function canonical(address: string): string {
  return address.includes(":") ? new SocketAddress({ address, family: "ipv6" }).address : address;
}
