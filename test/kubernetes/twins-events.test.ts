/**
 * The long form of twins.test.ts: every kind of client calls every kind of Service through every event.
 * Each test begins with open connections and one ready pod, and leaves that pod.
 */
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { DRAIN_TIMEOUT_MS } from "../../core/limits.ts";
import { until } from "./lab.ts";
import { rolledOut, SYSTEM } from "./mesh.ts";
import { east, HAS_NO_LAB, IS_LONG } from "./shared-lab.ts";
import {
  CAPTURED,
  type Comparison,
  type Difference,
  FRESH,
  IN_MESH,
  isServed,
  isUnserved,
  LASTING,
  NO_DIFFERENCE,
  Pair,
  POOLED,
  STREAMS,
  setLabel,
} from "./twins/pair.ts";
import { type Caller, KINDS, type Sight, TARGETS } from "./twins/twin.ts";
import { object } from "./workloads.ts";

const pair = new Pair("events");
const { meshed } = pair;
/** Calls to these lead to the pod "server" alone, whatever its Services select. */
const PINNED = ["address", "manual"];
/** Calls to these reach pods that are not ready. */
const PUBLISHED = ["published", "peers"];
/** Their names resolve only to pods that are ready. */
const HEADLESS = ["headless", "server.headless"];
const without = (...omitted: readonly string[]) =>
  TARGETS.filter((each) => !omitted.includes(each));
/** New connections to these reach another pod once "server" is not ready. */
const MOVING = without(...PINNED, ...PUBLISHED, "server.headless", "local");
/** Only "near" has a pod on its node, which `internalTrafficPolicy: Local` needs. */
const targetsOf = (from: Caller) => (from === "near" ? TARGETS : without("local"));

const isFrom = (name: string) => (sight: Sight) => sight.seen.startsWith(`${name} from `);

type Expectation = Partial<Omit<Comparison, "from">>;

/** Both a caller on the server's node and one on another. */
function forCallers(step: (comparison: Comparison) => Promise<void>, expectation: Expectation) {
  const comparisons = (["far", "near"] as const).map((from) => {
    const { targets = TARGETS, kinds = KINDS, plainly = isServed } = expectation;
    const own = targets.filter((target) => targetsOf(from).includes(target));
    return step({ ...expectation, from, targets: own, kinds, plainly });
  });
  return Promise.all(comparisons);
}
const converge = (expectation: Expectation = {}) =>
  forCallers((each) => pair.converge(each), { kinds: FRESH, ...expectation });
const compare = (expectation: Expectation) => forCallers((each) => pair.compare(each), expectation);

/** Replaces the lasting connections of the callers once new ones are served. */
async function connect(difference = IN_MESH): Promise<void> {
  await converge({ difference });
  await pair.both(async (twin) => {
    await twin.closeConnections("far");
    await twin.closeConnections("near");
  });
  await compare({ kinds: LASTING, difference });
}

async function removeServer(name = "server"): Promise<void> {
  await pair.both((twin) => twin.kubectl("delete", "pod", name));
}

/** Evicts the pod "server" as a drain of its node does. It serves until it is told to exit. */
async function drain(): Promise<void> {
  await pair.both(async ({ namespace }) => {
    const eviction = object("policy/v1", "Eviction", `${namespace}/server`);
    const path = `/api/v1/namespaces/${namespace}/pods/server/eviction`;
    const input = JSON.stringify(eviction);
    await east.lab.run("lab", ["kubectl", "create", "--raw", path, "-f", "-"], { input });
  });
}

async function finishDrain(): Promise<void> {
  await pair.both(async (twin) => {
    await twin.tell("exited");
    await twin.kubectl("wait", "--for=delete", "pod/server", "--timeout=120s");
  });
}

/** Through a ClusterIP, each request is balanced, although its connection has led to another pod. */
const balancedTo =
  (outcome: string): Difference =>
  (sight, from) => {
    const isBalanced = CAPTURED.includes(sight.target) && !PUBLISHED.includes(sight.target);
    return IN_MESH(isBalanced ? { ...sight, seen: outcome } : sight, from);
  };

