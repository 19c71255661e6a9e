import { expect, it } from "vitest";
import { Liar } from "./liar.ts";
import { type Host, Network } from "./network.ts";

it("replaces a silent connection to a suspect that it does not probe, so that it can refute", () => {
  const network = new Network({ seed: 5 });
  const hosts = network.addCluster(32);
  network.run(30_000);
  const [viewer, accuser] = [network.at(2), network.at(3)];
  const silent = hosts.slice(4, 12);
  network.partition([viewer], silent);
  network.run(60_000);
  // Probes have ended all connections that carry any.
  const suspect = silent.find((host) => viewer.peers.has(host)) as Host;

  // Records in pages are not spread, so only the viewer can tell the suspect.
  const liar = new Liar(network, accuser);
  liar.send([viewer], [liar.accusation(suspect, "suspect", "silence")], "page");
  network.run(10_000);
  expect(network.state(viewer, suspect)).toBe("suspect");

  expect(network.runUntil(() => !viewer.peers.has(suspect), 15_000)).toBeDefined();
  network.heal();
  expect(network.runUntil(() => network.state(viewer, suspect) === "alive", 30_000)).toBeDefined();
});
