/**
 * How this node treats a service, as caller and as receiver. ServicePolicy objects change single
 * settings; policies/services/ reads them.
 */
import type { RoutedRequest } from "./routing.ts";

export interface ServiceSettings {
  /** Names what changed the defaults, such as "ServicePolicy shop/orders"; null if nothing did. */
  readonly source: string | null;
  /** Reads the key by which requests are balanced; undefined if latency decides. */
  readonly keyOf: ((request: RoutedRequest, remote: string) => string | undefined) | undefined;
  /** What `keyOf` reads, in words: "the header x-user". */
  readonly keySource?: string | undefined;
  /** It is a cookie, a credential or part of the query. */
  readonly isKeySecret?: boolean | undefined;
  /** Instances in the caller's zone come first. */
  readonly prefersZone: boolean;
  /** Instances in other regions than the caller's are never used. */
  readonly isConfined: boolean;
  /** Instances that fail more often than their siblings are ejected. */
  readonly ejects: boolean;
  /** Safe requests that wait for unusually long are sent to a second instance. */
  readonly hedges: boolean;
  /** Connections to an instance are closed when it fails its check. */
  readonly closesUnhealthy: boolean;
  /** Time in which new and returning instances get their full share of requests. */
  readonly slowStartMs: number;
  /** Retries allowed per request, and those per second that are always allowed. */
  readonly retryShare: number;
  readonly retriesPerSecondMin: number;
  readonly admission: AdmissionSettings;
}

export interface AdmissionSettings {
  /** "observe": overload is detected and reported, but nothing is refused. */
  readonly mode: "auto" | "observe" | "off";
  /** Requests in flight at one instance; further ones are refused. */
  readonly concurrentMax: number;
  /** Whether the request is among the first that are refused; undefined if none is. */
  readonly isSheddable: ((header: (name: string) => string | undefined) => boolean) | undefined;
}

export const SERVICE_DEFAULTS: ServiceSettings = {
  source: null,
  keyOf: undefined,
  prefersZone: true,
  isConfined: false,
  ejects: true,
  hedges: true,
  closesUnhealthy: false,
  slowStartMs: 10_000,
  retryShare: 0.2,
  retriesPerSecondMin: 10,
  admission: { mode: "auto", concurrentMax: Number.POSITIVE_INFINITY, isSheddable: undefined },
};
