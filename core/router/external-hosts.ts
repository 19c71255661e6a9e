/**
 * Servers outside the mesh that operators have declared. The router treats each as a service with
 * one instance, which every agent connects to directly. Records, limits and breakers work as for
 * any service.
 */

import type { GrapevineError } from "../errors.ts";
import type { PolicyDocument } from "../policy.ts";
import type { ServiceKey } from "../types.ts";
import type { LocalInstance } from "../view.ts";

export interface ExternalHost extends LocalInstance {
  readonly host: string;
  readonly port: number;
  /** The Host header that the server expects. */
  readonly authority: string;
  /** Undefined if the agent does not add TLS. */
  readonly tls: ExternalTls | undefined;
  /** Why the agent cannot add the TLS that was declared. */
  readonly refusal?: GrapevineError;
}

export interface ExternalTls {
  /** Requests with the same value may share connections. */
  readonly id: string;
  /** Sent as SNI. The server's certificate must contain it, unless there are `subjectAltNames`. */
  readonly serverName: string;
  /** The certificate must contain one of these, such as "DNS:a.example" or "URI:spiffe://a/b". */
  readonly subjectAltNames?: readonly string[];
  /** Any certificate is accepted. Only for health checks, which send no secrets. */
  readonly isUnverified?: boolean;
  /** PEM; undefined for the system's trust store. */
  readonly authorities: readonly string[] | undefined;
  readonly protocols: readonly string[];
  /** The encrypted Secret with the certificate to present. */
  readonly clientSecret?: PolicyDocument;
  /** Its certificate and key as PEM, once the agent has decrypted it. */
  readonly identity?: { readonly cert: string; readonly key: string };
}

export interface ExternalHosts {
  readonly all: readonly ExternalHost[];
  get(service: ServiceKey): ExternalHost | undefined;
  /** Returns the declaration of a host and port for callers from this namespace. */
  find(host: string, port: number, namespace: string): ExternalHost | undefined;
}

export const NO_EXTERNAL_HOSTS: ExternalHosts = {
  all: [],
  get: () => undefined,
  find: () => undefined,
};
