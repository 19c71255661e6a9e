/** Runs the commands of docs/guides/security.md, in their order, on real agents. */
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

const GUIDE = readFileSync(new URL("../../docs/guides/security.md", import.meta.url), "utf8");

/** The commands under each heading, as [machine, command]. */
const SECTIONS = GUIDE.split(/^## /m).map((section) => ({
  title: section.slice(0, section.indexOf("\n")),
  commands: [...section.matchAll(/^([\w-]+)\$ (.+)$/gm)].map(
    ([, host = "", line = ""]) => [host, line] as const,
  ),
}));

it("takes six commands of the operator, three on the issuer and one on each other host to a secured mesh", () => {
  const { commands = [] } = SECTIONS.find(({ title }) => title === "A mesh from nothing") ?? {};
  const counts = [...Map.groupBy(commands, ([host]) => host)].map(([host, lines]) => [
    host,
    lines.length,
  ]);
  expect(Object.fromEntries(counts)).toEqual({
    operator: 6,
    "host-1": 3,
    "host-2": 1,
    "host-3": 1,
  });
});

it("works as written", { timeout: 600_000 }, async () => {
  await using hosts = new TrustedHosts();
  writeFileSync(hosts.pathOf("web.yaml"), /```yaml\n(.*?)```/s.exec(GUIDE)?.[1] ?? "");
  const rootsOf = async (host: string) => (await hosts.status(host)).trust?.roots ?? [];
  const sees = (host: string, names: string) =>
    until(
      `${host} sees ${names}`,
      () => hosts.alive(host),
      (alive) => alive.join(" ") === names,
    );
  const outcomes: Record<string, () => Promise<unknown>> = {
    "A mesh from nothing": async () => {
      await sees("host-3", "host-1 host-2 host-3");
      await hosts.serve("host-2");
      await until(
        "the policy refuses a stranger",
        () => hosts.call("host-3"),
        (result) => result.startsWith("403 "),
      );
    },
    "Hosts that the authority signs": () => sees("host-2", "db-1 host-1 host-2 host-3"),
    Invites: () => sees("host-1", "db-1 host-1 host-2 host-3 host-4"),
    Revoke: async () => {
      await until(
        "host-3 is revoked",
        () => hosts.run("host-1", "members"),
        (text) => /host-3 .*revoked/.test(text),
      );
      await hosts.stop("host-3", "SIGKILL");
      await until(
        "host-3 is gone",
        () => hosts.members("host-1"),
        (all) => all.some(({ status }) => status === "dead"),
      );
    },
    "Rotate the root": async () => {
      expect(await rootsOf("host-4")).toMatchObject([{ superseded: false }]);
      await hosts.run("host-4", "policy delete -f web.yaml --signer alice.id");
    },
    "After a theft of the root": async () => {
      expect((await rootsOf("db-1"))[0]?.root).not.toBe((await rootsOf("host-1"))[0]?.root);
    },
  };
  for (const { title, commands } of SECTIONS) {
    for (const [host, written] of commands) {
      const line = written
        .replace(/^grapevine /, "")
        .replace(/10\.0\.0\.(\d)/, (_, number) => hosts.addressOf(`host-${number}`));
      if (line.includes("--finish")) {
        await until(
          "nobody uses the old root",
          () => rootsOf("host-1"),
          ([old]) => old?.members === 0,
        );
      }
      if (line.startsWith("ssh "))
        symlinkSync(hosts.pathOf("host-1.sock"), hosts.pathOf("agent.sock"));
      else if (line.startsWith("agent")) await hosts.start(host, line.slice("agent".length));
      else await hosts.run(host, line.replace("./agent.sock", hosts.pathOf("agent.sock")));
      if (line === "leave") await hosts.exitOf(host);
    }
    await outcomes[title]?.();
    delete outcomes[title];
  }
  expect(Object.keys(outcomes)).toEqual([]);
  expect(await hosts.run(OPERATOR, "ca list")).toMatch(/host-1 +issuer +valid/);
});
