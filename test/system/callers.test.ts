import { expect, it } from "vitest";
import { Hosts } from "./hosts.ts";

it.skipIf(process.getuid?.() !== 0)(
  "only a caller on the instance's own host appears as 127.0.0.1",
  async () => {
    await using hosts = new Hosts("a", "b");
    hosts.ip("a", "addr add 10.9.0.1/24 dev eth0");
    hosts.ip("b", "addr add 10.9.0.2/24 dev eth0");
    const [, b] = await Promise.all([
      hosts.start("a"),
      hosts.start("b", ["--join", "10.9.0.1:7946", "--data-threads", "1"]),
    ]);
    await hosts.serve(b);
    await hosts.calls("a", "b", 15_000);
    expect(await hosts.curl("a", "http://b.mesh/caller")).toBe("10.9.0.1");
    expect(await hosts.curl("b", "http://b.mesh/caller")).toBe("127.0.0.1");
  },
);
