import { expect, it } from "vitest";
import { instance } from "../membership/directory/directory-mesh.ts";
import { VirtualClock } from "../virtual-clock.ts";
import { ask, Host } from "./memory-hosts.ts";

it("a host that is new to the mesh offers no services before it has the policies", async () => {
  const clock = new VirtualClock();
  const hosts = new Map<string, Host>();
  const [old, fresh] = [new Host("a", clock, hosts), new Host("b", clock, hosts)];
  old.node.start([]);
  fresh.node.start(["a:1"], true);
  fresh.node.setInstances([instance("web", "b-80")], []);
  await clock.pass(8_000);
  expect(old.node.view().members.size).toBe(2);
  expect(await ask(old, clock)).toContain("unknown_service");
  fresh.node.offer();
  await clock.pass(8_000);
  expect(await ask(old, clock)).toBe("head 200,end");
});
