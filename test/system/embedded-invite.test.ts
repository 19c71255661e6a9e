/** `createNode` with an invite, at a real issuer. */
import { readFileSync, rmSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createNode, type NodeOptions } from "../../index.ts";
import { Counter } from "../integration/counter.ts";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

describe("a node in a program", () => {
  const hosts = new TrustedHosts();
  const start = (options: NodeOptions) =>
    createNode({
      bind: "127.0.0.1:0",
      linkBind: "127.0.0.1:0",
      logLevel: "fatal",
      joinTimeoutMs: 60_000,
      ...options,
    });
  /** Returns its path. */
  const invite = async (file: string, flags: string, member = hosts.addressOf("issuer")) => {
    await hosts.run(
      OPERATOR,
      `ca invite ${flags} --services default/* --join ${member} -o ${file}`,
    );
    return hosts.pathOf(file);
  };
  const memberOf = async (id: string) =>
    (await hosts.members("issuer")).find((member) => member.id === id);

  beforeAll(async () => {
    await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
    const limits = "--issuer app-* --issuer-services default/* --issuer-ttl 12s";
    await hosts.certify("issuer", `--services none ${limits}`);
  }, 120_000);
  afterAll(() => hosts[Symbol.asyncDispose]());

  it("enrols, hosts actors, renews its certificate, and restarts without the invite's file", async () => {
    const path = await invite("one.invite", "--name app-1");
    const text = readFileSync(path, "utf8");
    await expect(start({ invite: text })).rejects.toThrow("set dataDir");
    await using first = await start({ invite: path, actors: [Counter] });
    expect(first.name).toBe("app-1");
    expect(await hosts.run("issuer", "call counter/k add 2")).toContain("2");
    const expiry = async () => (await memberOf(first.id))?.certificateExpiresAt ?? "";
    const former = await until("its certificate", expiry, (at) => at !== "");
    await until("the renewal", expiry, (at) => at > former);
    await first.close();
    const thief = { invite: text, dataDir: hosts.pathOf("thief.data") };
    await expect(start(thief)).rejects.toMatchObject({ short: "certificate_rejected" });
    rmSync(path);
    await using second = await start({ invite: path, actors: [Counter] });
    expect([second.id, second.name]).toEqual([first.id, "app-1"]);
    expect(second.view().members.size).toBe(2);
  });

  it("gets a name of its own from the text of a reusable invite", async () => {
    const text = readFileSync(await invite("any.invite", "--name app-* --reusable"), "utf8");
    await using one = await start({ invite: text, actors: [Counter] });
    await using other = await start({ invite: text });
    expect(one.name).not.toBe(other.name);
    await other.actor(Counter, "reusable").add(1);
  });

  it("gives up if no issuer answers, and refuses an invite in development", async () => {
    const path = await invite("lost.invite", "--name app-2", hosts.addressOf("nobody"));
    await expect(start({ invite: path, joinTimeoutMs: 300 })).rejects.toMatchObject({
      short: "not_joined",
      message: expect.stringContaining("could not enrol within 0.3 s"),
    });
    await expect(start({ invite: path, dev: true })).rejects.toThrow("exclude each other");
    await expect(start({ invite: `${path}.typo` })).rejects.toMatchObject({
      short: "identity_missing",
    });
  });
});
