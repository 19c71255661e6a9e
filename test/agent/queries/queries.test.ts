import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { CallerSearch } from "../../../agent/observe/caller-search.ts";
import { RequestSearch } from "../../../agent/observe/request-search.ts";
import { ASKED_MAX, Queries } from "../../../agent/queries/queries.ts";
import { ServedRequests } from "../../../agent/telemetry/served-requests.ts";
import { Records } from "../../../core/records.ts";
import type { ServiceKey } from "../../../core/types.ts";
import type { MemberView } from "../../../core/view.ts";
import { encodeQuestion } from "../../../observe/report.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { memberView, meshView, nodeId } from "../views.ts";

const ROUND_TRIP_MS = 50;
const ALL_REQUESTS = { service: "", isNotable: false, before: 0 };

/** Agent "a" and its peers, each of which has seen one caller that is named after it. */
function meshOf(peers: readonly MemberView[], isFrozen: (name: string) => boolean = () => false) {
  const clock = new VirtualClock();
  const view = meshView({ members: [memberView("a", { self: true }), ...peers] });
  const load = { open: 0, openMax: 0 };
  const agentOf = (name: string) => {
    const queries: Queries = new Queries({
      clock,
      view: () => view,
      call: (peer, _address, payload, _deadlineMs, done) => {
        if (isFrozen(view.members.get(peer)?.name ?? "")) return;
        load.open += 1;
        load.openMax = Math.max(load.open, load.openMax);
        clock.at((clock.now() + ROUND_TRIP_MS) as never, () => {
          load.open -= 1;
          others.get(peer)?.queries.onQuestion(view.self, payload, done);
        });
      },
    });
    const seen = [{ service: "shop/web" as ServiceKey, caller: `shop/${name}` }];
    const requests = new RequestSearch({
      queries,
      records: new Records(),
      served: new ServedRequests(() => undefined),
      observedBy: () => ["*/*"],
      mayObserve: () => true,
    });
    return { queries, requests, callers: new CallerSearch(queries, () => seen) };
  };
  const others = new Map(peers.map(({ id, name }) => [id, agentOf(name)]));
  /** Lets virtual time pass until the result is there. */
  const outcomeOf = async <Value>(result: Promise<Value>) => {
    for (;;) {
      const value = await Promise.race([result, nextTurn(undefined)]);
      if (value !== undefined) return value;
      clock.advance(ROUND_TRIP_MS);
    }
  };
  return { ...agentOf("a"), clock, load, outcomeOf };
}

const PEERS = Array.from({ length: 300 }, (_, at) => memberView(`peer-${at}`));

describe("the search for callers", () => {
  it("asks all of 300 peers, a few at a time", async () => {
    const { callers, load, outcomeOf } = meshOf(PEERS);
    const found = await outcomeOf(callers.list("shop"));
    expect(new Set(found.callers.map(({ caller }) => caller)).size).toBe(301);
    expect(found).toMatchObject({ silent: [], notAsked: [] });
    expect(load.openMax).toBe(16);
  });

  it("ends before a command gives up, and accounts for every peer", async () => {
    const { callers, clock, outcomeOf } = meshOf(PEERS, (name) => !name.endsWith("7"));
    const startedAt = clock.now();
    const { silent, notAsked, ...found } = await outcomeOf(callers.list("shop"));
    expect(clock.now() - startedAt).toBeLessThan(15_000);
    expect(notAsked).not.toEqual([]);
    const heard = found.callers.slice(1).map(({ caller }) => caller.replace("shop/", ""));
    expect([...heard, ...silent, ...notAsked].sort()).toEqual(PEERS.map(({ name }) => name).sort());
  });

  it("names a member whose address is not known yet, but not one that is gone", async () => {
    const peers = [memberView("new", { link: "" }), memberView("gone", { state: "left" })];
    const { callers, outcomeOf } = meshOf(peers);
    expect(await outcomeOf(callers.list("shop"))).toMatchObject({ silent: [], notAsked: ["new"] });
  });
});

describe("the search for requests", () => {
  it("names silent agents, also if it finds nothing", async () => {
    const { requests, outcomeOf } = meshOf(PEERS, (name) => name === "peer-299");
    expect(await outcomeOf(requests.detail("0123456789abcdef"))).toEqual({
      detail: undefined,
      silent: ["peer-299"],
      notAsked: [],
    });
  });

  it("prefers its own zone for a list, and names the agents that it leaves out", async () => {
    const far = memberView("far", { zone: "z2" });
    const peers = [far, ...PEERS.slice(0, ASKED_MAX)];
    const { requests, outcomeOf } = meshOf(peers, (name) => name === "peer-3");
    const list = await outcomeOf(requests.list(ALL_REQUESTS));
    expect(list).toMatchObject({ silent: ["peer-3"], notAsked: ["far"] });
  });
});

it("refuses unknown and malformed questions as unsupported", () => {
  const { queries } = meshOf([]);
  const errors: unknown[] = [];
  for (const question of [{ kind: "weather" }, { kind: "callers", namespace: 7 }, { kind: [] }]) {
    queries.onQuestion(nodeId("b"), encodeQuestion(question), (error) => errors.push(error?.short));
  }
  expect(errors).toEqual(["unsupported", "unsupported", "unsupported"]);
});
