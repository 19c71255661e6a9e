import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from "vitest";
import { grapevine, type TerminalOptions } from "./terminal.ts";

const folder = mkdtempSync(join(tmpdir(), "grapevine-ca-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
const ca = (args: string, options: TerminalOptions = {}) =>
  grapevine(["ca", ...args.split(" ")], { folder, ...options });

describe("the directory of the authority", () => {
  const COMMANDS = [
    "init --trust-domain example.org",
    "inspect",
    "issue --name a --services none -o a.id",
    "issue --renew a.id",
    "sign b.req --services none --issuer web -o b.crt",
    "renew b.crt -o renewed.crt",
    "invite --name web --services none --join 127.0.0.1:7946 -o web.invite",
    "list",
    "revoke --name a",
    "rotate",
  ];

  it.each([
    ["ca", ""],
    ["elsewhere", " --ca elsewhere"],
  ])("is ./%s for every command", async (dir, flag) => {
    const here = { folder: mkdtempSync(join(folder, "operator-")) };
    await grapevine("identity request --name b --data-dir b -o b.req".split(" "), here);
    for (const line of COMMANDS) {
      const { code, err } = await ca(line + flag, here);
      expect(code, `${line}: ${err}`).toBe(0);
    }
    expect((await ca(`inspect ${dir}`, here)).out).toBe((await ca(`inspect${flag}`, here)).out);
    expect(existsSync(join(here.folder, "ca"))).toBe(dir === "ca");
  });

  it("is tried above for every command", async () => {
    const listed = (await grapevine(["ca"])).err.matchAll(/^ +ca (\w+)/gm);
    const tried = COMMANDS.map((line) => line.split(" ")[0]);
    expect(new Set([...listed].map(([, name]) => name))).toEqual(new Set(tried));
  });
});

describe("ca", () => {
  it("creates an authority and an identity, and shows both", async () => {
    const made = await ca("init plain --trust-domain example.org");
    expect(made.code).toBe(0);
    expect(made.err).toContain("the authority's key is not encrypted");
    const issued = await ca(
      "issue --ca plain --name a --any-service --zone north --ttl 30d -o a.id --json",
    );
    expect(issued.code).toBe(0);
    expect(JSON.parse(issued.out)).toMatchObject({ name: "a", path: join(folder, "a.id") });
    expect(statSync(join(folder, "a.id")).mode & 0o777).toBe(0o600);
    const shown = await ca("inspect a.id");
    for (const text of ["example.org", "north", "*/*", "29 days left"])
      expect(shown.out).toContain(text);
    const json = await ca("inspect a.id --json");
    expect(JSON.parse(json.out)).toMatchObject({ kind: "identity", certificate: { name: "a" } });
    const secret = JSON.parse(readFileSync(join(folder, "a.id"), "utf8")).privateKey as string;
    expect(`${shown.out}${json.out}${issued.out}`).not.toContain(secret);
    expect((await ca("inspect plain")).out).toContain("not encrypted");
  });

  it("takes the passphrase from the variable", async () => {
    const env = { GRAPEVINE_CA_PASSPHRASE: "correct horse" };
    const made = await ca("init sealed --trust-domain example.org", { env });
    expect([made.code, made.err]).toEqual([0, ""]);
    expect((await ca("issue --ca sealed --name b --any-service -o b.id", { env })).code).toBe(0);
    const without = await ca("issue --ca sealed --name c --any-service -o c.id");
    expect(without.code).toBe(1);
    expect(without.err).toContain("GRAPEVINE_CA_PASSPHRASE");
  });

  it("prompts for the passphrase, twice for a new authority", async () => {
    const made = await ca("init asked --trust-domain example.org", { answers: ["x1", "x1"] });
    expect(made.code).toBe(0);
    expect((await ca("inspect asked --json")).out).toContain('"encrypted": true');
    expect(
      (await ca("issue --ca asked --name d --any-service -o d.id", { answers: ["x1"] })).code,
    ).toBe(0);
    const wrong = await ca("issue --ca asked --name e --any-service -o e.id", { answers: ["x2"] });
    expect(wrong.err).toContain("wrong passphrase");
    const differ = await ca("init other --trust-domain example.org", { answers: ["x1", "x2"] });
    expect([differ.code, differ.err.includes("differ")]).toEqual([1, true]);
    expect((await ca("inspect other")).code).toBe(1);
    expect((await ca("init none --trust-domain example.org", { answers: [""] })).code).toBe(0);
  });

  it("never overwrites a file", async () => {
    await ca("init twice --trust-domain example.org");
    expect((await ca("init twice --trust-domain example.org")).err).toContain("never overwritten");
    await ca("issue --ca twice --name f --any-service -o f.id");
    const again = await ca("issue --ca twice --name f --any-service -o f.id");
    expect([again.code, again.err.includes("would be overwritten")]).toEqual([1, true]);
  });

  it("renews an identity in place, keeping its key, name and permissions", async () => {
    await ca("init old --trust-domain example.org");
    await ca("issue --ca old --name g --zone north --services shop/* --ttl 1d -o g.id");
    const before = JSON.parse((await ca("inspect g.id --json")).out);
    const { code, out } = await ca("issue --ca old --renew g.id --ttl 30d");
    expect([code, out.startsWith("renewed the identity of g ")]).toEqual([0, true]);
    const after = JSON.parse((await ca("inspect g.id --json")).out);
    const { serial, notBefore, notAfter, ...kept } = before.certificate;
    expect(after).toMatchObject({ id: before.id, roots: before.roots, certificate: kept });
    expect(after.certificate.serial).not.toBe(serial);
    expect(after.certificate.notAfter > notAfter).toBe(true);
    expect(after.certificate.notBefore >= notBefore).toBe(true);
    expect((await ca("inspect g.id")).out).toContain("29 days left");
    expect(statSync(join(folder, "g.id")).mode & 0o777).toBe(0o600);
  });

  it("keeps the previous authority trusted when another one renews", async () => {
    await ca("init one --trust-domain example.org");
    await ca("init two --trust-domain example.org");
    await ca("issue --ca one --name h --any-service -o h.id");
    expect((await ca("issue --ca two --from one --renew h.id -o h2.id")).code).toBe(0);
    const { roots } = JSON.parse((await ca("inspect h2.id --json")).out);
    const ids = ["one", "two"].map(
      async (name) => JSON.parse((await ca(`inspect ${name} --json`)).out).id,
    );
    expect(roots).toEqual(await Promise.all(ids));
  });

  it.each([
    ["a byte order mark", (text) => Buffer.from(`\ufeff${text}`)],
    ["UTF-16 and CRLF", (text) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le")],
  ] satisfies [string, (text: string) => Buffer][])("reads files with %s", async (_how, save) => {
    await ca("init saved --trust-domain example.org");
    rmSync(join(folder, "s.id"), { force: true });
    await ca("issue --ca saved --name s --any-service -o s.id");
    const before = await ca("inspect s.id --json");
    writeFileSync(join(folder, "s.id"), save(readFileSync(join(folder, "s.id"), "utf8")));
    expect(await ca("inspect s.id --json")).toEqual(before);
    expect((await ca("issue --ca saved --renew s.id")).code).toBe(0);
  });

  it.each(["", " --services */*"])("permits every service with a warning: %j", async (flag) => {
    await ca("init open --trust-domain example.org");
    const { out, err } = await ca(`issue --ca open --name o -o o${flag.length}.id --json${flag}`);
    expect([JSON.parse(out).rights.services, err]).toEqual([
      ["*/*"],
      expect.stringContaining("every service"),
    ]);
  });

  describe("renewal", () => {
    const read = (file: string) => readFileSync(join(folder, file), "utf8");
    async function refusal(file: string, args: string) {
      const before = read(file);
      const { code, err } = await ca(`issue --renew ${file} ${args}`);
      expect([code, read(file)]).toEqual([1, before]);
      return err;
    }
    beforeAll(async () => {
      await ca("init ours --trust-domain example.org");
      await ca("init theirs --trust-domain example.org");
    });
    afterEach(() => vi.useRealTimers());

    it("prints the rights", async () => {
      await ca("issue --ca ours --name p --services shop/* --gateways infra/edge -o p.id");
      const { out } = await ca("issue --ca ours --renew p.id");
      expect(out).toMatch(
        /may offer +shop\/\*\nmay sign policies for +none\nmay serve +infra\/edge/,
      );
      const { rights } = JSON.parse((await ca("issue --ca ours --renew p.id --json")).out);
      expect(rights).toMatchObject({ services: ["shop/*"], policies: [], workloads: ["shop/*"] });
    });

    it("warns of a longer life, and of a root that the file claims", async () => {
      await ca("issue --ca ours --name t --any-service --ttl 1h -o t.id");
      const document = JSON.parse(read("t.id"));
      const { id } = JSON.parse(read("theirs/authority.json"));
      writeFileSync(
        join(folder, "t.id"),
        JSON.stringify({ ...document, roots: [...document.roots, id] }),
      );
      const { err } = await ca("issue --ca ours --renew t.id");
      expect(err).toMatch(new RegExp(`also trusts ${id}.*\\n.*keep that with --ttl`));
    });

    it("refuses an identity of another authority", async () => {
      await ca("issue --ca theirs --name x --services none --policies */* -o x1.id");
      expect(await refusal("x1.id", "--ca ours")).toMatch(/not issued by the authority.*--from/);
    });

    it("refuses a certificate whose rights were edited", async () => {
      await ca("issue --ca ours --name e --services shop/aaaa -o e.id");
      const document = JSON.parse(read("e.id"));
      const signed = Buffer.from(document.certificate, "base64").toString("latin1");
      const edited = Buffer.from(signed.replace("shop/aaaa", "****/****"), "latin1");
      const certificate = edited.toString("base64");
      writeFileSync(join(folder, "e.id"), JSON.stringify({ ...document, certificate }));
      expect(await refusal("e.id", "--ca ours")).toContain("changed after it was signed");
    });

    it("refuses a revoked identity, an expired copy of it, and its move elsewhere", async () => {
      await ca("issue --ca ours --name v --any-service --ttl 1h -o v0.id");
      await ca("issue --ca ours --renew v0.id -o v1.id");
      vi.setSystemTime(Date.now() + 2 * 3_600_000);
      await ca("revoke --ca ours --name v");
      expect(await refusal("v1.id", "--ca ours")).toContain('"v" was revoked');
      expect(await refusal("v0.id", "--ca ours")).toContain('"v" was revoked');
      expect(await refusal("v1.id", "--ca theirs --from ours")).toContain('"v" was revoked');
    });

    it("renews an expired identity that was never revoked, also after later revocations", async () => {
      await ca("init lapsed --trust-domain example.org");
      for (const name of ["stolen", "idle", "late", "other"]) {
        const ttl = name === "other" ? "9h" : "1h";
        await ca(`issue --ca lapsed --name ${name} --any-service --ttl ${ttl} -o ${name}.id`);
      }
      await ca("revoke --ca lapsed --name stolen");
      vi.setSystemTime(Date.now() + 2 * 3_600_000);
      expect((await ca("issue --ca lapsed --renew idle.id")).code).toBe(0);
      await ca("revoke --ca lapsed --name other");
      expect(await refusal("stolen.id", "--ca lapsed")).toContain('"stolen" was revoked');
      expect((await ca("issue --ca lapsed --renew late.id")).code).toBe(0);
    });

    it("renews no expired identity whose revocation an earlier release may have dropped", async () => {
      await ca("init older --trust-domain example.org");
      for (const [name, ttl] of Object.entries({ o1: "1h", o2: "3h", o3: "3h", o4: "9h" }))
        await ca(`issue --ca older --name ${name} --any-service --ttl ${ttl} -o ${name}.id`);
      await ca("revoke --ca older --name o1");
      vi.setSystemTime(Date.now() + 2 * 3_600_000);
      // Earlier releases revoke no keys, so nothing of o1 would be left in their next list.
      for (const file of ["revocations.json", "revoked.jsonl"]) rmSync(join(folder, "older", file));
      await ca("revoke --ca older --name o2");
      // Earlier releases write only the list.
      rmSync(join(folder, "older", "revoked.jsonl"));
      vi.setSystemTime(Date.now() + 2 * 3_600_000);
      await ca("revoke --ca older --name o4");
      expect(await refusal("o1.id", "--ca older")).toMatch(/no longer knows.*ca issue --name/);
      expect(await refusal("o2.id", "--ca older")).toContain('"o2" was revoked');
      expect((await ca("issue --ca older --renew o3.id")).code).toBe(0);
    });

    it("gives an earlier copy no right that was taken away, unless a flag does", async () => {
      await ca("issue --ca ours --name w --services none --policies */* -o w0.id");
      await ca("issue --ca ours --renew w0.id --policies shop/* -o w1.id");
      expect(await refusal("w0.id", "--ca ours")).toMatch(/no longer has \*\/\*.*--policies/);
      expect((await ca("issue --ca ours --renew w0.id --policies */*")).code).toBe(0);
    });
  });

  it.each([
    ["--ca plain --renew r.id --name other", 'identity of "r", and a renewal keeps the name'],
    ["--ca strange --renew r.id", 'trust domain "example.org", the authority'],
    ["--ca plain --renew nothing.id", "does not exist"],
    ["--ca plain --renew r.id -o plain/authority.json", "would be overwritten"],
  ])("refuses issue %s and leaves the file unchanged", async (args, message) => {
    await ca("init plain --trust-domain example.org");
    await ca("init strange --trust-domain strange.org");
    await ca("issue --ca plain --name r --any-service -o r.id");
    const before = readFileSync(join(folder, "r.id"), "utf8");
    const { code, err } = await ca(`issue ${args}`);
    expect([code, err]).toEqual([1, expect.stringContaining(message)]);
    expect(readFileSync(join(folder, "r.id"), "utf8")).toBe(before);
  });

  it.each([
    ["init x", "--trust-domain NAME is missing"],
    ["issue --ca x --name a --any-service", "--output FILE is missing"],
    ["init x --ca y --trust-domain example.org", "give either DIR or --ca"],
    ["inspect x --ca y", "give either FILE or --ca"],
    ["issue --ca x -o x.id", "--name NAME is missing"],
    ["issue --ca plain --name a --any-service --ttl 5 -o x.id", "--ttl: expects a duration"],
  ])("%s is wrong usage", async (args, message) => {
    const { code, err } = await ca(args);
    expect(code).toBe(2);
    expect(err).toContain(message);
  });

  it.each([
    ["init x --trust-domain A_B!", "trust domain"],
    ["issue --ca nowhere --name a --any-service -o x.id", "does not exist"],
    ["issue --ca plain --name A --any-service -o x.id", "DNS label"],
    ["inspect nowhere", "does not exist"],
  ])("%s fails with a clear message", async (args, message) => {
    const { code, err } = await ca(args);
    expect(code).toBe(1);
    expect(err).toContain(message);
  });
});
