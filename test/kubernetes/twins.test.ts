/**
 * The label breaks nothing: each step runs in a plain namespace and in a labelled one, and clients and
 * servers must see the same, except for the differences that the guide lists. The tests build on each other.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { until } from "./lab.ts";
import { ensureMesh, rolledOut, SYSTEM } from "./mesh.ts";
import { east, HAS_NO_LAB, IS_LONG } from "./shared-lab.ts";
import { HOSTS, KINDS, type Kind, type Sights, Twin } from "./twins/twin.ts";
import { curl } from "./workloads.ts";

const plain = new Twin("twin-plain");
const meshed = new Twin("twin-meshed");
const both = <Result>(step: (twin: Twin) => Promise<Result>) =>
  Promise.all([plain, meshed].map(step));

/** Those whose ClusterIP is captured. */
const CAPTURED = ["plain", "six", "published", "exposed", "alias"];
const FRESH: readonly Kind[] = ["http", "http2", "tcp"];

/** What the guide's table says that the mesh makes of a sight. */
function withDifferences(sights: Sights, from: string): Sights {
  const entries = Object.entries(sights).map(([probe, sight]) => {
    const isCaptured = CAPTURED.includes(probe.slice(probe.lastIndexOf(" ") + 1));
    if (!isCaptured) return [probe, sight];
    const isServed = sight.startsWith("server from");
    if (probe.includes("tcp")) return [probe, isServed ? `server from ${from}` : sight];
    return [probe, isServed ? `server from a node for ${from}` : sight];
  });
  return Object.fromEntries(entries);
}

/** Waits until the plain namespace has settled as `isSettled` says, and the labelled one agrees. */
async function compare(
  from: string,
  hosts: readonly string[],
  kinds: readonly Kind[],
  isSettled: (sight: string, probe: string) => boolean,
): Promise<void> {
  await until(async () => {
    const [expected = {}, seen] = await both((twin) => twin.look(from, hosts, kinds));
    expect(Object.entries(expected).filter(([probe, sight]) => !isSettled(sight, probe))).toEqual(
      [],
    );
    expect(seen).toEqual(withDifferences(expected, from));
    return true;
  }, 90_000);
}

const isServed = (sight: string) => sight.startsWith("server from");
const setReadiness = (state: string) =>
  both((twin) => curl(east, `${twin.namespace}/server`, `localhost:8080/set/${state}`));

describe.skipIf(HAS_NO_LAB)("with and without the label", () => {
  beforeAll(async () => {
    await ensureMesh(east);
    await both((twin) => twin.create());
    await east.kubectl("label", "namespace", meshed.namespace, "grapevine.dev/mesh=enabled");
  });
  afterAll(() =>
    both(({ namespace }) => east.kubectl("delete", "namespace", namespace, "--wait=false")),
  );

  it.each(["far", "near"])(
    "the pod %s gets the same answers, and is seen as itself",
    async (from) => {
      // Only this Service needs a pod on the caller's node.
      const hosts = HOSTS.filter((host) => host !== "local" || from === "near");
      await compare(from, hosts, FRESH, isServed);
      await compare(from, hosts, KINDS, isServed);
    },
  );

  it("a pod reaches itself through its Services", async () => {
    await compare("server", ["plain", "server.headless"], FRESH, isServed);
  });

  it("open connections outlast a pod's readiness, and new TCP connections are refused", async () => {
    await setReadiness("unready");
    await compare("far", ["plain"], ["tcp"], (sight) => sight === "not connected");
    await compare("far", ["published"], KINDS, isServed);
    const open = await both((twin) =>
      twin.look("far", ["plain", "server.headless"], ["grpc", "kept tcp"]),
    );
    const direct = await both((twin) => twin.look("far", ["server.headless"], ["keep-alive"]));
    expect([...open, ...direct].flatMap(Object.values).filter((sight) => !isServed(sight))).toEqual(
      [],
    );
    await setReadiness("ready");
    await compare("far", ["plain"], FRESH, isServed);
  });

  it.runIf(IS_LONG)("no request fails while the agents are replaced", async () => {
    await east.kubectl("-n", SYSTEM, "rollout", "restart", "daemonset/grapevine-agent");
    let isDone = false;
    const rolling = rolledOut(east).finally(() => (isDone = true));
    const failures: string[] = [];
    while (!isDone) {
      const sights = await meshed.look("far", ["plain", "server.headless"], ["http", "keep-alive"]);
      failures.push(...Object.values(sights).filter((sight) => !isServed(sight)));
    }
    await rolling;
    expect(failures).toEqual([]);
    await compare("far", CAPTURED, KINDS, isServed);
  });

  it("connections end with their pod, and clients find its replacement", async () => {
    const hosts = ["plain", "server.headless"];
    await both((twin) => twin.kubectl("delete", "pod", "server"));
    const ended = await both((twin) => twin.look("near", hosts, ["kept tcp"]));
    expect(ended[1]).toEqual(ended[0]);
    await compare("near", ["plain"], ["tcp"], (sight) => sight === "not connected");
    await both((twin) => twin.startServer());
    await compare("far", hosts, KINDS, isServed);
  });

  it("all is as before once the label is removed", async () => {
    await east.kubectl("label", "namespace", meshed.namespace, "grapevine.dev/mesh-");
    await until(async () => {
      const [expected, seen] = await both((twin) =>
        twin.look("far", CAPTURED, [...FRESH, "keep-alive"]),
      );
      expect(seen).toEqual(expected);
      return true;
    }, 90_000);
  });
});
