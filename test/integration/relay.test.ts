/** The relay of `grapevine run`, for programs that send no credentials to their proxy. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openRelay } from "../../cli/relay.ts";
import { isMissing } from "../programs/programs.ts";
import { type AgentProcess, Fleet } from "./fleet.ts";

const NOBODY = 65_534;
const IS_ROOT = process.geteuid?.() === 0;
const IDENTITY = /\/ns\/shop\/sa\/job$/;

describe.runIf(process.platform === "linux" && !isMissing("curl"))("a relay", () => {
  const fleet = new Fleet();
  let agent: AgentProcess;
  beforeAll(async () => {
    agent = await fleet.agent("a");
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

  it.runIf(IS_ROOT)(
    "serves its own program after a change of user, and no other user",
    async () => {
      const { proxy } = (await fleet.api(agent, "PUT", "/v1/workloads/shop/job")) as {
        proxy: string;
      };
      const warnings: string[] = [];
      using relay = await openRelay(proxy, (text) => warnings.push(text));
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
