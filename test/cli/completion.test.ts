import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { MEMBER, SERVICE } from "./rows.ts";
import { FakeAgent, grapevine } from "./terminal.ts";

describe("completion", () => {
  const candidates = async (agent: FakeAgent, ...words: string[]) =>
    (await agent.run(["__complete", ...words])).out.trimEnd().split("\n");

  it("completes commands, flags, values and names from the agent", async () => {
    await using agent = await FakeAgent.start({
      "GET /v1/services": { body: [SERVICE, { ...SERVICE, namespace: "shop", name: "db" }] },
      "GET /v1/members": { body: [MEMBER] },
    });
    expect(await candidates(agent, "re")).toEqual(["register", "reload", "report", "revoke"]);
    expect(await candidates(agent, "ca", "")).toEqual([
      "init",
      "inspect",
      "invite",
      "issue",
      "list",
      "renew",
      "revoke",
      "rotate",
      "sign",
    ]);
    expect(await candidates(agent, "register", "web", "--prot")).toEqual(["--protocol"]);
    expect(await candidates(agent, "register", "web", "--protocol", "h")).toEqual(["h2c", "http"]);
    expect(await candidates(agent, "services", "")).toEqual(["shop/db", "web"]);
    expect(await candidates(agent, "deregister", "web", "--instance", "")).toEqual(["a-8080"]);
    expect(await candidates(agent, "maintenance", "o")).toEqual(["off", "on"]);
    const instance = ["maintenance", "on", "web", "--instance", ""];
    expect(await candidates(agent, ...instance)).toEqual(["a-8080"]);
    expect(await candidates(agent, "forget", "")).toEqual(["a"]);
    expect(await candidates(agent, "agent", "--config", "")).toEqual([":file"]);
    expect(await candidates(agent, "run", "web", "--", "no")).toEqual([":file"]);
  });

  // Starts four processes, which takes long on a busy machine.
  it("works in bash, even after an equals sign", async () => {
    const cli = fileURLToPath(new URL("../../cli/grapevine.js", import.meta.url));
    const words = async (line: string) => {
      const script = `
        grapevine() { "${process.execPath}" "${cli}" "$@"; }
        eval "$(grapevine completion bash)"
        COMP_WORDS=(${line}); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _grapevine
        printf '%s\\n' "\${COMPREPLY[@]}"`;
      const { stdout } = await promisify(execFile)("bash", ["-c", script]);
      return stdout.trim().split("\n");
    };
    expect(await words("grapevine ca in")).toEqual(["init", "inspect", "invite"]);
    expect(await words("grapevine register web --protocol = h")).toEqual(["h2c", "http"]);
  });

  it("prints nothing if the agent is not running", async () => {
    const env = { GRAPEVINE_SOCKET: "/nonexistent/agent.sock" };
    expect(await grapevine(["__complete", "services", ""], { env })).toEqual({
      code: 1,
      out: "",
      err: "",
    });
  });

  it("has a script for each shell", async () => {
    for (const shell of ["bash", "zsh", "fish"]) {
      const { code, out } = await grapevine(["completion", shell]);
      expect(code).toBe(0);
      expect(out).toContain("__complete");
    }
    expect((await grapevine(["completion", "tcsh"])).code).toBe(2);
  });
});
