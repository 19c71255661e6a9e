/** The relay of `grapevine run`, for programs that send no credentials to their proxy. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openRelay } from "../../cli/relay.ts";
import { isMissing } from "../programs/programs.ts";
import { type AgentProcess, Fleet } from "../support/fleet.ts";

const NOBODY = 65_534;
const IS_ROOT = process.geteuid?.() === 0;
const IDENTITY = /\/ns\/shop\/sa\/job$/;

describe.runIf(process.platform === "linux" && !isMissing("curl"))("a relay", () => {
  const fleet = new Fleet();
  let agent: AgentProcess;
  beforeAll(async () => {
    agent = await fleet.agent("a", { args: ["--egress", "deny"] });
    for (const name of ["one", "two"]) {
      const port = await fleet.server(({ headers }, response) =>
        response.end(`${name} ${headers["grapevine-caller"]}\n`),
      );
      await fleet.api(agent, "PUT", `/v1/services/default/${name}/_`, {
        ports: [{ port, servicePort: 80 }],
      });
    }
  });
  afterAll(() => fleet[Symbol.asyncDispose]());

  it("gives its workload's identity to all requests of a connection, and to tunnels", async () => {
    const script =
      "echo $http_proxy; curl -s http://one.mesh/ http://two.mesh/; curl -sp http://one.mesh/";
    const { stdout, stderr } = await fleet.command(agent, [
      "run",
      "--as",
      "shop/job",
      "--relay",
      "--",
      "sh",
      "-c",
      script,
    ]);
    expect([stderr, ...stdout.trim().split("\n")]).toEqual([
      "",
      expect.stringMatching(/^http:\/\/127\.0\.0\.1:\d+$/),
      ...["one", "two", "one"].map((name) =>
        expect.stringMatching(`^${name} .*${IDENTITY.source}`),
      ),
    ]);
  });

  it.each(["agent", "direct"] as const)(
    "tells the agent when a client gives up (others: %s)",
    async (outside) => {
      const reasons: string[] = [];
      const agentLike = createServer({ allowHalfOpen: true }, (socket) => {
        socket.on("error", ({ message }) => reasons.push(message)).resume();
        socket.once("data", () => socket.write("HTTP/1.1 200 Connection Established\r\n\r\n"));
        socket.once("end", () => {
          socket.write("H");
          const check = setInterval(() => socket.write(""), 10);
          socket.once("close", () => clearInterval(check));
        });
      });
      await once(agentLike.listen(0, "127.0.0.1"), "listening");
      const { port } = agentLike.address() as AddressInfo;
      using relay = await openRelay(`http://shop.job:x@127.0.0.1:${port}`, () => {}, outside);
      const curl = ["-s", "-m", "0.5", "--noproxy", "", "-x", relay.url, "http://one.mesh/"];
      await promisify(execFile)("curl", curl).catch(() => {});
      await expect.poll(() => reasons.join()).toMatch(/EPIPE|ECONNRESET/);
      agentLike.close();
    },
  );

  /** Answers with the request's target, its login to a proxy, and the length of its body. */
  const outsideServer = () =>
    fleet.server(async (request, response) => {
      const { length } = await text(request);
      response.end(`${request.url} ${request.headers["proxy-authorization"]} ${length}\n`);
    });
  const runScript = async (script: string) => {
    const words = ["run", "--as", "shop/job", "--", "sh", "-c", script];
    return (await fleet.command(agent, words)).stdout.trim().split("\n");
  };

  it("leads https_proxy to the mesh as the workload, and past --egress deny elsewhere", async () => {
    const url = `http://127.0.0.1:${await outsideServer()}/a?b`;
    const curl = "curl -s --noproxy '' -x";
    expect(
      await runScript(
        `${curl} $https_proxy -p http://one.mesh/; ${curl} $https_proxy -p ${url};` +
          `${curl} $https_proxy -pw '%{http_connect}\\n' http://127.0.0.1:1/; ${curl} $http_proxy ${url}`,
      ),
    ).toEqual([
      expect.stringMatching(IDENTITY),
      "/a?b undefined 0",
      "502",
      expect.stringContaining("--egress deny"),
    ]);
  });

  it("sends each request of a connection its own way", async () => {
    const url = `http://127.0.0.1:${await outsideServer()}/a?b`;
    const curl = "curl -s --noproxy '' -x $https_proxy -w '%{num_connects}\\n' --data-binary @-";
    const urls = `http://one.mesh/ http://two.mesh/ ${url} http://one.mesh/`;
    const inMesh = expect.stringMatching(IDENTITY);
    expect(await runScript(`head -c 200000 /dev/zero | ${curl} ${urls}`)).toEqual(
      [
        [inMesh, "1"],
        [inMesh, "0"],
        ["/a?b undefined 200000", "0"],
        [inMesh, "1"],
      ].flat(),
    );
  });

  it("hands outside hosts to the user's own proxy, with its login", async () => {
    const company = new URL(`http://me:p%40ss@127.0.0.1:${await outsideServer()}`);
    const { proxy } = (await fleet.api(agent, "PUT", "/v1/workloads/shop/job")) as {
      proxy: string;
    };
    using relay = await openRelay(proxy, () => {}, company);
    const curl = async (url: string) =>
      (await promisify(execFile)("curl", ["-s", "-x", relay.url, url])).stdout.trim();
    expect(await curl("http://127.0.0.9:1/")).toBe(
      `http://127.0.0.9:1/ Basic ${btoa("me:p@ss")} 0`,
    );
    expect(await curl("http://one.mesh/")).toMatch(IDENTITY);
  });

  it("is absent from the variables of a workload, which have https_proxy only on request", async () => {
    const names = async (...flags: string[]) =>
      (await fleet.command(agent, ["workload", "add", "shop/job", ...flags])).stdout.match(
        /^\w+/gm,
      );
    const usual = ["http_proxy", "HTTP_PROXY", "no_proxy", "NO_PROXY", "NODE_USE_ENV_PROXY"];
    expect(await names()).toEqual(usual);
    expect(await names("--https-proxy")).toEqual([...usual, "https_proxy", "HTTPS_PROXY"]);
  });

  it.runIf(IS_ROOT)(
    "serves its own program after a change of user, and no other user",
    async () => {
      const { proxy } = (await fleet.api(agent, "PUT", "/v1/workloads/shop/job")) as {
        proxy: string;
      };
      const warnings: string[] = [];
      using relay = await openRelay(proxy, (line) => warnings.push(line), "direct");
      const curl = `curl -s -x ${relay.url} http://one.mesh/`;
      const asNobody = async (script: string) => {
        const options = { uid: NOBODY, gid: NOBODY, cwd: "/" };
        return (await promisify(execFile)("sh", ["-c", script], options)).stdout.trim();
      };
      expect(await asNobody(curl)).toMatch(IDENTITY);
      expect(warnings).toEqual([]);
      // A process whose parent has ended no longer descends from this one.
      expect(await asNobody(`(while kill -0 $$; do sleep 0.02; done; ${curl}) &`)).toMatch(
        /^one spiffe:(?!.*job)/,
      );
      expect(warnings).toHaveLength(1);
    },
  );
});
