/** Hosts whose addresses are not what an agent would guess, or do not stay what they were. */
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { Hosts } from "./hosts.ts";

const FOLLOWED_MS = 15_000;
/** An agent that is younger takes itself for the copy. */
const ORIGINAL_MS = 31_000;
const JOIN = ["--join", "10.9.0.1:7946"];
const BRIDGE = ["link add name br0 up type veth peer name br1", "link set br1 up"];

/** Hosts at 10.9.0.1, 10.9.0.2 and so on. */
function numbered(...names: readonly string[]): Hosts {
  const hosts = new Hosts(...names);
  for (const [at, name] of names.entries()) hosts.ip(name, `addr add 10.9.0.${at + 1}/24 dev eth0`);
  return hosts;
}

describe.skipIf(process.getuid?.() !== 0)("an agent", () => {
  it.each(["0", "1"])(
    "follows its host to another address, with %s data threads",
    async (count) => {
      await using hosts = numbered("a", "b");
      const threads = ["--data-threads", count];
      const [a, b] = await Promise.all([
        hosts.start("a", threads),
        hosts.start("b", [...JOIN, ...threads]),
      ]);
      await Promise.all([hosts.serve(a), hosts.serve(b)]);
      await Promise.all([hosts.calls("a", "b", FOLLOWED_MS), hosts.calls("b", "a", FOLLOWED_MS)]);
      hosts.ip("b", "addr del 10.9.0.2/24 dev eth0", "addr add 10.9.0.22/24 dev eth0");
      await Promise.all([
        hosts.lists(a, FOLLOWED_MS, "a alive 10.9.0.1:7946", "b alive 10.9.0.22:7946"),
        hosts.calls("a", "b", FOLLOWED_MS),
        hosts.calls("b", "a", FOLLOWED_MS),
      ]);
    },
  );

  it("advertises the interface that leads to its peers, even if that comes up late", async () => {
    await using hosts = new Hosts("a", "b");
    for (const name of ["a", "b"]) hosts.ip(name, ...BRIDGE, "addr add 172.17.0.1/16 dev br0");
    const [a, b] = await Promise.all([hosts.start("a"), hosts.start("b", JOIN)]);
    await hosts.serve(b);
    hosts.ip("a", "addr add 10.9.0.1/24 dev eth0");
    hosts.ip("b", "addr add 10.9.0.2/24 dev eth0");
    await hosts.lists(a, FOLLOWED_MS, "a alive 10.9.0.1:7946", "b alive 10.9.0.2:7946");
    await hosts.calls("a", "b", FOLLOWED_MS);
  });

  it("forms a mesh on hosts that have only IPv6", async () => {
    await using hosts = new Hosts("a", "b");
    hosts.ip("a", "addr add fd09::1/64 dev eth0 nodad");
    hosts.ip("b", "addr add fd09::2/64 dev eth0 nodad");
    const [a, b] = await Promise.all([
      hosts.start("a"),
      hosts.start("b", ["--join", "[fd09::1]:7946"]),
    ]);
    await hosts.serve(b);
    await hosts.lists(a, FOLLOWED_MS, "a alive [fd09::1]:7946", "b alive [fd09::2]:7946");
    await hosts.calls("a", "b", FOLLOWED_MS);
  });

  it("dials all addresses of a seed name, and those that it gets later", async () => {
    await using hosts = numbered("a", "b", "c");
    hosts.resolve({ "seeds.test": ["10.9.0.1", "10.9.0.2"], "late.test": ["10.9.0.3"] });
    const seeds = ["--join", "seeds.test:7946"];
    const [a, , c] = await Promise.all([
      hosts.start("a", seeds),
      hosts.start("b", seeds),
      hosts.start("c", ["--join", "late.test:7946"]),
    ]);
    const both = ["a alive 10.9.0.1:7946", "b alive 10.9.0.2:7946"];
    await hosts.lists(a, FOLLOWED_MS, ...both);
    expect(await hosts.fleet.api(c, "GET", "/v1/status")).toMatchObject({ ready: true });
    hosts.resolve({ "late.test": ["10.9.0.3", "10.9.0.9", "10.9.0.2"] });
    await hosts.lists(a, FOLLOWED_MS, ...both, "c alive 10.9.0.3:7946");
    expect((await hosts.fleet.command(a, ["join", "late.test"])).stdout).toContain("joined");
  });

  it("keeps a configured address, and says so if its peers cannot reach it", async () => {
    await using hosts = numbered("a", "b", "c");
    // This host's answers from the link port are lost, as behind a firewall.
    hosts.ip("c", "rule add ipproto tcp sport 7947 blackhole");
    const [a, b, c] = await Promise.all([
      hosts.start("a"),
      hosts.start("b", [...JOIN, "--advertise", "10.9.0.2:7000"]),
      hosts.start("c", JOIN),
    ]);
    const says = (agent: typeof a, text: RegExp) => {
      const status = async () => (await hosts.fleet.command(agent, ["status"])).stdout;
      return hosts.until(String(text), 2 * FOLLOWED_MS, status, (all) =>
        text.test(all.replace(/\s+/g, " ")),
      );
    };
    await says(b, /at 10\.9\.0\.2:7000 from .*: connection refused correct --advertise/);
    await says(c, /cannot reach c.*at 10\.9\.0\.3:7947 from .*: no answer open TCP port 7947/);
    await says(a, /cannot reach b.*state ready members/);
    hosts.ip("c", "rule del ipproto tcp sport 7947 blackhole");
    await says(c, /state ready members/);
  });

  it("is a member again once a copy of its host has come and gone", async () => {
    await using hosts = numbered("a", "b", "copy");
    const [a, b] = await Promise.all([hosts.start("a"), hosts.start("b", JOIN)]);
    await Promise.all([hosts.serve(b), sleep(ORIGINAL_MS)]);
    // A copy that notices the original stops by itself, possibly before it is ready.
    const copy = await hosts.start("copy", JOIN, "b").catch(() => undefined);
    await sleep(5_000);
    copy?.child.kill("SIGTERM");
    await sleep(1_000);
    await hosts.lists(a, FOLLOWED_MS, "a alive 10.9.0.1:7946", "b alive 10.9.0.2:7946");
    await hosts.calls("a", "b", FOLLOWED_MS);
    expect(await hosts.fleet.api(b, "GET", "/v1/status")).toMatchObject({ ready: true });
  });
});
