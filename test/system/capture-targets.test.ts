/** Capture by address and port, as for Kubernetes, in network namespaces on a host of the test's own. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { NamespaceState } from "../../agent/capture/wanted.ts";
import { ContainerHost, lacksContainers, PUBLIC_ROOT, type Started } from "../containers/host.ts";
import { echoCommand } from "../containers/servers.ts";

const CURL = "curl -sS -m 20";
const POD = {
  path: "/run/netns/pod",
  name: "pod",
  caller: { workload: "shop/cart" },
  guardedPorts: [],
};
const web = (address: string, port = 80, isHttp = true) => ({
  address,
  port,
  service: "default/web",
  isHttp,
});
const TARGETS = [
  web("10.96.0.1"),
  web("FD00:96:0::1"),
  { ...web("10.96.0.1", 81, false), servicePort: 7_000 },
];
/** Many calls, each on a new connection, until the file appears. */
const LOAD = `let [done, failed, isSaid] = [0, 0, ""];
const call = () => new Promise((resolve) => require("node:http").get("http://10.96.0.1/", { agent: false }, (response) =>
  response.resume().on("end", () => resolve(response.statusCode === 200))).on("error", () => resolve(false)));
Promise.all([1, 2, 3, 4].map(async () => {
  while (!require("node:fs").existsSync("/run/enough")) {
    if (await call()) done += 1; else failed += 1;
    await new Promise((resolve) => setTimeout(resolve, 10));
    if (!isSaid && done >= 20) console.log((isSaid = "calling"));
  }
})).then(() => console.log("failed:", failed));`;

