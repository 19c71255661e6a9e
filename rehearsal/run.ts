/** One run: production nodes in virtual time, the applications of a mesh file, and a scenario. */
import { withoutAmbient } from "../lab/ambient.ts";
import { createKeyRing } from "../lab/keys.ts";
import { DIRECTORY_DEFAULTS } from "../membership/directory/directory.ts";
import { instanceKey } from "../membership/directory/document-fields.ts";
import { BUCKET_MS } from "../observe/history.ts";
import { drawBelow, mix } from "../sim/engine/draws.ts";
import type { SimAgent } from "../sim/node/agent.ts";
import type { Deployment } from "../sim/node/deployment.ts";
import { Fleet } from "../sim/node/fleet.ts";
import { formMesh } from "../sim/node/formed.ts";
import { Gossip } from "../sim/node/gossip.ts";
import type { Host } from "../sim/node/host.ts";
import { PLAN_VERSION, type Plan } from "../sim/plans/plan.ts";
import { type Arrival, arrivals } from "./arrivals.ts";
import type { MeshFile } from "./files/mesh-file.ts";
import type { Scenario } from "./files/scenario-file.ts";
import { type Client, Mesh } from "./mesh.ts";
import { Applications } from "./model/applications.ts";
import type { Waits } from "./model/evidence.ts";
import { entryOf, Injection } from "./model/injection.ts";
import { idleRuleWarning, inForce, policyWarnings, rulesInForce } from "./model/policies.ts";
import { Onlooker, type Sights, type Watch } from "./onlooker.ts";
import { type Outcome, type Scores, scoresOf } from "./score.ts";

/** Plain data, so that it can go to another thread. */
export interface RunOrder {
  readonly file: MeshFile;
  readonly scenario: Scenario;
  readonly seed: number;
  /** The guess whose second value is taken. */
  readonly flipped?: string | undefined;
  readonly standIns?: Waits | undefined;
  readonly lateMs?: Readonly<Record<string, number>> | undefined;
  readonly wantsWaits?: boolean;
  /** What to keep of what operators would have seen. */
  readonly watch?: Watch | undefined;
}

export interface RunResult extends Scores {
  /** The guesses that may have mattered. */
  readonly touched: readonly string[];
  readonly warnings: readonly string[];
  readonly waits: Waits | undefined;
  /** The stand-ins whose load retries and hedges have raised. */
  readonly strained: readonly string[];
  readonly sights: Sights | undefined;
  /** Sent through the mesh, counting every hop. */
  readonly requests: number;
  /** Covers every event of the run. */
  readonly hash: string;
}

const FORM_US = 1_000_000;
/** By then the nodes are connected, and actors have their owners. */
const TRAFFIC_US = 6_000_000;
/** Requests that are still unanswered this long after the last was sent have failed. */
const DRAIN_US_MAX = 10_000_000;
const DRAIN_STEP_US = 250_000;
const TCP_GIVE_UP_MS = 900_000;
const ring = createKeyRing();

export function planOf({ hosts, oneWayMs }: Mesh, seed: number): Plan {
  const path = (ms: number) => ({
    baseUs: Math.round(ms * 800),
    jitterUs: Math.round(ms * 200),
    loss: 0,
    bytesPerSecond: 0,
  });
  return {
    version: PLAN_VERSION,
    seed,
    profile: "rehearsal",
    nodes: hosts.length,
    zones: 1,
    joinMs: 0,
    virtualMs: 0,
    convergeMs: 0,
    preset: "lan",
    membership: {},
    push: true,
    leaseMs: DIRECTORY_DEFAULTS.leaseMs,
    network: {
      sameZone: path(oneWayMs.sameZone),
      otherZone: path(oneWayMs.otherZone),
      giveUpMs: TCP_GIVE_UP_MS,
      gossipLoss: 0,
      gossipDuplicates: 0,
      gossipLateMs: 0,
    },
    clockOffsetMs: 0,
    clockDriftPpm: 0,
    workload: { services: 0, instancesPerNode: 0, requestsPerSecond: 0, keyed: 0, unsafe: 0 },
    events: [],
  };
}

/** Sees what the daemon would see of each agent. */
export type Probe = Pick<Deployment, "onJoined" | "onRecord">;

class Run {
  readonly #order: RunOrder;
  readonly #mesh: Mesh;
  readonly #applications: Applications;
  readonly #fleet: Fleet;
  readonly #onlooker: Onlooker | undefined;
  readonly #outcomes: Outcome[] = [];
  /** The rules of routes that no request has matched so far. */
  readonly #idleRules = new Set<string>();
  #unanswered = 0;

  constructor(order: RunOrder, probe: Probe | undefined) {
    this.#order = order;
    this.#onlooker = order.watch && new Onlooker(order.scenario, order.watch);
    this.#mesh = new Mesh(order.file, order.flipped);
    this.#applications = new Applications(this.#mesh, order.standIns);
    this.#fleet = new Fleet(
      planOf(this.#mesh, order.seed),
      ring,
      (world, paths) => new Gossip(world, paths),
      () => undefined,
      this.#deployment(probe),
    );
  }

