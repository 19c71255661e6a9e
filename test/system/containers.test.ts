/** An agent that captures the containers of a real Podman, on a host of the test's own. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  ContainerHost,
  IMAGE,
  lacksContainers,
  type Started,
  type StartedAgent,
} from "../containers/host.ts";
import { echoCommand, runContainer, startDns } from "../containers/servers.ts";
import { isMissing } from "../programs/programs.ts";

const CURL = "curl -sS -m 5";
const WEB = { service: "shop/web", ports: "8080:80,7000/tcp" };

describe.skipIf(lacksContainers()).each([0, 2])("with %i data threads", (threads) => {
  const flags = `--dev --capture podman --data-threads ${threads} --drain-timeout 2s`;
  let host: ContainerHost;
  let engine: Started;
  let agent: StartedAgent;
  const inside = (name: string, command: string) => host.run(`podman exec ${name} ${command}`);
  const calls = (name: string, url: string, wanted: RegExp) =>
    host.until(`podman exec ${name} ${CURL} ${url}`, wanted);
  const apply = (name: string, yaml: string) =>
    host.run(`grapevine policy apply -f ${host.write(name, yaml)}`);
  const addressOf = (name: string) =>
    host.run(
      `podman inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' ${name}`,
    );
  /** What does not depend on the thread that serves a call is tested once. */
  const once = (name: string, test: () => Promise<void>) => threads === 0 && it(name, test);

  beforeAll(async () => {
    host = await ContainerHost.start();
    [engine] = await Promise.all([host.startEngine(), startDns(host)]);
    await runContainer(host, "web", WEB, "", echoCommand(host, "web"));
    agent = await host.startAgent(flags);
    await runContainer(host, "cart", { workload: "shop/cart" });
    await host.whenCaptured("cart");
    await calls("cart", "web.shop.mesh", /^web/);
  }, 120_000);
  afterAll(() => host?.[Symbol.asyncDispose]());

  it("parses traffic without root or any capability, in every thread", async () => {
    const fields = "^(Uid|Gid|Groups|CapPrm|CapEff|CapAmb|NoNewPrivs):";
    const lines = await host.run(
      `grep -hE '${fields}' /proc/${agent.agentPid}/task/*/status | sort -u`,
    );
    const uid = await host.run("id -u grapevine 2>/dev/null || id -u nobody");
    expect(lines.split("\n").map((line) => line.trim().replaceAll("\t", " "))).toEqual([
      "CapAmb: 0000000000000000",
      "CapEff: 0000000000000000",
      "CapPrm: 0000000000000000",
      expect.stringMatching(/^Gid:( [1-9]\d*){4}$/),
      "Groups:",
      "NoNewPrivs: 1",
      `Uid: ${uid} ${uid} ${uid} ${uid}`,
    ]);
    const listening = await host.run(
      `nsenter -n -t $(podman inspect -f '{{.State.Pid}}' cart) ss -tulnp`,
    );
    expect(new Set(listening.match(/pid=\d+/g))).toEqual(new Set([`pid=${agent.agentPid}`]));
  });

  it("identifies the caller by its container, whatever it claims", async () => {
    const claims = "-H 'Proxy-Authorization: Basic c2hvcC5ib3NzOng=' -H 'grapevine-caller: boss'";
    expect(await inside("cart", `${CURL} ${claims} web.shop.mesh`)).toBe("web to shop/sa/cart");
    expect(await inside("web", `${CURL} --http2-prior-knowledge web.shop.mesh`)).toBe(
      "web to shop/sa/web",
    );
    const headers = await inside(
      "cart",
      `${CURL} -H 'X-Forwarded-For: 203.0.113.9' web.shop.mesh/headers`,
    );
    expect(JSON.parse(headers)["x-forwarded-for"]).toMatch(/^203\.0\.113\.9, /);
  });

  it("speaks each port's own protocol", async () => {
    const read = "bash -c 'exec 3<>/dev/tcp/web.shop.mesh/7000; echo back >&3; head -2 <&3'";
    expect(await inside("cart", read)).toBe("bytes from web\nback");
    expect(await inside("cart", `${CURL} web.shop.mesh:81`)).toContain("does not offer port 81");
    expect(await host.run("grapevine services")).toMatch(/shop\/web +http,tcp +80,7000/);
    const proxied = `${CURL} -x 127.0.0.1:15001`;
    expect(await host.run(`${proxied} --proxytunnel web.shop.mesh`)).toMatch(/^web to /);
    expect(
      await host.run(`echo | ${proxied} -p -m 1 telnet://web.shop.mesh:7000 || true`),
    ).toContain("bytes from web");
  });

  it("captures a container that has only IPv6, and reaches its service", async () => {
    await host.run("podman network create --subnet fd00:6::/64 six");
    await runContainer(
      host,
      "six",
      { ...WEB, service: "six" },
      "--network six",
      echoCommand(host, "six"),
    );
    await calls("six", "-6 web.shop.mesh", /^web to default\/sa\/six$/);
    await calls("cart", "six.mesh", /^six to shop\/sa\/cart$/);
    await host.run("podman rm -f six");
  });

  it("applies the routes of the caller's namespace", async () => {
    await runContainer(host, "other", { workload: "bank/teller" }, "--network none");
    await apply(
      "route.yaml",
      `apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: { name: mine, namespace: bank }
spec:
  parentRefs: [{ group: "", kind: Service, name: web, namespace: shop, port: 80 }]
  rules: [{ filters: [{ type: RequestRedirect, requestRedirect: { statusCode: 301 } }] }]
`,
    );
    await calls("other", "-I web.shop.mesh", /^HTTP\/1.1 301/);
    expect(await inside("cart", `${CURL} web.shop.mesh`)).toBe("web to shop/sa/cart");
    await host.run("podman rm -f other");
  });

  it.each(["TERM", "KILL"])("holds calls while the agent is away after SIG%s", async (signal) => {
    const [address] = (await inside("cart", "getent hosts web.shop.mesh")).split(" ");
    await host.run(`kill -${signal} ${signal === "KILL" ? agent.agentPid : agent.pid}`);
    expect(await agent.exited).toBe(signal === "KILL" ? 137 : 0);
    const call = host.attempt(`podman exec cart curl -sS -m 100 ${address}`);
    await host.until("podman exec cart ss -tn", /SYN-SENT/);
    agent = await host.startAgent(flags);
    expect((await call).text).toBe("web to shop/sa/cart");
  });

  once("forwards other names to the container's own servers, over UDP and TCP", async () => {
    await host.run("podman network create backend");
    await runContainer(host, "plain", {}, "--network backend");
    await runContainer(host, "asker", { workload: "asker" }, "--network backend");
    await calls("asker", "web.shop.mesh", /^web to default\/sa\/asker$/);
    expect(await inside("asker", "getent hosts plain")).toContain(await addressOf("plain"));
    for (const options of ["", "use-vc"]) {
      const lookUp = `env RES_OPTIONS=${options} getent hosts`;
      expect(await inside("cart", `${lookUp} outside.example`)).toMatch(/^10\.200\.0\.9 /);
      expect(await inside("cart", `${lookUp} web.shop.mesh`)).toMatch(/^127\.78\./);
    }
    expect((await host.attempt("podman exec cart getent hosts missing.mesh")).code).toBe(2);
    expect((await host.attempt("podman exec plain getent hosts web.shop.mesh")).code).toBe(2);
    await host.run("podman rm -f plain asker");
  });

  once("reaches an XBackend by its name in the mesh, and by its own", async () => {
    await host.run("ip address add 10.200.0.9/32 dev lo");
    await host.start(echoCommand(host, "outside"), /^\d+\n/);
    await apply(
      "outside.yaml",
      `apiVersion: gateway.networking.x-k8s.io/v1alpha1
kind: XBackend
metadata: { name: payments, namespace: shop }
spec: { type: ExternalHostname, externalHostname: { hostname: outside.example }, port: { number: 8080 } }
`,
    );
    await calls("cart", "payments.shop.mesh", /^outside to /);
    expect(await inside("cart", "getent hosts outside.example")).toMatch(/^127\.79\./);
    expect(await inside("cart", `${CURL} outside.example:8080`)).toMatch(/^outside to /);
    await host.run("grapevine policy delete XBackend/payments --namespace shop");
  });

  once("captures the very first lookup of a container that joins a captured network", async () => {
    const flags = `--rm --network container:cart ${host.volumes}`;
    expect(await host.run(`podman run ${flags} ${IMAGE} ${CURL} web.shop.mesh`)).toBe(
      "web to shop/sa/cart",
    );
  });

  once("refuses plaintext to a service with an AccessPolicy", async () => {
    const direct = `${await addressOf("web")}:8080`;
    expect(await inside("cart", `${CURL} ${direct}`)).toBe("web to nobody");
    await apply(
      "access.yaml",
      `apiVersion: grapevine.dev/v1
kind: AccessPolicy
metadata: { name: web, namespace: shop }
spec: { targetRefs: [{ name: web }], allow: [{ from: [shop/cart] }] }
`,
    );
    await calls("cart", direct, /Failed to connect/);
    expect(await inside("cart", `${CURL} web.shop.mesh`)).toBe("web to shop/sa/cart");
    expect(await inside("web", `${CURL} -I web.shop.mesh`)).toMatch(/^HTTP\/1.1 403/);
    await host.run("grapevine policy delete AccessPolicy/web --namespace shop");
    await calls("cart", direct, /^web to nobody$/);
  });

  once("follows containers that restart and end, and keeps none of their sockets", async () => {
    const sockets = `ls /proc/${agent.pid}/fd -l | grep -c 'net:'`;
    const before = await host.run(sockets);
    await runContainer(host, "brief", { ...WEB, service: "brief" }, "", echoCommand(host, "brief"));
    await calls("brief", "brief.mesh", /^brief/);
    await host.run("podman restart brief");
    await calls("brief", "brief.mesh", /^brief/);
    await host.run("podman stop brief");
    await host.until("grapevine services --json | grep -c brief", /^0$/);
    await host.until(sockets, new RegExp(`^${before}$`));
    await host.until("grapevine capture list | grep -c brief", /^0$/);
  });

  once("keeps routing while the engine is away, and catches up", async () => {
    await runContainer(host, "doomed", { workload: "doomed" });
    await host.whenCaptured("doomed");
    await host.stop(engine, "KILL");
    await host.until(
      "grapevine capture list",
      /podman does not answer at \/run\/podman\/podman.sock/,
    );
    expect(await inside("cart", `${CURL} web.shop.mesh`)).toBe("web to shop/sa/cart");
    await host.run("podman rm -f doomed");
    await host.until("grapevine capture list | grep -c doomed", /^0$/);
    await runContainer(host, "late", { workload: "late" });
    engine = await host.startEngine();
    await calls("late", "web.shop.mesh", /^web to default\/sa\/late$/);
    await host.run("podman rm -f late");
  });

  once("captures the containers of a pod as one", async () => {
    await host.run("podman pod create --name pod --share net");
    await runContainer(
      host,
      "main",
      { ...WEB, service: "podded" },
      "--pod pod",
      echoCommand(host, "main"),
    );
    await runContainer(host, "side", {}, "--pod pod");
    await calls("side", "podded.mesh", /^main to default\/sa\/podded$/);
    await host.run("podman rm -f main");
    await host.until(
      "podman exec side getent hosts outside.example web.shop.mesh",
      /^10\.200\.0\.9 +\S+$/,
    );
    await host.run("podman pod rm -f pod");
  });

  once("says why a container is not captured", async () => {
    await host.run(
      `tar -C ${host.folder}/image -c . | podman import -q -c 'LABEL grapevine.dev/workload=bank/boss' - sly`,
    );
    await host.run(`podman run -d --name sly ${host.volumes} sly /bin/sleep infinity`);
    await runContainer(host, "hosted", { workload: "hosted" }, "--network host");
    await runContainer(host, "typo", { workload: "typo", servce: "typo" });
    await runContainer(host, "offline", { ...WEB, service: "offline" }, "--network none");
    const listed = await host.until("grapevine capture list", /offline +\S+ +captured/);
    expect(listed).toMatch(
      /sly +- +waiting +label grapevine.dev\/workload: it comes from the image/,
    );
    expect(listed).toMatch(/hosted +- +failed +it uses the host's network/);
    expect(listed).toMatch(/typo +default\/typo +captured +.*did you mean service\?/);
    expect(listed).toMatch(/offline .*the container has no address/);
    await host.until("grapevine status", /4 pods or containers are not captured/);
    await host.run("podman rm -f sly hosted typo offline");
  });

  once("clears the rules of a stopped agent, but not those of a running one", async () => {
    await host.until("grapevine capture list | wc -l", /^3$/);
    expect(await host.attempt("grapevine capture clear")).toEqual({
      code: 1,
      text: "cleared 0 network namespaces; an agent still captures 2: stop it first",
    });
    await host.stop(agent);
    expect(await host.run("grapevine capture clear")).toBe("cleared 2 network namespaces");
    expect(await inside("cart", "getent hosts outside.example")).toMatch(/^10\.200\.0\.9 /);
    expect(await host.run("grapevine capture clear")).toBe("cleared 0 network namespaces");
  });
});

