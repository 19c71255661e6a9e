/**
 * The host names of XBackends in containers, and the first lookups after a start. The container `plain` has no label, and
 * shows what the others would get without the mesh. GRAPEVINE_TEST_LONG=1 adds Podman, data threads and restarts.
 */
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  ContainerHost,
  IMAGE,
  IS_LONG,
  lacksContainers,
  lacksDocker,
  ROOT,
  type StartedAgent,
} from "../containers/host.ts";
import { runContainer, startDns } from "../containers/servers.ts";
import { isMissing } from "../programs/programs.ts";

const CURL = "curl -sS -m 5";
/** It answers with its port and its caller's address. The host's own address means the agent. */
const OUTSIDE = `const [key, cert] = ["/run/key.pem", "/run/cert.pem"].map((file) => require("fs").readFileSync(file));
const answer = ({ socket }, response) => response.end(socket.localPort + " from " + socket.remoteAddress);
for (const port of [8080, 8081]) require("http").createServer(answer).listen(port, "10.200.0.9");
require("http").createServer(answer).listen(8081, "fd00:200::9");
require("https").createServer({ key, cert }, answer).listen(443, "10.200.0.9");
require("net").createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket))
  .listen(7000, "10.200.0.9", () => console.log("ready"));`;
/** Sends 8 MB and its end, and counts what comes back. */
const ECHOED = `const socket = require("net").connect(7000, "outside.example").end(Buffer.alloc(8e6));
require("stream/consumers").buffer(socket).then(({ length }) => console.log(length));`;
const TLS = `tls: { mode: ServerOnly, validation: { hostname: outside.example,
  caCertificateRefs: [{ group: "", kind: ConfigMap, name: authority }] } }`;
const THROUGH_AGENT = "from 10.200.0.9";
const [WAIT = ""] =
  /until grep .*?done/.exec(readFileSync(`${ROOT}/docs/guides/containers.md`, "utf8")) ?? [];
const SETUPS = [
  { engine: "docker", threads: 0 },
  { engine: "podman", threads: 2 },
] as const;

function backend(name: string, port: number, more = "", namespace = "shop"): string {
  return `apiVersion: gateway.networking.x-k8s.io/v1alpha1
kind: XBackend
metadata: { name: ${name}, namespace: ${namespace} }
spec: { type: ExternalHostname, externalHostname: { hostname: outside.example }, port: { number: ${port} }, ${more} }
`;
}

/** A policy whose effect no caller can miss. */
function fault(name: string, status: number, namespace = "shop"): string {
  return `apiVersion: grapevine.dev/v1
kind: Fault
metadata: { name: ${name}, namespace: ${namespace} }
spec: { targetRefs: [{ kind: Service, name: ${name} }], expires: 10m, percent: 100, abort: ${status} }
`;
}

