/** Finds out by which ways the container `web` can be reached, from everywhere around it. */
import type { ContainerHost } from "./host.ts";
import { echoCommand, runContainer } from "./servers.ts";

/** The host's addresses towards the other host. */
const [HOST_4, HOST_6] = ["10.201.0.1", "[fd00:201::1]"];
/** `web` has the ports 8080, which is guarded, and 7000, which is not. */
export const PUBLISHING = [
  "8001:8080",
  "0.0.0.0:8002:8080",
  "127.0.0.1:8003:8080",
  "[::]:8004:8080",
  `${HOST_4}:8005:8080`,
  "7001:7000",
].map((each) => `--publish ${each}`);

/** With another one after a restart, neighbours would call the former for half a minute. */
const MAC = "--mac-address 02:00:00:00:00:80";

export const DIRECT = ["10.202.0.80:8080", "[fd00:202::80]:8080"];
export const WEB = { service: "shop/web", ports: "8080:80", check: "/" };

/** Another host, which routes the containers' networks through this one. */
export async function addOtherHost(host: ContainerHost): Promise<void> {
  await host.run(`ip netns add other
  ip link add uplink type veth peer name eth0 netns other
  ip address add ${HOST_4}/24 dev uplink
  ip address add fd00:201::1/64 dev uplink nodad
  ip link set uplink up
  ip -n other address add 10.201.0.2/24 dev eth0
  ip -n other address add fd00:201::2/64 dev eth0 nodad
  ip -n other link set eth0 up
  ip -n other route add default via ${HOST_4}
  ip -n other route add default via fd00:201::1`);
}

/** `web` and `near` share the network `front`, and `far` is on the default one. The policy allows only `cart`. */
export async function runContainers(
  host: ContainerHost,
  published: readonly string[],
  hasIPv6: boolean,
): Promise<void> {
  const subnets = `--subnet 10.202.0.0/24 ${hasIPv6 ? "--ipv6 --subnet fd00:202::/64" : ""}`;
  // A new address is usable at once only without the detection of duplicates.
  await host.run(`echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
  ${host.engine} network create ${subnets} front`);
  const addresses = `--ip 10.202.0.80 ${hasIPv6 ? "--ip6 fd00:202::80" : ""}`;
  const flags = `--network front ${addresses} ${MAC} ${published.join(" ")}`;
  const lasting = "--restart always";
  await runContainer(host, "web", WEB, `${lasting} ${flags}`, echoCommand(host, "web"));
  await runContainer(host, "near", { workload: "shop/near" }, `${lasting} --network front`);
  await runContainer(host, "far", { workload: "shop/far" }, lasting);
  await runContainer(host, "cart", { workload: "shop/cart" }, `${lasting} --network front`);
}

/** Such as "near 10.201.0.1:8001", for each caller and address at which `web` has answered. */
export async function openRoutes(host: ContainerHost, ports: readonly number[]): Promise<string[]> {
  const hosts = [HOST_4, HOST_6, "10.202.0.1"];
  const published = (addresses: readonly string[]) =>
    addresses.flatMap((address) => ports.map((port) => `${address}:${port}`));
  const inside = (name: string) => `${host.engine} exec ${name}`;
  const callers = { host: "", other: "ip netns exec other", near: inside("near") };
  const all = { ...callers, far: inside("far"), web: inside("web") };
  const found = Object.entries(all).map(async ([caller, prefix]) => {
    const loopback = caller === "host" ? ["127.0.0.1", "[::1]"] : [];
    const urls = [...DIRECT, ...published([...hosts, ...loopback])];
    const calls = urls.map((url) => `-o /dev/null 'http://${url}'`).join(" ");
    const options = "-gs --parallel --parallel-immediate --connect-timeout 1 -m 3";
    const { text } = await host.attempt(
      `${prefix} curl ${options} -w '%{http_code} %{url}\\n' ${calls}`,
    );
    const results = [...text.matchAll(/^(\d{3}) http:\/\/(\S+)$/gm)];
    if (results.length !== urls.length) throw new Error(`${caller} has not called: ${text}`);
    return results.filter(([, code]) => code === "200").map(([, , url]) => `${caller} ${url}`);
  });
  return (await Promise.all(found)).flat().sort();
}