it.skipIf(lacksContainers())(
  "holds a container back until the certificate permits it",
  async () => {
    await using host = await ContainerHost.start();
    await host.startEngine();
    const ca = "GRAPEVINE_CA_PASSPHRASE= grapevine ca";
    await host.run(`${ca} init /run/ca --trust-domain example.org
    ${ca} issue --ca /run/ca --name one --services shop/other -o /run/one.id && chown 4242 /run/one.id`);
    await runContainer(host, "web", WEB, "", echoCommand(host, "web"));
    await runContainer(host, "guest", { ...WEB, workload: "shop/other" });
    await host.startAgent(
      "--identity /run/one.id --capture podman --capture-user 4242 --data-threads 0",
    );
    const listed = await host.run("grapevine capture list");
    expect(listed).toMatch(
      /^web +shop\/web +waiting +the certificate of one permits calls as shop\/other, not/m,
    );
    expect(listed).toMatch(/^guest +shop\/other +captured +.*certificate/m);
    await host.run("podman rm -f guest");
    await host.run(
      `grapevine identity request --name one -o /run/one.req
      ${ca} sign /run/one.req --ca /run/ca --services 'shop/*' -o /run/one.crt
      grapevine identity install /run/one.crt`,
    );
    await host.until(`podman exec web ${CURL} web.shop.mesh`, /^web to shop\/sa\/web$/);
  },
  240_000,
);