describe.skipIf(HAS_NO_LAB || !IS_LONG)("with and without the label", () => {
  beforeAll(() => pair.create(["far", "near", "guest"]));
  afterAll(() => pair.remove());

  it("the label is added: open connections stay as they are, and no call fails", async () => {
    await connect(NO_DIFFERENCE);
    await pair.underLoad("far", ["plain", "server.headless"], async () => {
      await setLabel(meshed.namespace, true);
      await converge();
    });
    await compare({ kinds: LASTING, difference: NO_DIFFERENCE });
  });

  it("a pod calls itself with every kind of client", async () => {
    await pair.converge({ from: "server", targets: TARGETS, kinds: FRESH, plainly: isServed });
    await pair.compare({ from: "server", targets: TARGETS, kinds: LASTING, plainly: isServed });
  });

  it("a pod becomes unready, and ready again", async () => {
    await connect();
    await pair.both((twin) => twin.tell("unready"));
    const reaching = [...PINNED, ...PUBLISHED];
    await converge({ plainly: (sight) => isServed(sight) === reaching.includes(sight.target) });
    // Connections to an instance that is no pod would have ended by then.
    await delay(DRAIN_TIMEOUT_MS + 3_000);
    await compare({ kinds: STREAMS });
    await compare({ kinds: POOLED, difference: balancedTo("refused") });
    await pair.both((twin) => twin.tell("ready"));
    await converge();
    await compare({ kinds: LASTING });
  });

  it("the Services are scaled to zero, and up again", async () => {
    await connect();
    await removeServer();
    await compare({ kinds: STREAMS, plainly: isUnserved });
    await converge({ plainly: isUnserved });
    await compare({ kinds: LASTING, plainly: isUnserved });
    await pair.both((twin) => twin.startServer());
    await converge();
    await compare({ kinds: LASTING });
  });

  it("a pod is replaced while its clients are idle", async () => {
    await connect();
    await removeServer();
    await pair.both((twin) => twin.startServer());
    await converge();
    await compare({ kinds: POOLED });
    await compare({ targets: without("address"), kinds: STREAMS, plainly: isUnserved });
    await compare({ kinds: STREAMS });
  });

  it("the only pod is drained: it serves until it exits", async () => {
    await connect();
    await pair.both((twin) => twin.tell("lingering"));
    await pair.underLoad("far", ["plain", "peers"], async () => {
      await drain();
      await converge({ plainly: (sight) => isServed(sight) !== HEADLESS.includes(sight.target) });
    });
    await compare({ kinds: LASTING });
    await finishDrain();
    await compare({ kinds: STREAMS, plainly: isUnserved });
    await pair.both((twin) => twin.startServer());
  });

  it("a pod is drained, and one on another node takes over", async () => {
    await connect();
    await pair.both((twin) => twin.tell("lingering"));
    await pair.underLoad("far", ["plain", "headless"], async () => {
      await pair.both((twin) => twin.startServer("spare", "n1"));
      await drain();
      await converge({ targets: MOVING, plainly: isFrom("spare") });
    });
    await compare({ kinds: STREAMS, plainly: isFrom("server") });
    const difference = balancedTo("spare from anywhere");
    await compare({ targets: MOVING, kinds: POOLED, plainly: isFrom("server"), difference });
    await finishDrain();
    await compare({ kinds: STREAMS, plainly: isUnserved });
    await compare({ targets: MOVING, kinds: LASTING, plainly: isFrom("spare") });
    await removeServer("spare");
    await pair.both((twin) => twin.startServer());
  });

  it("a server crashes in its pod, and clients move to another", async () => {
    await connect();
    await pair.both((twin) => twin.startServer("spare", "n1"));
    await pair.both((twin) => twin.tell("crashed"));
    await converge({ targets: MOVING, plainly: isFrom("spare") });
    await compare({ kinds: STREAMS, plainly: isUnserved });
    // The agent holds these connections, and learns of the crash through their next request.
    const failed: Difference = (sight, from) =>
      sight.target === "headless" ? "status 502" : IN_MESH(sight, from);
    await compare({ targets: MOVING, kinds: POOLED, difference: failed });
    await compare({ targets: MOVING, kinds: LASTING, plainly: isFrom("spare") });
    const refused: Difference = ({ kind }) => (kind === "tcp" ? "ECONNRESET" : "status 502");
    await compare({ targets: ["address"], kinds: FRESH, plainly: isUnserved, difference: refused });
    await Promise.all([removeServer(), removeServer("spare")]);
    await pair.both((twin) => twin.startServer());
  });

  it("a pod leaves the selector of its Services, and returns", async () => {
    await connect();
    const relabel = (app: string) =>
      pair.both((twin) => twin.kubectl("label", "pod", "server", `app=${app}`, "--overwrite"));
    await relabel("quarantined");
    await converge({ plainly: (sight) => isServed(sight) === PINNED.includes(sight.target) });
    // Only the mesh ends the streams of a pod that is no longer selected, such as a former primary.
    await until(async () => (await meshed.look("far", CAPTURED, STREAMS)).every(isUnserved));
    expect((await pair.plain.look("far", CAPTURED, STREAMS)).filter(isUnserved)).toEqual([]);
    await relabel("server");
    await converge();
    await compare({ kinds: POOLED });
    await converge({ kinds: STREAMS });
  });

  it("the Services are deleted, and created with other addresses", async () => {
    await connect();
    await pair.both(async (twin) => {
      await twin.kubectl("delete", "services", "plain", "six", "named", "headless", "published");
      await twin.createServices();
    });
    await converge();
    await compare({ kinds: LASTING });
  });

  it("the agents are replaced: no call fails, and streams can be opened again", async () => {
    await connect();
    await pair.underLoad("far", ["plain", "server.headless"], async () => {
      await east.kubectl("-n", SYSTEM, "rollout", "restart", "daemonset/grapevine-agent");
      await rolledOut(east);
    });
    await compare({ kinds: [...FRESH, ...POOLED] });
    await converge({ kinds: STREAMS });
  });

  describe("for a caller in another namespace", () => {
    const guest = { from: "guest", targets: targetsOf("guest"), plainly: isServed } as const;
    const reconnect = async (difference: Difference) => {
      await pair.converge({ ...guest, kinds: FRESH, difference });
      await pair.both((twin) => twin.closeConnections("guest"));
      await pair.compare({ ...guest, kinds: LASTING, difference });
    };
    const change = (namespace: string, isEnabled: boolean, difference: Difference) =>
      pair.underLoad("guest", ["plain", "server.headless"], async () => {
        await setLabel(namespace, isEnabled);
        await pair.converge({ ...guest, kinds: FRESH, difference });
      });

    it.each([
      ["caller", meshed.guests],
      ["server", meshed.namespace],
    ])("the label of the %s is removed, and added", async (_side, namespace) => {
      await setLabel(meshed.guests, true);
      await reconnect(IN_MESH);
      await change(namespace, false, NO_DIFFERENCE);
      await pair.compare({ ...guest, kinds: POOLED, difference: NO_DIFFERENCE });
      await pair.converge({ ...guest, kinds: STREAMS, difference: NO_DIFFERENCE });
      await change(namespace, true, IN_MESH);
      await pair.compare({ ...guest, kinds: LASTING, difference: NO_DIFFERENCE });
    });
  });

  it("a policy that admits the whole mesh closes only the ways around it, and no call fails when it goes", async () => {
    await connect();
    const around = ["sticky", "local", "node port", "manual"];
    const spec = { allow: [{ from: ["*"] }] };
    await pair.underLoad("far", ["plain", "server.headless"], async () => {
      const key = `${meshed.namespace}/everyone`;
      await east.apply([object("grapevine.dev/v1", "AccessPolicy", key, { spec })]);
      await until(async () => (await meshed.look("far", around, ["tcp"])).every(isUnserved));
      await converge({ targets: without(...around) });
    });
    await compare({ targets: without(...around), kinds: LASTING });

    // Without headless Services, only the policy leads calls to the pod's address through the mesh.
    await pair.underLoad("far", ["plain", "address"], async () => {
      await pair.both((twin) => twin.kubectl("delete", "services", "headless", "peers"));
      const gone = [...HEADLESS, "peers"];
      await converge({ targets: gone, plainly: isUnserved });
      await meshed.kubectl("delete", "accesspolicy", "everyone");
      await converge({ targets: without(...gone) });
    });
  });
});
