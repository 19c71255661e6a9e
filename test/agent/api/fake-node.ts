/** A LocalNode without a mesh: real registrations, events and log over a view that a test sets. */
import type { LocalNode, NodeStatus } from "../../../agent/api/node.ts";
import { Sessions } from "../../../agent/api/sessions.ts";
import type { Forward } from "../../../agent/listeners/service-listener.ts";
import { PolicyAdministration } from "../../../agent/policies/administration.ts";
import { Registrations } from "../../../agent/registrations/registrations.ts";
import { EventBus } from "../../../agent/telemetry/events.ts";
import { Log } from "../../../agent/telemetry/log.ts";
import { GrapevineError } from "../../../core/errors.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { Millis, NodeId, WallMillis } from "../../../core/types.ts";
import type { MeshView } from "../../../core/view.ts";
import { PolicyReplica } from "../../../membership/policies/replica.ts";
import { Answers } from "../../../observe/answers.ts";
import { Merged } from "../../../observe/merged.ts";
import { surroundingsAt } from "../../../observe/surroundings.ts";
import { CompiledRouting } from "../../../policies/compiled-routing.ts";
import { SystemClock } from "../../../transport/clock.ts";
import {
  fakeSigner,
  fakeVerifier,
  nodeId as peerId,
} from "../../membership/directory/directory-mesh.ts";
import { decisionRecord } from "../telemetry/record.ts";
import { instanceView, memberView, meshView, nodeId } from "../views.ts";

const NO_EFFECT = {
  isNew: true,
  members: [],
  newlyRevoked: [],
  added: 0,
  unknownNames: [],
  lacking: 0,
  validIssuers: [],
  olderAgents: [],
};

const certificateEnds = new Map<NodeId, WallMillis>([
  [nodeId("a"), Date.UTC(2100, 0) as WallMillis],
  [nodeId("c"), Date.UTC(2020, 0) as WallMillis],
]);
const STATUS: NodeStatus = {
  pid: process.pid,
  name: "a",
  id: nodeId("a"),
  version: "0.1.0",
  uptimeMs: 12.4,
  ready: true,
  reasons: [],
  draining: false,
  maintenance: [{ service: null, instance: null, reason: "new kernel" }],
  zone: "z1",
  region: "",
  certificateExpiresAt: "2100-01-01T00:00:00.000Z",
  links: 2,
  addresses: { bind: "", link: "", proxy: "off", admin: "off", dns: "off", socket: "" },
  vip: { block: "off", problems: [] },
  closedPorts: [],
  encryption: { library: "libsodium", cipher: "AES-256-GCM", problem: "" },
  dataLoop: { loop: "net", problem: "" },
  dataThreads: { running: 0, wanted: 0, restarts: 0, problem: "" },
};

const WORKLOADS: LocalNode["workloads"] = {
  list: () => ["shop/orders"],
  add: async () => ({ user: "shop.orders", password: "secret" }),
  remove: async () => {},
};

const IDENTITY: LocalNode["identity"] = {
  request: () => new Uint8Array(),
  export: () => ({ trustDomain: "example.org", roots: [], histories: [], certificates: [] }),
  install: async () => ({ roots: [], rootsProblem: "", certificates: [] }),
};

const unsupported = () =>
  Promise.reject(new GrapevineError("unsupported", "it takes a real agent"));
const OVERSIGHT = {
  policyVersions: { of: unsupported },
  policyPage: { rows: () => [], detail: unsupported },
  audit: { verify: unsupported, publish: unsupported, headsOf: unsupported },
  recordAudit: () => undefined,
  auditReport: unsupported,
  checkRequirements: unsupported,
};

const SEARCHES: Pick<LocalNode, "requests" | "callers" | "profiles"> = {
  requests: {
    list: async () => ({ rows: [], observed: [], silent: [], notAsked: [] }),
    detail: async () => ({ detail: undefined, silent: [], notAsked: [] }),
  },
  callers: { list: async () => ({ callers: [], silent: [], notAsked: [] }) },
  profiles: {
    collect: async () => ({ hosts: [], services: [], profiles: [], silent: [], notAsked: [] }),
  },
};

const SINK = { write: () => undefined, flush: async () => undefined };