describe.each(IS_LONG ? SETUPS : SETUPS.slice(0, 1))("$engine", ({ engine, threads }) => {
  const isDocker = engine === "docker";
  const isLacking = (isDocker ? lacksDocker() : lacksContainers()) || isMissing("openssl");
  const agentFlags = `--dev --capture ${engine} --data-threads ${threads} --drain-timeout 1s`;
  let host: ContainerHost;
  let agent: StartedAgent;
  const inside = (name: string, command: string) => host.run(`${engine} exec ${name} ${command}`);
  const calls = (name: string, url: string, wanted: RegExp) =>
    host.until(`${engine} exec ${name} ${CURL} ${url}`, wanted);
  const apply = (...documents: string[]) =>
    host.run(`grapevine policy apply -f ${host.write("policy.yaml", documents.join("---\n"))}`);
  const authority = async () => `apiVersion: v1
kind: ConfigMap
metadata: { name: authority, namespace: shop }
data: { ca.crt: ${JSON.stringify(await host.run("cat /run/cert.pem"))} }
`;
  /** Nothing is captured meanwhile. If the parent is frozen, no new container is held either. */
  const whileFrozen = async (work: () => Promise<unknown>, pid = agent.agentPid) => {
    await host.run(`kill -STOP ${pid}`);
    await work().finally(() => host.run(`kill -CONT ${pid}`).finally(agent.resume));
  };

  describe.skipIf(isLacking)("with an XBackend", () => {
    beforeAll(async () => {
      host = await ContainerHost.start([], engine);
      await host.run(`ip address add 10.200.0.9/32 dev lo
      ip address add fd00:200::9/128 dev lo
      openssl req -x509 -newkey ed25519 -nodes -keyout /run/key.pem -out /run/cert.pem \\
        -subj /CN=outside.example -addext subjectAltName=DNS:outside.example
      cp /run/cert.pem ${host.folder}/files`);
      await Promise.all([
        isDocker ? host.startDocker() : host.startEngine(),
        startDns(host),
        host.start(`node ${host.write("outside.cjs", OUTSIDE)}`, /ready/),
      ]);
      const running = async () => {
        await host.run(`${engine} network create --subnet 10.202.0.0/24 front`);
        await runContainer(host, "plain", {}, "--network front --ip 10.202.0.50");
        await runContainer(
          host,
          "cart",
          { workload: "shop/cart" },
          "--network front --ip 10.202.0.51",
        );
      };
      [agent] = await Promise.all([host.startAgent(agentFlags), running()]);
      await apply(backend("api", 8080), backend("secure", 443, TLS), await authority());
      await host.whenCaptured("cart");
    }, 120_000);
    afterAll(() => host?.[Symbol.asyncDispose](), 120_000);

    it("takes calls to its host name into the mesh, with and without TLS", async () => {
      expect(await inside("plain", `${CURL} outside.example:8080`)).toBe("8080 from 10.202.0.50");
      expect(await inside("cart", `${CURL} outside.example:8080`)).toBe(`8080 ${THROUGH_AGENT}`);
      const secure = `--cacert ${host.folder}/files/cert.pem https://outside.example`;
      expect(await inside("cart", `${CURL} ${secure}`)).toBe(`443 ${THROUGH_AGENT}`);
      expect(await inside("cart", `${CURL} outside.example`)).toBe(`443 ${THROUGH_AGENT}`);
    });

    it("leaves the host's other ports, and the engine's names, as they are", async () => {
      expect(await inside("cart", `${CURL} outside.example:8081`)).toBe("8081 from 10.202.0.51");
      expect(await inside("cart", `node ${host.write("echoed.cjs", ECHOED)}`)).toBe("8000000");
      expect((await host.attempt(`${engine} exec cart ${CURL} outside.example:1`)).code).not.toBe(
        0,
      );
      // Podman's server does not speak TCP.
      for (const options of isDocker ? ["", "use-vc"] : [""]) {
        const lookUp = `env RES_OPTIONS=${options} getent hosts plain`;
        expect(await inside("cart", lookUp)).toMatch(/^10\.202\.0\.50 /);
      }
    });

    it("captures the first lookup of an unchanged program, at each start", async () => {
      const calling = `${CURL} outside.example:8080`;
      const flags = `--label grapevine.dev/workload=shop/job ${host.volumes}`;
      const first = await host.run(`${engine} run --name job ${flags} ${IMAGE} ${calling}`);
      expect(first).toBe(`8080 ${THROUGH_AGENT}`);
      for (let starts = 0; starts < (IS_LONG ? 20 : 1); starts += 1) {
        expect(await host.run(`${engine} start --attach job`)).toBe(first);
      }
      const unlabelled = await host.run(`${engine} run --rm ${host.volumes} ${IMAGE} ${calling}`);
      expect(unlabelled).toMatch(/^8080 from (?!10\.200\.0\.9)/);
    });

    it.runIf(IS_LONG)(
      "holds the lookups of many containers, also in a shared network",
      async () => {
        await runContainer(host, "owner", {});
        const job = `--label grapevine.dev/workload=shop/job ${host.volumes} ${IMAGE} curl -sS outside.example:8080`;
        await host.run(`${engine} create --name joiner --network container:owner ${job}`);
        const answers = await Promise.all(
          Array.from({ length: 8 }, () => host.run(`${engine} run --rm ${job}`)),
        );
        answers.push(await host.run(`${engine} start --attach joiner`));
        expect(new Set(answers)).toEqual(new Set([`8080 ${THROUGH_AGENT}`]));
      },
    );

    it.runIf(IS_LONG)("lets a container go on if its agent does not capture it", async () => {
      const flags = `--rm --label grapevine.dev/workload=shop/job ${host.volumes}`;
      await whileFrozen(async () => {
        const found = await host.run(
          `${engine} run ${flags} ${IMAGE} getent hosts outside.example`,
        );
        expect(found).toMatch(/^10\.200\.0\.9 /);
      });
    });

    it("if no lookup is held, captures that of a program that waits, and reports one that does not", async () => {
      const program = `${CURL} outside.example:8080; echo; exec sleep infinity`;
      await whileFrozen(async () => {
        const patient = `sh -c 'echo waiting; ${WAIT}; ${program}'`;
        await runContainer(host, "patient", { workload: "shop/patient" }, "", patient);
        await runContainer(host, "hasty", { workload: "shop/hasty" }, "", `sh -c '${program}'`);
        await host.until(`${engine} logs patient`, /waiting/);
        expect(await host.until(`${engine} logs hasty`, /8080/)).not.toContain(THROUGH_AGENT);
      }, agent.pid);
      expect(await host.until(`${engine} logs patient`, /8080/)).toContain(THROUGH_AGENT);
      const status = await host.until("grapevine status", /past the mesh/);
      expect(status.match(/\w+ may call past the mesh/g)).toContain("hasty may call past the mesh");
      expect(status).not.toMatch(/(patient|cart) may call/);
    });

    it.runIf(IS_LONG)(
      "lets a program wait at each restart, and forgets one that has ended",
      async () => {
        await host.run(`${engine} rm -f hasty`);
        await host.until("grapevine status | grep -c 'past the mesh'", /^0$/);
        await whileFrozen(async () => {
          await host.run(`${engine} restart --time 0 patient`);
          await host.until(`${engine} logs patient`, /waiting.*waiting/s);
        });
        const log = await host.until(`${engine} logs patient`, /8080.*8080/s);
        expect(log.split(THROUGH_AGENT)).toHaveLength(3);
      },
    );

    it.runIf(IS_LONG)(
      "captures the first lookup of a program that joins a waiting container",
      async () => {
        await runContainer(host, "holder", { workload: "shop/held" });
        await inside("holder", `sh -c '${WAIT}'`);
        const joining = `--rm --network container:holder ${host.volumes} ${IMAGE}`;
        expect(await host.run(`${engine} run ${joining} ${CURL} outside.example:8080`)).toContain(
          THROUGH_AGENT,
        );
      },
    );

    it.runIf(IS_LONG)(
      "applies the policies of the XBackend in the caller's namespace",
      async () => {
        await runContainer(host, "teller", { workload: "bank/teller" });
        await apply(backend("api", 8080, "", "bank"), fault("api", 418), fault("api", 451, "bank"));
        await calls("cart", "-I outside.example:8080", /^\S+ 418/);
        await calls("teller", "-I outside.example:8080", /^\S+ 451/);
        await host.run(`grapevine policy delete -f ${host.folder}/files/policy.yaml`);
      },
    );

    it.runIf(IS_LONG && isDocker)(
      "says so if it cannot learn a container's DNS servers",
      async () => {
        await runContainer(host, "hidden", { workload: "shop/hidden" });
        await host.whenCaptured("hidden");
        // Any event makes the parent look at the container again.
        await host.run(`rm $(docker inspect --format '{{.ResolvConfPath}}' hidden)
      docker rename hidden unread`);
        await host.until(
          "grapevine capture list",
          /unread +\S+ +failed +.*cannot read its DNS servers/,
        );
        await host.until("docker exec unread grep -c grapevine-captured /proc/net/unix", /^0$/);
        await host.run("docker rm -f unread");
      },
    );

    it.runIf(IS_LONG && !isDocker)("captures it in a container that has only IPv6", async () => {
      await host.run("podman network create --subnet fd00:6::/64 six");
      await runContainer(host, "six", { workload: "shop/six" }, "--network six --ip6 fd00:6::6");
      await apply(backend("six", 8080).replace("outside.", "six."), fault("six", 418));
      await calls("six", "-6 -I six.example:8080", /^\S+ 418/);
      expect(await inside("six", `${CURL} -6 six.example:8081`)).toBe("8081 from fd00:6::6");
      await host.run(`grapevine policy delete -f ${host.folder}/files/policy.yaml`);
    });

    it.runIf(IS_LONG)("keeps a cached address right through a restart and a deletion", async () => {
      const [address] = (await inside("cart", "getent hosts outside.example")).split(" ");
      await host.run(`kill -KILL ${agent.pid} ${agent.agentPid}`);
      const waiting = [8080, 8081].map((port) =>
        inside("cart", `curl -sS -m 60 ${address}:${port}`),
      );
      await host.until(`${engine} exec cart ss -tn`, /SYN-SENT.*SYN-SENT/s);
      agent = await host.startAgent(agentFlags);
      expect(await Promise.all(waiting)).toEqual([
        `8080 ${THROUGH_AGENT}`,
        "8081 from 10.202.0.51",
      ]);
      expect((await host.attempt("grapevine status")).text).not.toContain("past the mesh");
      for (const name of ["api", "secure"])
        await host.run(`grapevine policy delete XBackend/${name} --namespace shop`);
      await calls("cart", `${address}:8080`, /^8080 from 10\.202\.0\.51$/);
      expect(await inside("cart", "getent hosts outside.example")).toMatch(/^10\.200\.0\.9 /);
    });
  });
});

describe.skipIf(!IS_LONG || lacksDocker())("an agent that starts before Docker, as at boot", () => {
  it("captures the first lookups of the containers that Docker restarts", async () => {
    await using host = await ContainerHost.start([], "docker");
    const engine = await host.startDocker();
    const names = ["one", "two", "three", "four"];
    const program = `sh -c 'getent hosts outside.example || echo missed; exec sleep 1d'`;
    const flags = `--detach --restart always --stop-timeout 0 --label grapevine.dev/workload=shop/job`;
    for (const name of names)
      await host.run(`docker run --name ${name} ${flags} ${host.volumes} ${IMAGE} ${program}`);
    await host.stop(engine);
    await host.startAgent("--dev --capture docker");
    await host.run(`grapevine policy apply -f ${host.write("policy.yaml", backend("api", 8080))}`);
    const bootedAt = new Date().toISOString();
    await host.startDocker();
    for (const name of names) {
      const log = await host.until(`docker logs --since ${bootedAt} ${name}`, /outside|missed/);
      expect(log).toMatch(/^127\.79\./);
    }
  }, 300_000);
});
