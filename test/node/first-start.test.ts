import { expect, it } from "vitest";
import { instance } from "../membership/directory/directory-mesh.ts";
import { VirtualClock } from "../support/virtual-clock.ts";
import { ask, Host, NOTHING_STORED } from "./memory-hosts.ts";

function twoHosts() {
  const clock = new VirtualClock();
  const hosts = new Map<string, Host>();
  return { clock, hosts, fresh: new Host("b", clock, hosts), joined: [] as boolean[] };
}

it("a host that is new to the mesh offers no services before it has the policies", async () => {
  const { clock, hosts, fresh, joined } = twoHosts();
  fresh.node.boot(NOTHING_STORED, ["a:1"], 60_000, (hasJoined) => joined.push(hasJoined));
  fresh.node.setInstances([instance("web", "b-80")], []);
  await clock.pass(2_000);
  expect([await ask(fresh, clock), joined]).toEqual([
    expect.stringContaining("unknown_service"),
    [],
  ]);
  const old = new Host("a", clock, hosts);
  old.node.boot(NOTHING_STORED, [], 2_000, () => {});
  await clock.pass(30_000);
  expect([await ask(old, clock), joined]).toEqual(["head 200,end", [true]]);
});

it("a host that reaches nobody serves what it knows after the timeout", async () => {
  const { clock, fresh, joined } = twoHosts();
  fresh.node.boot(NOTHING_STORED, ["a:1"], 2_000, (hasJoined) => joined.push(hasJoined));
  fresh.node.setInstances([instance("web", "b-80")], []);
  await clock.pass(5_000);
  expect([await ask(fresh, clock), joined]).toEqual(["head 200,end", [false]]);
});

it("a host without seeds dials the members that it remembers", async () => {
  const { clock, hosts, fresh, joined } = twoHosts();
  const old = new Host("a", clock, hosts);
  old.node.boot(NOTHING_STORED, [], 2_000, () => {});
  const stored = { ...NOTHING_STORED, peers: [{ id: old.id, bind: "a:1" }] };
  fresh.node.boot(stored, [], 10_000, (hasJoined) => joined.push(hasJoined));
  await clock.pass(10_000);
  expect([old.node.view().members.size, joined]).toEqual([2, [true]]);
});
