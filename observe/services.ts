/** The services of the mesh with their signals, and the instance or other service that causes their problems. */
import {
  CRITICAL_ERRORS,
  type InstanceRow,
  type Level,
  type ServiceRow,
  type Signals,
} from "./contract.ts";
import { shortService } from "./format.ts";
import { CLIENTS, OTHER, OUTSIDE } from "./history.ts";
import type { BrokenInstance } from "./report.ts";
import { Sum } from "./sum.ts";
import type { KnownInstance, Surroundings } from "./surroundings.ts";
import { isCut, type Tally } from "./tally.ts";

/** An instance is to blame if it fails this many times as often as the others. */
const OUTLIER = 3;
/** An instance is slow if it takes this many times as long as the others, and at least this long. */
const SLOW_TIMES = 4;
const SLOW_MS_MIN = 30;
/** The part of its errors or its time that a service must get from others not to be blamed. */
const EXPLAINED = 0.6;
const RARE_ERRORS = 0.01;

export interface JudgedInstance extends InstanceRow {
  readonly isStarting: boolean;
  readonly isShutOut: boolean;
  readonly registered?: KnownInstance["registered"];
  /** How many agents have opened their breaker for it. */
  readonly brokenAt: number;
  /** It fails far more than the others. */
  readonly isFailing: boolean;
  readonly isSlow: boolean;
  /** Another instance works, and can take its requests. */
  readonly hasStandIn: boolean;
  /** Of the last seconds, if there were enough attempts. */
  readonly latencyMs: number | null;
}

export interface JudgedService extends Omit<ServiceRow, "instances" | "trend" | "errorTrend"> {
  readonly protocol: string;
  /** As its callers see it, wherever its routes send them. */
  readonly signals: Signals;
  /** The requests that were meant for its own instances. */
  readonly sum: Sum;
  readonly instances: readonly JudgedInstance[];
  /** The view has it. */
  readonly isKnown: boolean;
}

/** Errors are rare, or they are few. */
export function levelOf({ errors, rate }: Signals): Level {
  if (rate * errors < 0.1 || errors < RARE_ERRORS) return "ok";
  return errors >= CRITICAL_ERRORS ? "critical" : "warning";
}

export function judgeServices(
  { services }: Surroundings,
  tally: Tally,
  breakers: readonly BrokenInstance[],
  isListed: (actorType: string) => boolean = () => false,
): JudgedService[] {
  const keys = new Set([...services.keys(), ...tally.addressed.keys()]);
  // An agent that cannot reach a node opens its breakers for all that is there.
  const cutOff = new Set([...tally.reaches.values()].filter(isCut).map(({ to }) => to));
  const judged = [...keys].flatMap((key): JudgedService[] => {
    const known = services.get(key);
    // Actor types have a page of their own, and are listed here only while they are called or in trouble.
    if (known?.protocol === "actor" && !tally.services.has(key) && !isListed(key)) return [];
    const instances = known?.instances ?? [];
    const broken = breakers.filter(({ service, instance }) => {
      const node = instances.find(({ id }) => id === instance)?.agent ?? "";
      return service === key && !cutOff.has(node);
    });
    return [judgeService(key, instances, known?.protocol, tally, broken)];
  });
  if (tally.clients.requests > 0) judged.push(judgeClients(tally));
  return judged;
}

function judgeClients({ clients: sum, seconds }: Tally): JudgedService {
  const signals = sum.ofRequests(seconds);
  return {
    key: CLIENTS,
    name: CLIENTS,
    kind: "clients",
    protocol: "",
    level: levelOf(signals),
    passesOn: null,
    signals,
    sum,
    instances: [],
    isKnown: true,
  };
}

function judgeService(
  key: string,
  known: readonly KnownInstance[],
  protocol: string | undefined,
  tally: Tally,
  broken: readonly BrokenInstance[],
): JudgedService {
  const sum = tally.services.get(key) ?? new Sum();
  const whole = tally.addressed.get(key) ?? sum;
  const signals = whole.ofRequests(tally.seconds);
  const cause = causeOf(key, sum, tally);
  const isOwnFault = cause === null && levelOf(sum.ofRequests(tally.seconds)) !== "ok";
  const passesOn = isOwnFault ? null : (cause ?? failingBackendOf(key, tally));
  const instances = judgeInstances(key, known, tally, broken, cause !== null);
  const worst = instances.some(({ level }) => level !== "ok") ? "warning" : "ok";
  const own = levelOf(signals);
  const isOutside = key.startsWith(OUTSIDE) || key === OTHER;
  return {
    key,
    name: shortService(key),
    kind: isOutside ? "outside" : "service",
    protocol: protocol ?? "",
    level: passesOn !== null ? "warning" : own === "ok" ? worst : own,
    passesOn,
    signals,
    sum,
    instances,
    isKnown: protocol !== undefined || isOutside,
  };
}

