/** Members that change their address, and members whose copy runs at another one for a while. */
import { describe, expect, it } from "vitest";
import { eventsOf, type Host, Network } from "./network.ts";

function joined(count: number, seed: number) {
  const network = new Network({ seed });
  const hosts = network.addCluster(count);
  network.run(20_000);
  return { network, hosts, subject: network.at(1) };
}

function isAliveAt(hosts: readonly Host[], subject: Host, bind: string): boolean {
  return hosts.every(({ membership }) => {
    const row = membership?.row(subject.id);
    return row?.state === "alive" && !row.leaving && row.bind === bind;
  });
}

it.each([3, 20])("a move is known to all %i members within a second", (count) => {
  const { network, hosts, subject } = joined(count, 1);
  network.input(subject, (now, out) => subject.membership?.moveTo("10.0.1.1:7946", now, out));
  network.run(1_000);
  expect(isAliveAt(hosts, subject, "10.0.1.1:7946")).toBe(true);
  expect(eventsOf(hosts, "alive").filter(({ hasMoved }) => hasMoved)).toHaveLength(count - 1);
});

describe("an original is a member at its own address within 15 s of its copy", () => {
  const ends: Record<string, (network: Network, copy: Host) => void> = {
    leaving: (network, copy) => {
      network.input(copy, (now, out) => copy.membership?.setLeaving(now, out));
      network.run(100);
      network.input(copy, (now, out) => copy.membership?.leave(now, out));
      network.run(20);
      network.stop(copy);
    },
    crashing: (network, copy) => network.crash(copy),
    "losing power as it leaves": (network, copy) => {
      network.input(copy, (now, out) => copy.membership?.setLeaving(now, out));
      network.run(100);
      network.crashSilently(copy);
    },
  };
  it.each(Object.entries(ends))("%s", (_, end) => {
    for (let seed = 1; seed <= 12; seed += 1) {
      const { network, hosts, subject } = joined(seed % 2 === 0 ? 3 : 8, seed);
      const copy = network.add("host1");
      network.start(copy, [network.at(0).address], 2);
      network.run(5_000);
      end(network, copy);
      network.run(15_000);
      expect(isAliveAt(hosts, subject, subject.address), `seed ${seed}`).toBe(true);
      expect(subject.membership?.absence).toBeUndefined();
    }
  });
});

it("a member knows while the others hold it for dead", () => {
  const { network, hosts, subject } = joined(8, 1);
  subject.lossIn = 0.9;
  subject.lossOut = 0.9;
  const knows = () => subject.membership?.absence === "the other members have declared it dead";
  expect(network.runUntil(knows, 300_000)).toBeDefined();
  subject.lossIn = 0;
  subject.lossOut = 0;
  expect(network.runUntil(() => network.agreeAlive(hosts, hosts), 600_000)).toBeDefined();
  expect(subject.membership?.absence).toBeUndefined();
});