  play(): RunResult {
    const { scenario, seed, lateMs, wantsWaits } = this.#order;
    const { beforeMs, forMs, afterMs, steps } = scenario;
    const { world, hosts } = this.#fleet;
    this.#form();
    const warnings = policyWarnings(hosts[0]?.agent as SimAgent, this.#mesh);
    for (const rule of this.#order.standIns ? [] : rulesInForce(hosts[0]?.agent as SimAgent))
      this.#idleRules.add(rule);
    for (const client of this.#mesh.clients) {
      const entrances = hosts.filter(({ name }) => client.via.includes(name));
      for (const stream of arrivals(client, scenario, seed)) {
        this.#sendAll(client, entrances, stream[Symbol.iterator]());
      }
    }
    const injection = new Injection(this.#mesh, this.#fleet, this.#applications);
    for (const step of steps) {
      const begin = () => injection.begin(step, step.forMs ?? forMs - step.atMs);
      world.plan(
        TRAFFIC_US + Math.round((beforeMs + step.atMs) * 1_000),
        undefined,
        "fault",
        begin,
      );
    }
    const endUs = TRAFFIC_US + Math.round((beforeMs + forMs + afterMs) * 1_000);
    while (world.now < endUs) {
      this.#onlooker?.look(this.#fleet);
      world.runUntil(Math.min(endUs, world.now + BUCKET_MS * 1_000));
    }
    while (this.#unanswered > 0 && world.now < endUs + DRAIN_US_MAX) {
      world.runUntil(world.now + DRAIN_STEP_US);
    }
    const { evidence, flights, requests, standIns } = this.#applications;
    for (const flight of flights.list()) evidence.onEnd(flight, world.now, true);
    const clients = this.#mesh.clients.map(({ name }) => name);
    return {
      ...scoresOf(this.#outcomes, clients, scenario, lateMs),
      touched: evidence.touched(),
      warnings: [...warnings, ...[...this.#idleRules].map(idleRuleWarning)],
      waits: wantsWaits ? evidence.waits : undefined,
      strained: standIns.strained,
      sights: this.#onlooker?.sights(),
      requests,
      hash: world.hash,
    };
  }

  #deployment(probe: Probe | undefined): Deployment {
    const { namespace, zones, policies } = this.#mesh;
    const applications = this.#applications;
    return {
      namespace,
      zones: [...zones.keys()],
      hosts: [...zones.values()].flatMap((names, zone) => names.map((name) => ({ name, zone }))),
      policies: inForce(policies, namespace),
      serve: (agent, to, head, answer) => applications.serve(agent, to, head, answer),
      onJoined: (agent) => {
        applications.hostActors(agent);
        probe?.onJoined(agent);
      },
      onRecord: (agent, record) => {
        if (this.#idleRules.size > 0) this.#idleRules.delete(record.route?.rule ?? "");
        (probe ?? this.#onlooker)?.onRecord(agent, record);
      },
    };
  }

  #form(): void {
    const fleet = this.#fleet;
    const byName = new Map(fleet.hosts.map((host) => [host.name, host]));
    for (const service of this.#mesh.services.values()) {
      for (const slot of service.protocol === "actor" ? [] : service.slots) {
        const host = byName.get(slot.host) as Host;
        const entry = entryOf(service, host, slot.number);
        host.disk.putRegistration(instanceKey(entry), entry);
      }
    }
    for (const host of fleet.hosts) fleet.start(host, []).control.isForming = true;
    fleet.world.plan(FORM_US, undefined, "workload", () => formMesh(fleet));
    fleet.world.runUntil(TRAFFIC_US);
  }

  #sendAll(client: Client, entrances: readonly Host[], stream: Iterator<Arrival>): void {
    const next = stream.next();
    if (next.done) return;
    this.#fleet.world.plan(TRAFFIC_US + next.value.us, undefined, "workload", () => {
      this.#sendAll(client, entrances, stream);
      this.#send(client, entrances, next.value);
    });
  }

  #send({ name, call }: Client, entrances: readonly Host[], { us, key }: Arrival): void {
    const { world } = this.#fleet;
    const outcome: Outcome = {
      client: name,
      sentMs: us / 1_000,
      tookMs: Number.POSITIVE_INFINITY,
      cause: `${name}: no answer`,
    };
    this.#outcomes.push(outcome);
    const agent = entranceFor(key, entrances);
    if (agent === undefined) {
      outcome.cause = `${name}: no host to enter by`;
      outcome.tookMs = 0;
      return;
    }
    this.#unanswered += 1;
    this.#applications.call(agent, call, mix(key, 1), undefined, (cause) => {
      this.#unanswered -= 1;
      outcome.tookMs = (world.now - TRAFFIC_US - us) / 1_000;
      // The timer of a client on a frozen host is late, but the client is not on that host.
      if (cause !== undefined || outcome.tookMs <= call.timeoutMs) outcome.cause = cause;
    });
  }
}

/** Whatever is in front of the mesh is assumed to avoid stopped and starting hosts at once. */
function entranceFor(key: number, hosts: readonly Host[]): SimAgent | undefined {
  const isOpen = ({ agent }: Host) =>
    agent !== undefined &&
    !agent.lane.isPaused &&
    !agent.node.isLeaving &&
    (agent.host.starts === 1 || agent.node.directory.hasAgreed || agent.fleet.hosts.length === 1);
  const drawn = hosts[drawBelow(key, 0, hosts.length)] as Host;
  if (isOpen(drawn)) return drawn.agent;
  const open = hosts.filter(isOpen);
  return open[drawBelow(key, 1, open.length)]?.agent;
}

export function run(order: RunOrder, probe?: Probe): RunResult {
  return withoutAmbient(() => new Run(order, probe).play());
}
