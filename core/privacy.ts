/** The interface between the data path and DataPolicy objects, which policies/privacy/ compiles. */
import { GrapevineError } from "./errors.ts";
import type { HeaderEdit } from "./http/header-edits.ts";
import type { NodeId, ServiceKey } from "./types.ts";
import type { InstanceView } from "./view.ts";

/** What one or more policies demand together. Immutable. */
export interface DataRules {
  /** Such as "shop/customers"; several are separated by ", ". */
  readonly names: string;
  /** Remove headers from requests that leave the mesh. */
  readonly egressEdits: readonly HeaderEdit[];
  /** Returns the name of a policy that excludes the region; "" is outside all regions. */
  excluding(region: string): string | undefined;
  /** The template that a path matches, or HIDDEN_PATH. */
  templateOf(path: string): string;
  /** How a client's HOST:PORT is recorded. */
  addressOf(remote: string): string;
}

/** Each `also` is combined with the result. Undefined stands for no policy. */
export interface Privacy {
  readonly isEmpty: boolean;
  readonly hasRegions: boolean;
  rulesOf(service: ServiceKey, also?: DataRules): DataRules | undefined;
  /** Of the services to which the routes of this one lead, or those of any Gateway. */
  rulesOfBackends(service: ServiceKey | "gateways", also?: DataRules): DataRules | undefined;
  /** Of all policies. */
  rulesOfAll(also?: DataRules): DataRules | undefined;
  /** Of a workload of this host; if it is not proven, also of all that it could be. */
  rulesOfCaller(workload: string, isProven: boolean, also?: DataRules): DataRules | undefined;
  /** The region in a member's certificate; "" without one. */
  regionOf(agent: NodeId): string;
  /** Whether a request under these rules may go from this agent to the instance. */
  mayServe(instance: InstanceView, rules: DataRules | undefined): boolean;
  /** A keyed hash: equal keys can be recognized, but none can be guessed. */
  hashKey(key: string): string;
}

/** Recorded in place of a path that matches no template. */
export const HIDDEN_PATH = "/…";
/** The messages of refusals that begin with this contain nothing of the request. */
export const REFUSAL_PREFIX = "DataPolicy ";

/** Undefined if the region is inside. `who`: "the caller's host", for example. */
export function refuseOutside(
  rules: DataRules | undefined,
  region: string,
  who: string,
  code: "access_denied" | "no_instance" = "access_denied",
): GrapevineError | undefined {
  const policy = rules?.excluding(region);
  if (policy === undefined) return undefined;
  const place = region === "" ? "no region" : `the region ${region}`;
  const why = `the certificate of ${who} names ${place}`;
  return new GrapevineError(
    code,
    `${REFUSAL_PREFIX}${policy} keeps this within its regions, and ${why}`,
  );
}