export function createFakeNode() {
  const clock = new SystemClock({ unref: true });
  const log = new Log({ level: "silent", sink: SINK });
  const registrations = fakeRegistrations(clock);
  const forwards = new Map<string, Forward>();
  const records = [2, 1].map((at) => decisionRecord({ id: `000000000000000${at}` }));
  const state = { leave: Promise.resolve(), calls: [] as string[] };
  const since = clock.now();
  const view = fakeView(since);
  const node: LocalNode = {
    settled: async () => {},
    identity: IDENTITY,
    policies: fakePolicies(() => view),
    ...OVERSIGHT,
    ...SEARCHES,
    events: new EventBus(() => clock.wall()),
    log,
    mesh: { answers: async (at) => answersAbout(view, clock, at) },
    sessions: new Sessions("a", false, clock),
    now: () => clock.now(),
    wall: () => clock.wall(),
    view: () => view,
    certificateEnd: (member) => certificateEnds.get(member),
    isRevoked: () => false,
    status: () => STATUS,
    breaker: (instance) => (instance.id === "one" ? "open" : "closed"),
    localInstance: (service, id) => registrations.get(service, id),
    register: (registration) => registrations.register(registration),
    deregister: (service, id) => registrations.deregister(service, id),
    report: (service, id, ok, message) => registrations.report(service, id, ok, message),
    join: async (address) => {
      if (address.endsWith(":1")) throw new GrapevineError("join_failed", `${address} is silent`);
      state.calls.push(`join ${address}`);
    },
    leave: () => state.leave,
    reload: async () => ({ changed: ["logLevel"], ignored: [] }),
    revoke: async () => NO_EFFECT,
    forget: async (member) => {
      if (member === "bug") throw new TypeError("secret detail");
      return { id: nodeId(member), name: member };
    },
    beginMaintenance: async ({ service, instance, reason }) => {
      state.calls.push(`maintenance on ${service} ${instance} ${reason}`);
      return { inFlight: 2 };
    },
    endMaintenance: async ({ service, instance }) => {
      state.calls.push(`maintenance off ${service} ${instance}`);
    },
    activations: () => [],
    virtualAddress: () => undefined,
    workloads: WORKLOADS,
    capture: () => ({ source: "off", problem: "", namespaces: [] }),
    forwards: () => [...forwards.values()],
    addForward: async (forward) => {
      const created = !forwards.has(forward.listen);
      forwards.set(forward.listen, forward);
      return { created, forward };
    },
    removeForward: async (service, listen) => {
      const found = [...forwards.values()].filter((forward) => forward.service === service);
      const removed = found.filter((forward) => listen === undefined || forward.listen === listen);
      for (const forward of removed) forwards.delete(forward.listen);
      return removed;
    },
    records: (last) => records.slice(0, last),
    record: (id) => records.find((record) => record.id === id),
  };
  return { node, log, state, close: () => registrations.close() };
}

function fakePolicies(view: () => MeshView): PolicyAdministration {
  const check = () => ({ ok: true, mayOffer: () => true, mayDecide: () => true });
  const random = new SeededRandom(2);
  const replica = new PolicyReplica({
    random,
    verifier: fakeVerifier,
    checkCertificate: check,
    isReadable: () => true,
  });
  const ignore = () => undefined;
  const output = { send: ignore, persist: ignore, changed: ignore, refused: ignore };
  return new PolicyAdministration({
    replica,
    spread: (statements) => replica.accept(statements, 0 as Millis, output),
    persist: async () => {},
    identity: () => {
      return { name: "a", signer: fakeSigner(peerId("a")), certificate: new Uint8Array() };
    },
    check,
    isRevoked: () => false,
    wall: () => Date.now() as WallMillis,
    view,
    routing: () => new CompiledRouting(replica.documents(), random),
    random,
    gatewayAgents: () => [],
    unusableAddresses: () => [],
    records: () => [],
    namespace: "default",
  });
}

function fakeRegistrations(clock: SystemClock): Registrations {
  return new Registrations({
    clock,
    random: new SeededRandom(1),
    store: { put: async () => {}, delete: async () => {}, all: () => [] },
    agentName: "a",
    allowExecChecks: false,
    onChange: () => undefined,
  });
}

function fakeView(since: Millis): MeshView {
  return meshView({
    members: [
      memberView("b", { since, state: "suspect" }),
      memberView("a", { since, self: true }),
      memberView("c", { since, state: "dead" }),
    ],
    instances: [
      instanceView("web", "one", "b", { since }),
      instanceView("web", "two", "a", { since, ports: [81], tags: { k: "v" } }),
      instanceView("api", "x", "b", { since, health: "failing", conflict: true, agentName: "" }),
    ],
  });
}

/** What a single agent without traffic answers. */
function answersAbout(view: MeshView, clock: SystemClock, at: number | undefined): Answers {
  const nowMs = clock.wall();
  const moment = { at, nowMs, offsetMs: nowMs - clock.now(), events: [] };
  return new Answers({
    merged: new Merged(),
    at,
    nowMs,
    surroundings: surroundingsAt(view, [], moment),
    certificates: new Map(),
    drills: [],
    policyChanges: [],
    asked: [{ agent: "a", answered: true, why: "" }],
    notAsked: 0,
    violations: () => [],
    policiesOf: () => [],
  });
}
