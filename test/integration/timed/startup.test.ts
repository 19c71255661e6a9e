/** The startup of agents: what they open first, when they join, and what applications notice. */
import { existsSync, rmSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type AgentProcess, Fleet, get } from "../../support/fleet.ts";
import { eventually } from "../../support/polling.ts";

const fleet = new Fleet();
let a: AgentProcess;

beforeAll(async () => {
  a = await fleet.agent("a", { args: ["--dns", "127.0.0.1:0"] });
  const port = await fleet.server((_, response) => response.end("from a"));
  await fleet.api(a, "PUT", "/v1/services/default/web/one", { ports: [{ port }] });
});

afterAll(() => fleet[Symbol.asyncDispose]());

const membersOf = async (agent: AgentProcess) =>
  (await fleet.api(agent, "GET", "/v1/members")) as { name: string; status: string }[];

describe("an agent that cannot start", () => {
  it.each([
    ["--http-proxy", () => a.proxy],
    ["--admin", () => a.admin],
    ["--socket", () => a.socket],
  ])("because %s is taken exits immediately and never becomes a member", async (flag, taken) => {
    const addresses: Record<string, string> = {
      "--data-dir": `${fleet.directory}/refused`,
      "--socket": `${fleet.directory}/refused.sock`,
      "--bind": "127.0.0.1:0",
      "--link-bind": "127.0.0.1:0",
      "--http-proxy": "127.0.0.1:0",
      "--admin": "127.0.0.1:0",
      [flag]: taken(),
    };
    const args = ["agent", "--dev", "--name", "refused", "--join", a.bind];
    // It must not wait for timers that libraries leave behind. This one would keep it forever.
    const env = { NODE_OPTIONS: "--import=data:text/javascript,setInterval(()=>{},1000)" };
    const flags = Object.entries(addresses).flat();
    const { code, stderr } = await fleet.command(undefined, [...args, ...flags], env);
    expect(stderr).toContain(taken());
    expect(code).toBe(1);
    expect((await membersOf(a)).map(({ name }) => name)).not.toContain("refused");
  });
});

describe("agent --check", () => {
  const check = (name: string, ...args: string[]) => {
    const place = `${fleet.directory}/${name}`;
    const own = `--dev --name ${name} --data-dir ${place} --socket ${place}.sock`;
    const command = `agent --check ${own} --link-bind 127.0.0.1:0`;
    return fleet.command(undefined, [...command.split(" "), ...args]);
  };

  it("reports what is in use, and leaves nothing behind", async () => {
    const taken = ["--bind", a.bind, "--admin", a.admin, "--dns", a.dns, "--join", a.bind];
    const { code, stdout } = await check("checked", ...taken);
    expect(stdout.trimEnd().split("\n")).toEqual([
      expect.stringContaining(`--bind ${a.bind} is in use by another process`),
      expect.stringContaining(`--admin ${a.admin} is in use by another process`),
      expect.stringContaining(`--dns ${a.dns} is in use by another process`),
    ]);
    expect(code).toBe(1);
    expect(existsSync(`${fleet.directory}/checked`)).toBe(false);
    expect((await membersOf(a)).map(({ name }) => name)).not.toContain("checked");
  });

  it("only warns about seeds that do not answer, and says when none does", async () => {
    const dead = "127.0.0.1:1";
    const first = await check("first", "--bind", "127.0.0.1:0", "--join", dead);
    expect([first.code, first.stdout]).toEqual([0, "no problems found\n"]);
    expect(first.stderr).toContain(`warning: --join ${dead}: connection refused`);
    expect(first.stderr).toContain("normal only for the first host of a mesh");

    const seeds = ["--join", dead, "--join", a.bind, "--json"];
    const second = await check("second", "--bind", "127.0.0.1:0", ...seeds);
    expect(JSON.parse(second.stdout)).toEqual({
      ok: true,
      problems: [],
      warnings: [
        expect.stringContaining("--dev"),
        expect.stringContaining(`--join ${dead}: connection refused`),
      ],
    });
  });

  it("reports seeds of another cluster", async () => {
    const seed = ["--bind", "127.0.0.1:0", "--join", a.bind, "--cluster", "other"];
    const { code, stdout } = await check("lost", ...seed);
    expect(stdout).toMatch(/^--join .* belongs to another trust domain or cluster .*\n$/);
    expect(code).toBe(1);
  });

  it("finds no problems with an agent that is already running", async () => {
    const { code, stdout, stderr } = await check("a", "--bind", a.bind, "--http-proxy", a.proxy);
    expect([code, stdout]).toEqual([0, "no problems found\n"]);
    expect(stderr).not.toContain("in use");
  });

  it("reports each configuration error on its own line", async () => {
    const { code, stdout } = await check("wrong", "--bind", "nowhere", "--zone", "a b");
    expect(stdout.trimEnd().split("\n")).toEqual([
      expect.stringContaining("--bind: expects HOST:PORT"),
      expect.stringContaining("--zone: expects"),
    ]);
    expect(code).toBe(1);
  });
});

describe("an agent that restarts", () => {
  it.each(["SIGTERM", "SIGKILL"] as const)(
    "after %s knows the services of other hosts from its first response on",
    async (signal) => {
      const former = await fleet.agent("b", { join: a.bind });
      former.child.kill(signal);
      await former.exited;
      const restarted = fleet.agent("b", { join: a.bind, proxy: former.proxy });
      const { value } = await eventually(
        "the first answer",
        60_000,
        () => get(former, "http://web.mesh/").catch(() => undefined),
        (answer) => answer !== undefined,
      );
      expect(value).toMatchObject({ status: 200, text: "from a" });
      await fleet.command(await restarted, ["leave"]);
    },
  );
});

describe("readiness", () => {
  const readyz = async ({ admin }: AgentProcess) => {
    const response = await fetch(`http://${admin}/readyz`);
    return [response.status, await response.text()] as const;
  };

  it("is lost if peers refuse the agent's cluster, but not if they are unreachable", async () => {
    const [stranger, cutOff] = await Promise.all([
      fleet.agent("stranger", { join: a.bind, args: ["--cluster", "other"] }),
      fleet.agent("cut-off", { join: "127.0.0.1:1" }),
    ]);
    const why = `${a.bind} refuses this agent: it belongs to another trust domain or cluster`;
    expect(await readyz(stranger)).toEqual([503, expect.stringContaining(why)]);
    expect(await fleet.api(stranger, "GET", "/v1/status")).toMatchObject({
      ready: false,
      reasons: [expect.stringContaining(why)],
    });
    expect(await readyz(cutOff)).toEqual([200, "ready\n"]);
    expect(await readyz(a)).toEqual([200, "ready\n"]);
  });

  it("is lost while the data directory is not writable", async () => {
    const agent = await fleet.agent("forgetful");
    expect(await readyz(agent)).toEqual([200, "ready\n"]);
    rmSync(`${agent.dataDir}/state.db`);
    expect(await readyz(agent)).toEqual([
      503,
      expect.stringContaining("cannot write to the data directory"),
    ]);
  });
});
