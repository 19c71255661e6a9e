/**
 * Compares who reaches a container without an AccessPolicy and with one, on real engines. GRAPEVINE_TEST_LONG=1 adds
 * other settings of Docker, Podman, and restarts.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  ContainerHost,
  IS_LONG,
  lacksContainers,
  lacksDocker,
  type Started,
  type StartedAgent,
} from "../containers/host.ts";
import {
  addOtherHost,
  DIRECT,
  openRoutes,
  PUBLISHING,
  runContainers,
  WEB,
} from "../containers/routes.ts";
import { echoCommand, runContainer, startDns } from "../containers/servers.ts";

const CURL = "curl -gsS -m 5";
const PORTS = [8001, 8002, 8003, 8004, 8005];
const POLICY = `apiVersion: grapevine.dev/v1
kind: AccessPolicy
metadata: { name: web, namespace: shop }
spec: { targetRefs: [{ name: web }], allow: [{ from: [shop/cart] }] }
`;
const SETUPS = [
  { name: "Docker", engine: "docker", flags: "" },
  { name: "Docker without its proxy", engine: "docker", flags: "--userland-proxy=false" },
  { name: "Docker with live restore and IPv6", engine: "docker", flags: "--live-restore" },
  { name: "Podman", engine: "podman", flags: "" },
] as const;

describe.each(IS_LONG ? SETUPS : SETUPS.slice(0, 1))("$name", ({ name, engine, flags }) => {
  const hasIPv6 = name.endsWith("IPv6");
  const isDocker = engine === "docker";
  const agentFlags = `--dev --capture ${engine} --data-threads 0 --drain-timeout 1s`;
  let host: ContainerHost;
  let daemon: Started;
  let agent: StartedAgent;
  /** Without a policy. */
  let plain: string[];
  const isOwn = (route: string) =>
    route.startsWith("host ") || DIRECT.some((url) => route === `web ${url}`);
  const expectGuarded = async () =>
    expect(await openRoutes(host, PORTS)).toEqual(plain.filter(isOwn));
  const whenServed = () => host.until(`${engine} exec cart ${CURL} web.shop.mesh`, /^web to/);
  const whenDirect = (wanted: RegExp) =>
    host.until(`${engine} exec near ${CURL} 10.202.0.80:8080`, wanted);
  const guard = async (policy = POLICY) => {
    await host.run(`grapevine policy apply -f ${host.write("access.yaml", policy)}`);
    await whenDirect(policy === POLICY ? /Failed to connect/ : /^web/);
  };

  describe.skipIf(isDocker ? lacksDocker() : lacksContainers())("with a guarded container", () => {
    beforeAll(async () => {
      host = await ContainerHost.start([], engine);
      await Promise.all([addOtherHost(host), startDns(host)]);
      daemon = await (isDocker ? host.startDocker(flags) : host.startEngine());
      // Podman publishes on IPv6 only what has such an address.
      const published = PUBLISHING.filter((each) => isDocker || !each.includes("[::]"));
      [agent] = await Promise.all([
        host.startAgent(agentFlags),
        runContainers(host, published, hasIPv6),
      ]);
      await whenServed();
      plain = await openRoutes(host, PORTS);
      await guard();
    }, 120_000);
    afterAll(() => host?.[Symbol.asyncDispose](), 120_000);

    it("leaves it open to its host and to itself, and to nobody else", async () => {
      const usual = ["host 127.0.0.1:8003", "near 10.202.0.1:8002", "other 10.201.0.1:8005"];
      const relayed = ["far 10.201.0.1:8001", "other [fd00:201::1]:8004", "web 10.201.0.1:8001"];
      const hasProxy = isDocker && !flags.includes("proxy=false");
      expect(plain).toEqual(expect.arrayContaining([...usual, ...(hasProxy ? relayed : [])]));
      expect(plain.includes(`near ${DIRECT[1]}`)).toBe(hasIPv6);
      await expectGuarded();
      for (const caller of ["ip netns exec other", `${engine} exec near`]) {
        const { text } = await host.attempt(`${caller} ${CURL} 10.201.0.1:8001`);
        expect(text).toContain("Failed to connect");
      }
    });

    it("passes its health check, and applies the policy to calls through the mesh", async () => {
      expect(await whenServed()).toBe("web to shop/sa/cart");
      expect(await host.run(`${engine} exec far ${CURL} -I web.shop.mesh`)).toMatch(/^\S+ 403/);
      expect(await host.run("grapevine capture list")).toMatch(/^web +shop\/web +captured$/m);
    });

    it("closes no other port, of the container or of the host", async () => {
      const read = "bash -c 'head -1 </dev/tcp/10.201.0.1/7001'";
      expect(await host.run(`${engine} exec near ${read}`)).toBe("bytes from web");
      // The container has these ports at other addresses.
      const server = `for (const [port, host] of [[8003, "10.201.0.1"], [8002, "fd00:201::1"]])
        require("http").createServer((_, out) => out.end("host ")).listen(port, host)`;
      const started = await host.start(`node -e '${server}'`, /^\d+\n/);
      const urls = "10.201.0.1:8003 [fd00:201::1]:8002";
      await host.until(`ip netns exec other ${CURL} ${urls}`, /^host host$/);
      await host.stop(started);
    });

    it.runIf(IS_LONG)("ends a connection that was relayed before the policy", async () => {
      await host.run("grapevine policy delete AccessPolicy/web --namespace shop");
      await whenDirect(/^web/);
      expect(await openRoutes(host, PORTS)).toEqual(plain);
      const calls = "--no-globoff --no-buffer --rate 5/s --fail-early '10.201.0.1:8001/[1-500]'";
      const client = await host.start(`${engine} exec near ${CURL} ${calls}`, /web to nobody/);
      await guard();
      expect(await client.exited).not.toBe(0);
    });

    it.runIf(IS_LONG)("leaves plaintextPorts open", async () => {
      await guard(POLICY.replace("spec: {", "spec: { plaintextPorts: [8080],"));
      expect(await openRoutes(host, PORTS)).toEqual(plain);
      await guard();
    });

    it.runIf(IS_LONG)("guards it again after it has restarted", async () => {
      await host.run(`${engine} restart --time 0 web`);
      await host.until(`${engine} exec web ${CURL} -I web.shop.mesh`, /^\S+ 403/);
      await whenServed();
      await expectGuarded();
    });

    it.runIf(IS_LONG && isDocker)("guards it again after the daemon has restarted", async () => {
      await host.stop(daemon);
      daemon = await host.startDocker(flags);
      await host.until(`docker exec web ${CURL} -I web.shop.mesh`, /^\S+ 403/);
      await whenServed();
      await expectGuarded();
    });

    it.runIf(IS_LONG)("restores the host's rules after a firewall has removed them", async () => {
      await host.run(`nft delete table inet grapevine_${engine}`);
      await host.until("nft list tables", new RegExp(`grapevine_${engine}`));
      await expectGuarded();
    });

    it.runIf(IS_LONG && isDocker)("guards it on a network that it joins later", async () => {
      await host.run("docker network connect bridge web");
      const format = "{{.NetworkSettings.Networks.bridge.IPAddress}}";
      const address = await host.run(`docker inspect --format '${format}' web`);
      await host.until("nft list table inet grapevine_docker", new RegExp(`${address} . 8080`));
      const { text } = await host.attempt(`docker exec far ${CURL} ${address}:8080`);
      expect(text).toContain("Failed to connect");
      expect((await openRoutes(host, PORTS)).filter((route) => !isOwn(route))).toEqual([]);
      await whenServed();
      await host.run("docker network disconnect bridge web");
    });

    it.runIf(IS_LONG)("guards a port that the owner of its network publishes", async () => {
      await runContainer(host, "owner", {}, "--network front --publish 8080");
      const check = `--health-cmd '${CURL} localhost:8080' --health-interval 1s`;
      const joining = `--network container:owner ${isDocker ? check : ""}`;
      await runContainer(host, "joiner", WEB, joining, echoCommand(host, "joiner"));
      await host.until(`${engine} exec cart ${CURL} web.shop.mesh`, /^joiner/);
      const [, port] = /:(\d+)/.exec(await host.run(`${engine} port owner 8080`)) ?? [];
      const open = await openRoutes(host, [Number(port)]);
      expect(open).toContain(`host 127.0.0.1:${port}`);
      expect(open.filter((route) => !isOwn(route))).toEqual([]);
      await host.run(`${engine} rm -f joiner; ${engine} rm -f owner`);
      await host.until(`nft list table inet grapevine_${engine} | grep -cw ${port}`, /^0$/);
    });

    it.runIf(IS_LONG)("serves nobody else while the agent is killed and started", async () => {
      // The agent takes it up first.
      await runContainer(host, "later", { ...WEB, service: "shop/later" });
      await host.whenCaptured("later");
      const calls = `until [ -e /tmp/done ]; do ${CURL} --no-globoff 10.201.0.1:8001/[1-200]; done`;
      const caller = await host.start(`${engine} exec near sh -c '${calls}'`, /Failed to connect/);
      await host.run(`kill -KILL ${agent.pid} ${agent.agentPid}`);
      await expectGuarded();
      agent = await host.startAgent(agentFlags);
      await whenServed();
      expect(caller.output()).not.toContain("web to");
      await host.run(`${engine} exec near touch /tmp/done`);
      await caller.exited;
    });

    it("opens it once the rules of the stopped agent are cleared", async () => {
      expect((await host.attempt("grapevine capture clear")).text).toMatch(/^cleared 0 /);
      await host.stop(agent);
      await host.run("grapevine capture clear");
      expect(await openRoutes(host, PORTS)).toEqual(plain);
      expect(await host.run("nft list tables")).not.toContain("grapevine");
    });
  });
});
