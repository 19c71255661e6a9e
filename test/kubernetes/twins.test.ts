/**
 * The label breaks nothing: each step runs in a plain namespace and in a labelled one, and clients and
 * servers must see the same, except for the differences that the guide lists. The tests build on each other.
 * This is the short form; twins-events.test.ts and twins-programs.test.ts are the long one.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { east, HAS_NO_LAB, lab } from "./shared-lab.ts";
import {
  CAPTURED,
  FRESH,
  isServed,
  isUnserved,
  LASTING,
  NO_DIFFERENCE,
  Pair,
  POOLED,
  STREAMS,
  setLabel,
} from "./twins/pair.ts";
import { KINDS, type Sight, TARGETS } from "./twins/twin.ts";

const pair = new Pair("twin");
const SERVED = { from: "far", plainly: isServed } as const;
const isRefused = ({ seen }: Sight) => seen === "refused";
const targets = ["plain", "server.headless"];

/** Prints the capabilities of all processes that have dialled port 7000 inside the network namespace $0. */
const CAPABILITIES_OF_DIALLERS = `for link in /proc/[0-9]*/ns/net; do
    [ "$(readlink $link)" = "$0" ] && break
  done
  nsenter --net=$link ss -Htnp state established 'dport = :7000' | grep -o 'pid=[0-9]*' | sort -u |
    while IFS== read -r _ pid; do awk '/^Cap(Inh|Prm|Eff|Amb)/ { print $2 }' /proc/$pid/status; done`;

describe.skipIf(HAS_NO_LAB)("with and without the label", () => {
  beforeAll(async () => {
    await pair.create(["far", "near"]);
    await setLabel(pair.meshed.namespace, true);
  });
  afterAll(() => pair.remove());

  it.each(["far", "near"] as const)(
    "the pod %s gets the same answers, and is seen as itself",
    async (from) => {
      // Only this Service needs a pod on the caller's node.
      const targets = TARGETS.filter((target) => target !== "local" || from === "near");
      await pair.converge({ ...SERVED, from, targets, kinds: FRESH });
      await pair.compare({ ...SERVED, from, targets, kinds: LASTING });
    },
  );

  it("a pod reaches itself through its Services", async () => {
    await pair.converge({ ...SERVED, from: "server", targets: TARGETS, kinds: FRESH });
  });

  it("the process that dials from a caller's address has no capability", async () => {
    const network = (
      await east.exec(`${pair.meshed.namespace}/server`, "readlink /proc/1/ns/net")
    ).trim();
    const held = await lab.run("n2", ["sh", "-c", CAPABILITIES_OF_DIALLERS, network]);
    expect(new Set(held.trim().split("\n"))).toEqual(new Set(["0000000000000000"]));
  });

  it("open connections outlast a pod's readiness, and new TCP connections are refused", async () => {
    await pair.both((twin) => twin.tell("unready"));
    await pair.converge({ from: "far", targets: ["plain"], kinds: FRESH, plainly: isRefused });
    await pair.compare({ ...SERVED, targets: ["published", "peers"], kinds: KINDS });
    await pair.compare({ ...SERVED, targets, kinds: STREAMS });
    await pair.compare({ ...SERVED, targets: ["server.headless"], kinds: POOLED });
    await pair.both((twin) => twin.tell("ready"));
    await pair.converge({ ...SERVED, targets, kinds: FRESH });
  });

  it("a connection to a pod's address fails only once after its server has crashed", async () => {
    await pair.compare({ ...SERVED, from: "near", targets: ["server.headless"], kinds: POOLED });
    const lost = { from: "near", targets: ["server.headless"], plainly: isUnserved } as const;
    await pair.both((twin) => twin.tell("crashed"));
    await pair.converge({ ...lost, kinds: FRESH, plainly: ({ seen }) => seen === "ENOTFOUND" });
    await pair.compare({ ...lost, kinds: POOLED, difference: () => "status 502" });
    await pair.compare({ ...lost, kinds: POOLED });
  });

  it("connections end with their pod, and clients find its replacement", async () => {
    await pair.both((twin) => twin.kubectl("delete", "pod", "server"));
    await pair.compare({
      from: "far",
      targets,
      kinds: STREAMS,
      plainly: isUnserved,
    });
    await pair.converge({ from: "far", targets: ["plain"], kinds: FRESH, plainly: isRefused });
    await pair.both((twin) => twin.startServer());
    await pair.converge({ ...SERVED, targets, kinds: FRESH });
    await pair.compare({ ...SERVED, targets, kinds: LASTING });
  });

  it("no call fails while the label is removed, and then all is as before", async () => {
    const plain = { ...SERVED, targets: CAPTURED, difference: NO_DIFFERENCE };
    await pair.underLoad("far", targets, async () => {
      await setLabel(pair.meshed.namespace, false);
      await pair.converge({ ...plain, kinds: FRESH });
    });
    await pair.converge({ ...plain, kinds: POOLED });
  });
});
