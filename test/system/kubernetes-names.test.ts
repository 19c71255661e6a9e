/** Programs that write names as in Kubernetes, on a bare host of the test's own. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ContainerHost, lacksContainers } from "../containers/host.ts";
import { echoCommand, startDns } from "../containers/servers.ts";

const NAMES = [
  "details",
  "details.default",
  "details.default.svc",
  "details.default.svc.cluster.local",
];
const CURL = "curl -sS -m 10 --compressed -H 'Connection: keep-alive'";
const AGENT = "--dev --dns 127.0.0.1:53 --vip 127.77.0.0/16 --kubernetes-names cluster.local";

describe.skipIf(lacksContainers()).each([0, 2])(
  "Kubernetes' names with %i data threads",
  (threads) => {
    let host: ContainerHost;
    const each = async (prefix: string, flags = "") =>
      (
        await host.run(
          `${prefix} ${CURL} ${flags} -w '\\n' ${NAMES.map((name) => `${name}:9080`).join(" ")}`,
        )
      ).split("\n");
    const fromAll = (caller: RegExp) => NAMES.map(() => expect.stringMatching(caller));

    beforeAll(async () => {
      host = await ContainerHost.start();
      await Promise.all([startDns(host), host.start(echoCommand(host, "details"), /^\d+\n/)]);
      await host.startAgent(`${AGENT} --data-threads ${threads}`);
      for (const name of ["details", "shop/stock"])
        await host.run(`grapevine register ${name} --port 8080:9080`);
      await host.until(`${CURL} -x 127.0.0.1:15001 details.mesh:9080`, /^details/);
    }, 120_000);
    afterAll(() => host?.[Symbol.asyncDispose]());

    it("work by proxy, which leaves other hosts outside", async () => {
      for (const flags of ["", "--proxytunnel"]) {
        expect(await each("", `-x 127.0.0.1:15001 ${flags}`)).toEqual(
          fromAll(/^details to spiffe:/),
        );
      }
      expect(await host.run(`${CURL} -x 127.0.0.1:15001 localhost:8080`)).toBe("details to nobody");
      expect(await host.run(`${CURL} -x 127.0.0.1:15001 stock:9080`)).not.toContain("details to");
    });

    it("work under grapevine run, also through its relay, in the workload's namespace", async () => {
      expect(await each("grapevine run --as caller --")).toEqual(
        fromAll(/^details to default\/sa\/caller$/),
      );
      const relayed = `sh -c 'curl -sS -m 10 -w " " --noproxy "" -x $https_proxy stock:9080 details.default:9080 localhost:8080'`;
      expect(await host.run(`grapevine run --as shop/cart -- ${relayed}`)).toBe(
        "details to shop/sa/cart details to shop/sa/cart details to nobody",
      );
    });

    it("work by name, with and without `search mesh`", async () => {
      await host.run("grapevine dns setup");
      expect(await each("")).toEqual(fromAll(/^details to spiffe:/));
      await host.run("echo search mesh >>/etc/resolv.conf");
      expect(await each("")).toEqual(fromAll(/^details to spiffe:/));
      expect(await each("grapevine run --as caller --")).toEqual(fromAll(/sa\/caller$/));
      expect(await host.run("getent hosts outside.example")).toMatch(/^10\.200\.0\.9 /);
    });
  },
);