describe.skipIf(lacksContainers())("capturing a host", () => {
  let host: ContainerHost;
  beforeAll(async () => {
    host = await ContainerHost.start();
    await Promise.all([startDns(host), host.start(echoCommand(host, "web"), /^\d+\n/)]);
  }, 120_000);
  afterAll(() => host?.[Symbol.asyncDispose]());

  it("needs root, and says so", async () => {
    const nobody = "setpriv --reuid 65534 --regid 65534 --clear-groups";
    const flags = "--dev --capture host --data-dir /nonexistent --socket /nonexistent/socket";
    const { code, text } = await host.attempt(`${nobody} grapevine agent ${flags}`);
    expect([code, text]).toEqual([
      1,
      expect.stringContaining("--capture host needs root; run it with sudo"),
    ]);
    const weak = await host.attempt(`setpriv --bounding-set -net_admin grapevine agent ${flags}`);
    expect(weak.text).toContain("lacks the capabilities NET_ADMIN");
    const asRoot = await host.attempt(`grapevine agent ${flags} --capture-user root`);
    expect(asRoot.text).toContain("name an ordinary user");
  });

  it("answers names without a change of its resolver, and leaves DNS working when it is killed", async () => {
    const agent = await host.startAgent("--dev --capture host --data-threads 0");
    await host.run("grapevine register web --port 8080:8080");
    // The service has this port on all addresses, which virtual addresses with listeners could not share.
    await host.until(`${CURL} web.mesh:8080`, /^web to spiffe:/);
    expect(
      await host.run(`${CURL} -H 'Origin: http://page.example' -A Mozilla/5.0 web.mesh:8080`),
    ).toContain("a web page of another site");
    expect(await host.run("getent hosts outside.example")).toMatch(/^10\.200\.0\.9 /);
    // As a firewall does when it reloads.
    await host.run("nft delete table inet grapevine");
    await host.until(`${CURL} web.mesh:8080`, /^web to spiffe:/);
    await host.run(`kill -KILL ${agent.pid} ${agent.agentPid}`);
    await agent.exited;
    expect(await host.run("getent hosts outside.example")).toMatch(/^10\.200\.0\.9 /);
    await host.until("grapevine capture clear", /^cleared 1 network namespace$/);
    expect(await host.run("nft list tables")).not.toContain("grapevine");
  });

  it.skipIf(isMissing("systemd-socket-activate"))(
    "passes systemd's socket on to the agent",
    async () => {
      const activate =
        "systemd-socket-activate --listen 127.0.0.1:15001 --fdname http-proxy --setenv PATH --setenv TMPDIR";
      const parent = await host.start(
        `${activate} grapevine agent --dev --capture host --http-proxy 127.0.0.1:15001`,
        /Listening on/,
      );
      await host.until(`${CURL} -x 127.0.0.1:15001 web.mesh:8080`, /^web to spiffe:/);
      expect(await host.stop(parent)).toBe(0);
    },
  );

  it("ends the agent when its parent is killed", async () => {
    const agent = await host.startAgent("--dev --capture host --data-threads 0");
    await host.run(`kill -KILL ${agent.pid}`);
    await host.until(`test -d /proc/${agent.agentPid} || echo gone`, /gone/);
  });
});
