/** Where captured connections lead, by the address that their clients have dialled. Each thread has a copy. */
import { isIPv6, SocketAddress } from "node:net";
import type { MeshTarget } from "../../core/names.ts";
import type { FixedMode } from "../../core/outbound/destination.ts";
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
}

export type CaptureUpdate =
  | { readonly kind: "captureTargets"; readonly targets: readonly CaptureTarget[] }
  /** The addresses of names. All their ports are captured, and the mesh says what each speaks. */
  | { readonly kind: "captureNames"; readonly names: readonly (readonly [string, MeshTarget])[] };

/** A port scan must not fill the memory. */
const NAMED_MODES_MAX = 16_384;

export class CapturedTargets {
  #targets = new Map<string, CapturedCall>();
  #names = new Map<string, MeshTarget>();
  /** Connections to one destination share their mode, and with it what the router has learnt about it. */
  readonly #namedModes = new Map<string, FixedMode>();

  learn(update: CaptureUpdate): void {
    if (update.kind === "captureTargets") {
      this.#targets = new Map(update.targets.map(entryOf));
      return;
    }
    this.#namedModes.clear();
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
    let mode = this.#namedModes.get(key);
    if (mode === undefined) {
      if (this.#namedModes.size >= NAMED_MODES_MAX) this.#namedModes.clear();
      mode = {
        kind: "service",
        service: named.service,
        instance: named.instance,
        port,
        refusesPages,
      };
      this.#namedModes.set(key, mode);
    }
    return { mode, isHttp: protocolAt(view.services.get(named.service), port) !== "tcp" };
  }
}

/** What a name with this IPv4 address resolves to where there is only IPv6. */
export function ipv6AddressOfName(address: string): string {
  return canonical(`${NAMES_PREFIX_IPV6}${address}`);
}

function entryOf(target: CaptureTarget): [string, CapturedCall] {
  const { address, port, service, instance, servicePort = port, isHttp } = target;
  const mode = { kind: "service", service, instance, port: servicePort } as const;
  return [`${canonical(address)} ${port}`, { mode, isHttp }];
}

function canonical(address: string): string {
  return isIPv6(address) ? new SocketAddress({ address, family: "ipv6" }).address : address;
}