describe.skipIf(lacksContainers())("capturing targets", () => {
  let host: ContainerHost;
  let first: Started;
  const start = (name: string, threads: number) => {
    const settings = {
      NAME: name,
      DATA_DIR: `/var/lib/${name}`,
      SOCKET: `/run/${name}/socket`,
      DATA_THREADS: threads,
      JOIN: "127.0.0.1:7946",
    };
    const env = Object.entries(settings).map(([key, value]) => `GRAPEVINE_${key}=${value}`);
    return host.start(
      `env ${env.join(" ")} CONTROL=/run/${name}/control node ${PUBLIC_ROOT}/test/containers/targets/main.ts`,
      /^ready$/m,
    );
  };
  const ask = async (name: string, path: string, body: unknown) => {
    const file = host.write("body.json", JSON.stringify(body));
    return JSON.parse(
      await host.run(
        `curl -sS --unix-socket /run/${name}/control -d @${file} http://agent/${path}`,
      ),
    );
  };
  const set = (wanted: object, name = "first"): Promise<NamespaceState[]> =>
    ask(name, "set", { namespaces: [POD], targets: TARGETS, ...wanted });
  const from = async (namespace: string, command: string) =>
    (await host.attempt(`ip netns exec ${namespace} ${command}`)).text;

  beforeAll(async () => {
    host = await ContainerHost.start();
    await host.run(
      "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0",
    );
    for (const [name, number] of [
      ["pod", 1],
      ["other", 2],
    ]) {
      await host.run(`ip netns add ${name}
        ip netns exec ${name} sysctl -qw net.ipv6.conf.default.accept_dad=0
        ip link add ${name} up type veth peer eth0 netns ${name}
        ip address add 10.1.${number}.1/24 dev ${name} && ip address add fd00:${number}::1/64 dev ${name}
        ip netns exec ${name} sh -ec 'ip link set lo up; ip link set eth0 up
          ip address add 10.1.${number}.2/24 dev eth0; ip address add fd00:${number}::2/64 dev eth0
          ip route add default via 10.1.${number}.1; ip -6 route add default via fd00:${number}::1'`);
    }
    // What stands behind the addresses when they are not captured.
    await host.run("ip address add 10.96.0.1/32 dev lo && ip address add 10.96.0.2/32 dev lo");
    await host.start(echoCommand(host, "web"), /^\d+\n/);
    await host.start(`ip netns exec pod ${echoCommand(host, "pod")}`, /^\d+\n/);
    await host.startAgent("--dev --name server --data-threads 0");
    await host.run(
      "grapevine register web --port 8080 && grapevine register web --port 7000 --protocol tcp",
    );
    first = await start("first", 2);
  }, 180_000);
  afterAll(() => host?.[Symbol.asyncDispose]());

  it("lists namespaces with their addresses and processes", async () => {
    await host.run("touch /run/netns/unmounted");
    // As CRI-O does for each pod in the node's network.
    await host.run("touch /run/netns/node && mount --bind /proc/self/ns/net /run/netns/node");
    await expect
      .poll(() => ask("first", "survey", "/run/netns"), { timeout: 60_000 })
      .toEqual(
        expect.arrayContaining([
          { path: POD.path, addresses: ["10.1.1.2", "fd00:1::2"], cgroups: [expect.any(String)] },
        ]),
      );
    expect(await ask("first", "survey", "/run/netns")).toHaveLength(2);
  });

  it("holds calls until it knows the caller", async () => {
    expect(await set({ namespaces: [{ ...POD, caller: undefined }] })).toMatchObject([
      { state: "waiting" },
    ]);
    const call = from("pod", "curl -sS -m 100 10.96.0.1");
    await host.until("ip netns exec pod ss -tn", /SYN-SENT/);
    expect(await set({})).toMatchObject([{ state: "captured", workload: "shop/cart" }]);
    expect(await call).toBe("web to shop/sa/cart");
  });

  it("takes IPv4 and IPv6, HTTP and bytes, and nothing else", async () => {
    expect(await from("pod", `${CURL} [fd00:96::1]`)).toBe("web to shop/sa/cart");
    expect(await from("pod", "bash -c 'head -1 </dev/tcp/10.96.0.1/81'")).toBe("bytes from web");
    expect(await from("pod", `${CURL} 10.96.0.1:8080`)).toBe("web to nobody");
    expect(await from("pod", `${CURL} 127.0.0.1:15006`)).toMatch(/^curl: /);
  });

  it("sends only the differences of 5,000 targets", async () => {
    const many = Array.from({ length: 5_000 }, (_, at) => web(`10.97.${at >> 8}.${at & 255}`));
    await set({ targets: many });
    const handle = () => from("pod", "sh -c 'nft -a list table inet grapevine | head -1'");
    const before = await handle();
    await set({ targets: [...many.slice(1), web("10.96.0.2")] });
    expect(await handle()).toBe(before);
    expect(await from("pod", `${CURL} 10.96.0.2`)).toBe("web to shop/sa/cart");
    expect(await from("pod", `${CURL} 10.97.19.135`)).toBe("web to shop/sa/cart");
    expect(await from("pod", `${CURL} 10.96.0.1`)).toContain("Failed to connect");
  });

  it("changes the rules of many namespaces at once, and loads them anew where they are gone", async () => {
    const names = Array.from({ length: 20 }, (_, at) => `idle-${at}`);
    const inAll = (command: string) =>
      host.run(`for name in ${names.join(" ")}; do ${command}; done`);
    await inAll("ip netns add $name");
    const idle = names.map((name) => ({ ...POD, name, path: `/run/netns/${name}` }));
    await set({ namespaces: idle, targets: [web("10.96.0.1"), web("10.96.0.2")] });
    await from("idle-7", "nft flush ruleset");
    await set({ namespaces: idle, targets: [web("10.96.0.2"), web("10.96.0.3")] });
    const listed = await inAll("ip netns exec $name nft list set inet grapevine ends4");
    expect(listed.match(/10\.96\.0\.\d/g)?.sort()).toEqual(
      ["10.96.0.2", "10.96.0.3"].flatMap((address) => names.map(() => address)),
    );
    await set({});
    await inAll("ip netns delete $name");
  });

  it("lets one bad target or namespace spoil no other", async () => {
    const namespaces = [POD, { ...POD, path: "/etc/passwd", name: "file" }];
    expect(
      await set({
        namespaces,
        targets: [web("1.2.3.4 } flush ruleset"), web("10.96.0.1", 0), ...TARGETS],
      }),
    ).toMatchObject([
      { name: "pod", state: "captured" },
      { name: "file", state: "failed", problem: "/etc/passwd is not a namespace" },
    ]);
    expect(await from("pod", `${CURL} 10.96.0.1`)).toBe("web to shop/sa/cart");
  });

  it.each(["10.1.1.2", "[fd00:1::2]"])(
    "guards a port at %s from all but the host",
    async (address) => {
      const direct = `curl -sS -m 1 ${address}:8080`;
      await set({});
      await host.until(`ip netns exec other ${direct}`, /^pod to nobody$/);
      await set({ namespaces: [{ ...POD, guardedPorts: [8_080] }] });
      expect(await from("other", direct)).toMatch(/^curl: /);
      await host.until(direct, /^pod to nobody$/);
      await set({ guardedAddresses: [{ host: address.replaceAll(/[[\]]/g, ""), port: 8_080 }] });
      expect(await from("other", direct)).toMatch(/^curl: /);
      await host.until(direct, /^pod to nobody$/);
      await set({ guardedAddresses: [] });
    },
  );

  it("hands its port to a successor without a failed call", async () => {
    const load = await host.start(
      `ip netns exec pod node ${host.write("load.cjs", LOAD)}`,
      /calling/,
    );
    await start("second", 0);
    await host.until("grapevine services --socket /run/second/socket", /web/);
    await set({}, "second");
    expect(await host.stop(first)).toBe(0);
    expect(await from("pod", `${CURL} 10.96.0.1`)).toBe("web to shop/sa/cart");
    await host.run("touch /run/enough");
    await load.exited;
    await expect.poll(load.output).toMatch(/failed: 0\n/);
  });

  it("removes the rules of a namespace that is released, and all when it is cleared", async () => {
    const other = { ...POD, path: "/run/netns/other", name: "other" };
    await set(
      { namespaces: [other], guardedAddresses: [{ host: "10.1.2.2", port: 80 }] },
      "second",
    );
    await host.until("ip netns exec pod nft list tables", /^$/);
    // After a later capture, a connection that met such an entry would bypass the mesh.
    await host.until("ip netns exec pod cat /proc/net/nf_conntrack 2>/dev/null || true", /^$/);
    expect(await from("other", `${CURL} 10.96.0.1`)).toBe("web to shop/sa/cart");
    await ask("second", "clear", {});
    expect(await host.run("nft list tables; ip netns exec other nft list tables")).not.toContain(
      "grapevine",
    );
  });
});
