/**
 * Determines the SPIFFE id of a caller: spiffe://DOMAIN/ns/shop/sa/orders for a workload, or
 * spiffe://DOMAIN/node/NAME if the workload is unknown or the agent's certificate does not permit
 * it. A compromised host can therefore only impersonate workloads named in its certificate.
 */
import { isLabel } from "../names.ts";
import type { NodeId } from "../types.ts";
import { type Certificate, maySpeakFor, permits, readCertificate } from "./certificate.ts";

interface Peer {
  readonly certificate: Certificate;
  /** SPIFFE ids by claimed workload. */
  readonly ids: Map<string, string>;
}

/** Cached claims per peer. A full cache is cleared. */
const CLAIMS_MAX = 1_024;
const SPIFFE_ID = /^spiffe:\/\/[^/]+\/(?:ns\/([^/]+)\/sa\/([^/]+)|node\/([^/]+))$/;

export class Callers {
  readonly #certificateOf: (peer: NodeId) => Uint8Array | undefined;
  readonly #onForeignClaim: (peer: NodeId, workload: string) => void;
  /** By certificate, so that an entry goes with the link that holds it. */
  readonly #peers = new WeakMap<Uint8Array, Peer>();

  /**
   * `certificateOf`: returns the peer's verified certificate. `onForeignClaim`: called once for
   * each new claim that the certificate does not permit.
   */
  constructor(
    certificateOf: (peer: NodeId) => Uint8Array | undefined,
    onForeignClaim: (peer: NodeId, workload: string) => void,
  ) {
    this.#certificateOf = certificateOf;
    this.#onForeignClaim = onForeignClaim;
  }

  /** `named`: the workload that the peer calls for, as "NAMESPACE/NAME"; "" if unspecified. */
  identify(peer: NodeId, named: string): string {
    const known = this.#find(peer);
    if (known === undefined) return "";
    const { certificate, ids } = known;
    const id = ids.get(named);
    if (id !== undefined) return id;
    if (named !== "" && !isWorkload(named)) return this.identify(peer, "");
    if (ids.size >= CLAIMS_MAX) ids.clear();
    const found = this.#judge(peer, certificate, named);
    ids.set(named, found);
    return found;
  }

  /** Whether the peer's certificate permits the Gateway "NAMESPACE/NAME". */
  servesGateway(peer: NodeId, gateway: string): boolean {
    const [namespace = "", name = ""] = gateway.split("/");
    return permits(this.#find(peer)?.certificate.gateways ?? [], namespace, name);
  }

  /** The region in the peer's certificate; "" without one. */
  regionOf(peer: NodeId): string {
    return this.#find(peer)?.certificate.region ?? "";
  }

  #find(peer: NodeId): Peer | undefined {
    const bytes = this.#certificateOf(peer);
    if (bytes === undefined) return undefined;
    const known = this.#peers.get(bytes);
    if (known !== undefined) return known;
    const certificate = readCertificate(bytes);
    if (certificate === undefined) return undefined;
    const found = { certificate, ids: new Map() };
    this.#peers.set(bytes, found);
    return found;
  }

  #judge(peer: NodeId, certificate: Certificate, workload: string): string {
    const { trustDomain, name } = certificate;
    const [namespace = "", account = ""] = workload.split("/");
    if (workload !== "" && maySpeakFor(certificate, namespace, account)) {
      return `spiffe://${trustDomain}/ns/${namespace}/sa/${account}`;
    }
    if (workload !== "") this.#onForeignClaim(peer, workload);
    return `spiffe://${trustDomain}/node/${name}`;
  }
}

function isWorkload(text: string): boolean {
  const parts = text.split("/");
  return parts.length === 2 && parts.every(isLabel);
}

/**
 * Returns the short form used in policies: "shop/orders" or "node:web-17"; "" for anything else.
 */
export function shortCaller(id: string): string {
  const [, namespace, account, node] = SPIFFE_ID.exec(id) ?? [];
  if (node !== undefined) return `node:${node}`;
  return namespace === undefined ? "" : `${namespace}/${account}`;
}
