/** Invites on real agents. GRAPEVINE_TEST_HOSTS sets how many hosts start at once. */
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

const HOSTS = Number(process.env["GRAPEVINE_TEST_HOSTS"] ?? 4);
const named = (prefix: string) => Array.from({ length: HOSTS }, (_, at) => `${prefix}-${at}`);

describe("an issuer", { timeout: 600_000 }, () => {
  const hosts = new TrustedHosts();
  /** Invites name a member that is no issuer, and that stays up. */
  const invite = async (file: string, flags: string) => {
    const line = `ca invite ${flags} --join ${hosts.addressOf("seed")} -o ${file} --json`;
    return JSON.parse(await hosts.run(OPERATOR, line)) as { serial: string; notAfter: string };
  };
  const revoke = async (flags: string) => {
    await hosts.run(OPERATOR, `ca revoke ${flags}`);
    await hosts.run("issuer", "revoke ./ca/revocations.json");
  };

  beforeAll(async () => {
    await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
    await hosts.certify("seed", "--services none");
    const limits = "--issuer web-*,db-* --issuer-services shop/* --issuer-regions eu-*";
    await hosts.certify("issuer", `--services none ${limits}`, `--join ${hosts.addressOf("seed")}`);
  }, 600_000);
  afterAll(() => hosts[Symbol.asyncDispose]());

  it("admits hosts that start at once from one reusable invite, each under a name of its own", async () => {
    await invite("web.invite", "--name web-* --services shop/web --region eu-west --reusable");
    const pasted = {
      GRAPEVINE_INVITE: `"${readFileSync(hosts.pathOf("web.invite"), "utf8").trim()}"\r\n`,
    };
    const startedAt = performance.now();
    await Promise.all(named("scaled").map((host) => hosts.start(host, "", pasted)));
    const names = await until(
      "all are members",
      () => hosts.alive("seed"),
      (all) => all.filter((name) => name.startsWith("web-")).length === HOSTS,
    );
    if (process.env["GRAPEVINE_TEST_HOSTS"])
      process.stdout.write(
        `${HOSTS} hosts joined in ${Math.round(performance.now() - startedAt)} ms\n`,
      );
    expect(new Set(names).size).toBe(HOSTS + 2);
    expect(await hosts.status("scaled-0")).toMatchObject({
      region: "eu-west",
      trust: { signedBy: "issuer" },
    });
    const beyond = await hosts.attempt("scaled-0", "register shop/db --port 1");
    expect(beyond.text).toContain("permits it to offer shop/web, not shop/db");
    await Promise.all(
      named("scaled")
        .slice(1)
        .map((host) => hosts.stop(host)),
    );
  });

  it("keeps a host waiting that wants the name of a live member", async () => {
    const { name } = await hosts.status("scaled-0");
    const started = hosts.start("twin", `--invite web.invite --name ${name}`);
    await until(
      "it is told why",
      () => hosts.logOf("twin"),
      (log) => log.includes(`a live member is named ${name}`),
    );
    await hosts.stop("scaled-0");
    await started;
  });

  it("does not let a revoked host back in with the invite that it has", async () => {
    const { name } = await hosts.status("twin");
    await revoke(`--name ${name}`);
    await until(
      "it is out",
      () => hosts.members("seed"),
      (all) =>
        all.some(
          (member) => member.name === name && "revoked" in member && member.revoked === true,
        ),
    );
    await hosts.stop("twin", "SIGKILL");
    const again = await hosts.launch("thief", `--invite web.invite --name ${name}`);
    expect(again?.text).toContain(`the certificate of "${name}" was revoked`);
  });

  it("gives one identity for a single-use invite, also across its restart", async () => {
    await invite("db.invite", "--name db-* --services shop/db");
    const refusals = await Promise.all(
      named("once").map((host) => hosts.launch(host, "--invite db.invite")),
    );
    await hosts.stop("issuer", "SIGKILL");
    const late = named("late").map((host) => hosts.launch(host, "--invite db.invite"));
    await hosts.start("issuer");
    refusals.push(...(await Promise.all(late)));
    expect(refusals.filter((refusal) => refusal === undefined)).toHaveLength(1);
    for (const refusal of refusals)
      if (refusal) expect(refusal.text).toContain("the invite was already used, by db-");
  });

  it("says whether an invite has expired, was revoked or is mistyped", async () => {
    const { notAfter } = await invite("expired.invite", "--name web-* --services none --ttl 1s");
    await revoke(
      `--serial ${(await invite("revoked.invite", "--name web-* --services none --reusable")).serial}`,
    );
    const text = readFileSync(hosts.pathOf("web.invite"), "utf8");
    writeFileSync(
      hosts.pathOf("mistyped.invite"),
      `${text.slice(0, 200)}${text[200] === "l" ? "1" : "l"}${text.slice(201)}`,
    );
    await sleep(Math.max(0, Date.parse(notAfter) - Date.now()));
    const refusalOf = async (file: string) =>
      (await hosts.launch(file, `--invite ${file}.invite`))?.text;
    expect(await Promise.all(["expired", "revoked", "mistyped"].map(refusalOf))).toEqual([
      expect.stringContaining("the invite expired at"),
      expect.stringContaining("the invite was revoked"),
      expect.stringContaining("is mistyped or incomplete"),
    ]);
  });

  it("is not needed for requests, and the verdict says for how long", async () => {
    await hosts.start("last", "--invite web.invite");
    await hosts.serve("last");
    await hosts.stop("issuer");
    const findings = await until(
      "the outage is found",
      () => hosts.findings("seed"),
      (text) => text.includes("No issuer is up"),
    );
    expect(findings).toMatch(/the mesh serves for another 2[34]/);
    await until(
      "a call",
      () => hosts.call("seed"),
      (result) => result === "200 last",
    );
  });
});