/** The service from which most of the errors come that this one answers with. */
function causeOf(key: string, { errors }: Sum, tally: Tally): string | null {
  if (errors === 0) return null;
  const behind = [...tally.edges()].filter(({ from, to, sum }) => {
    return from === key && to !== key && sum.errors > 0;
  });
  const given = behind.reduce((total, { sum }) => total + sum.errors, 0);
  if (given < EXPLAINED * errors) return null;
  const worst = behind.reduce((one, other) => (other.sum.errors > one.sum.errors ? other : one));
  return worst.to;
}

/** The backend with the most errors among those to which the routes of a service send requests. */
function failingBackendOf(key: string, tally: Tally): string | null {
  const failing = tally
    .routes()
    .filter(({ parent, backend, sum }) => parent === key && backend !== key && sum.errors > 0);
  return failing.sort((one, other) => other.sum.errors - one.sum.errors)[0]?.backend ?? null;
}

function judgeInstances(
  service: string,
  known: readonly KnownInstance[],
  tally: Tally,
  broken: readonly BrokenInstance[],
  isExcused: boolean,
): JudgedInstance[] {
  const rows = known.map((instance) => {
    const whole = tally.instance(service, instance.id) ?? new Sum();
    const signals = whole.ofAttempts(tally.seconds);
    return { instance, signals, latencyMs: tally.latencyMs(service, instance.id) };
  });
  const isBroken = ({ id }: KnownInstance) => broken.some(({ instance }) => instance === id);
  return rows.map((row) => {
    const { instance, signals, latencyMs } = row;
    const isPassing = instance.state === "passing";
    const peers = rows.filter((other) => other !== row && isServing(other.instance));
    const isFailing = isPassing && !isExcused && failsMore(signals, peers);
    const waitsMs = tally.ownCallsMs(service, instance.agent) ?? 0;
    const isSlow =
      isPassing && latencyMs !== null && waitsMs < EXPLAINED * latencyMs && isSlower(row, peers);
    const brokenAt = broken.filter((breaker) => breaker.instance === instance.id).length;
    const isTroubled = isFailing || isSlow || (brokenAt > 0 && !isExcused) || instance.conflict;
    return {
      ...instance,
      signals,
      latencyMs,
      brokenAt,
      isFailing,
      isSlow,
      hasStandIn: peers.some(
        (peer) =>
          canReplace(peer.instance, instance) &&
          !isBroken(peer.instance) &&
          OUTLIER * peer.signals.errors <= Math.max(signals.errors, RARE_ERRORS),
      ),
      level: levelOfInstance(instance, isFailing && levelOf(signals) === "critical", isTroubled),
    };
  });
}

export function isServing({
  state,
  isShutOut,
}: Pick<KnownInstance, "state" | "isShutOut">): boolean {
  return state === "passing" && !isShutOut;
}

/** A policy may confine callers to their region. */
function canReplace(peer: KnownInstance, { region, ports }: KnownInstance): boolean {
  const isRouted = peer.weight > 0 && !peer.conflict && peer.region === region;
  return isRouted && ports.every((port) => peer.ports.includes(port));
}

function levelOfInstance(
  { state, isStarting }: KnownInstance,
  isBad: boolean,
  isTroubled: boolean,
) {
  if (state === "unreachable" || (state === "failing" && !isStarting) || isBad) return "critical";
  return isTroubled ? "warning" : "ok";
}

function failsMore(own: Signals, peers: readonly { readonly signals: Signals }[]): boolean {
  if (levelOf(own) === "ok") return false;
  const busy = peers.filter(({ signals }) => signals.rate > 0);
  const usual = busy.reduce((sum, { signals }) => sum + signals.errors, 0) / (busy.length || 1);
  return own.errors > OUTLIER * usual;
}

interface Timed {
  readonly instance: KnownInstance;
  readonly latencyMs: number | null;
}

/** Other regions are far away, which is no fault of their instances. */
function isSlower({ instance, latencyMs }: Timed, peers: readonly Timed[]): boolean {
  const near = peers.filter((peer) => peer.instance.region === instance.region);
  const usual = medianOf(near.flatMap((peer) => peer.latencyMs ?? []));
  if (usual === undefined || latencyMs === null) return false;
  return latencyMs > Math.max(SLOW_MS_MIN, SLOW_TIMES * usual);
}

/** The lower one of two in the middle. */
export function medianOf(values: readonly number[]): number | undefined {
  const sorted = [...values].sort((one, other) => one - other);
  return sorted[(sorted.length - 1) >> 1];
}
