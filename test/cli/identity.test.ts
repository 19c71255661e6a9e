/** The commands for keys that stay on their host, issuers, invites and roots, without a running agent. */
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { HostIdentity } from "../../agent/identity/host-identity.ts";
import { readRevocations } from "../../core/trust/revocations.ts";
import { loadInvite } from "../../transport/identity/invite-text.ts";
import { readFormerRevocations, readRevocationFile } from "../../transport/identity/revoke.ts";
import { KeyVerifier } from "../../transport/identity/signing.ts";
import { grapevine } from "./terminal.ts";

let folder = "";
const path = (name: string) => join(folder, name);
const text = (name: string) => readFileSync(path(name), "utf8");
const attempt = (line: string) =>
  grapevine(line.split(" "), {
    folder,
    env: { GRAPEVINE_SOCKET: path("none.sock") },
    columns: 200,
  });
const refusal = async (line: string) => (await attempt(line)).err;

async function run(line: string): Promise<string> {
  const { code, out, err } = await attempt(line);
  expect(code, `${line}: ${err}`).toBe(0);
  return out;
}

async function sign(host: string, flags = "--services shop/*"): Promise<void> {
  await run(`identity request --name ${host} --data-dir ${host} -o ${host}.req`);
  await run(`ca sign ${host}.req ${flags} -o ${host}.crt`);
}

function credentialsOf(host: string, file?: string) {
  const sources = { dataDir: path(host), file: file && path(file), invite: undefined };
  return new HostIdentity(sources, new KeyVerifier()).credentials;
}

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "grapevine-identity-"));
  await run("ca init ca --trust-domain example.org");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

describe("a key that stays on its host", () => {
  it("is certified with the rights of the flags, and appears in no other file", async () => {
    await sign("a", "--services shop/web --region eu-west");
    await run("identity install a.crt --data-dir a");
    expect(credentialsOf("a").own).toMatchObject({
      name: "a",
      region: "eu-west",
      services: ["shop/web"],
      policies: [],
    });
    expect(statSync(path("a/key.json")).mode & 0o777).toBe(0o600);
    const { privateKey } = JSON.parse(text("a/key.json"));
    expect(["a.req", "a.crt", "a/trust.json", "ca/issued.jsonl"].map(text).join()).not.toContain(
      privateKey,
    );
  });

  it("gets no rights by omission, and no other key's name without the operator's word", async () => {
    await sign("a");
    await run("identity request --name a --data-dir b -o b.req");
    expect(await refusal("ca sign b.req -o b.crt")).toContain("give either --services");
    expect(await refusal("ca sign b.req --services none -o b.crt")).toContain(
      "confirm the name with --name a",
    );
    writeFileSync(path("b.req"), text("b.req").replace('"a"', '"b"'));
    expect(await refusal("ca sign b.req --services none -o b.crt")).toContain(
      "changed after the host signed it",
    );
  });

  it("is not certified again after its revocation", async () => {
    await sign("a");
    await run("ca revoke --name a");
    expect(await refusal("ca sign a.req --services none -o a.crt")).toContain("was revoked");
  });

  it("takes no certificate of another key, and another authority only when told to", async () => {
    await Promise.all([sign("a"), sign("b")]);
    expect(await refusal("identity install b.crt --data-dir a")).toContain(
      "no certificate for this host's key",
    );
    await run("identity install a.crt --data-dir a");
    const { id } = JSON.parse(await run("ca init other --trust-domain example.org --json"));
    await run("ca sign a.req --ca other --services none -o other.crt");
    expect(await refusal("identity install other.crt --data-dir a")).toContain("--replace-roots");
    await run("identity install other.crt --data-dir a --replace-roots");
    expect(credentialsOf("a").roots.current).toEqual([id]);
  });

  it("outlives the certificate and the roots in its identity file", async () => {
    await run("ca issue --ca ca --name a --services none -o a.id");
    const before = text("a.id");
    await run("identity request --name a --identity a.id --data-dir a -o a.req");
    const { id } = JSON.parse(await run("ca init other --trust-domain example.org --json"));
    await run("ca sign a.req --ca other --services shop/* -o a.crt");
    await run("identity install a.crt --identity a.id --data-dir a --replace-roots");
    const { own, roots } = credentialsOf("a", "a.id");
    expect([own?.services, roots.current, text("a.id")]).toEqual([["shop/*"], [id], before]);
  });

  it("is never overwritten by an output", async () => {
    await sign("a");
    expect(await refusal("ca sign a.req --services none -o a/key.json")).toContain(
      "would be overwritten",
    );
  });
});

describe("ca renew", () => {
  const merge = (...hosts: string[]) => {
    const files = hosts.map((host) => JSON.parse(text(`${host}.crt`)));
    const certificates = files.flatMap((file) => file.certificates);
    writeFileSync(path("fleet.crt"), JSON.stringify({ ...files[0], certificates }));
  };

  it("skips revoked and foreign certificates, and names hosts that the file lacks", async () => {
    await run("ca init other --trust-domain example.org");
    for (const host of ["a", "b", "away"]) await sign(host);
    await sign("c", "--ca other --any-service");
    await run("ca revoke --name b");
    merge("a", "b", "c");
    const { out, err } = await attempt("ca renew fleet.crt -o renewed.crt");
    expect(out).toMatch(
      /a +node +renewed.*\nb +node +skipped +"b" was revoked.*\nc +node +skipped +it was not issued/,
    );
    expect(err).toContain("not renewed: away;");
    expect(await run("ca renew --name away -o away.crt")).toMatch(/away +node +renewed/);
  });

  it("keeps the lifetime, and does not bring back a right from an earlier copy", async () => {
    await sign("a", "--any-service");
    merge("a");
    await sign("a", "--services shop/web --ttl 2h");
    await run("ca renew fleet.crt -o renewed.crt");
    await run("identity install renewed.crt --data-dir a");
    const { services, notAfter = 0, notBefore = 0 } = credentialsOf("a").own ?? {};
    expect([services, notAfter - notBefore]).toEqual([["shop/web"], 7_200_000]);
  });
});

describe("an invite", () => {
  const INVITE = "ca invite --join 10.0.0.1 -o web.invite";

  it("is refused at once if no issuer could accept it", async () => {
    expect(await refusal(`${INVITE} --name web-1 --services none`)).toContain(
      "has certified no issuer",
    );
    await sign("i", "--services shop/* --issuer web-* --region eu-west");
    expect(await refusal(`${INVITE} --name * --services none`)).toContain(
      "the name * (only web-*)",
    );
    expect(await refusal(`${INVITE} --name web-1 --any-service`)).toContain(
      "*/* in services (only shop/*)",
    );
    expect(await refusal(`${INVITE} --name web-1 --services none --region us`)).toContain(
      "the region us (only eu-west)",
    );
  });

  it("survives editors and variables, and a typo is found without showing the secret", async () => {
    await sign("i", "--services shop/* --issuer web-*");
    const { serial } = JSON.parse(await run(`${INVITE} --name web-* --services shop/web --json`));
    const word = text("web.invite").trim();
    const wrapped = word.replace(/.{76}/g, "$&\r\n  ");
    for (const form of [`\ufeff${word}\r\n`, `'${word}'`, `${word}\\n`, wrapped]) {
      writeFileSync(path("saved"), Buffer.from(form, form === wrapped ? "utf16le" : "utf8"));
      expect([form, path("saved")].map((given) => loadInvite(given).invite.serial)).toEqual([
        serial,
        serial,
      ]);
    }
    const typos = fc.property(
      fc.nat(word.length - 2),
      fc.constantFrom("", "A", "_"),
      (at, typed) => {
        fc.pre(word[at] !== typed);
        const mistyped = word.slice(0, at) + typed + word.slice(at + 1);
        expect(() => loadInvite(mistyped)).toThrow(
          /^the invite is mistyped or incomplete; [\w ,]+$/,
        );
      },
    );
    fc.assert(typos, { seed: 1 });
  });
});

it("ca list shows nodes, issuers and invites with their rights and standing", async () => {
  await sign("i", "--services shop/* --issuer web-* --region eu");
  await sign("a", "--services none --observe shop/*");
  await run("ca invite --name web-* --services shop/web --join 10.0.0.1 --reusable -o web.invite");
  await run("ca revoke --name a");
  await run("ca renew --name i -o i.crt");
  const rows = (await run("ca list")).trim().split("\n").slice(1);
  expect(rows.map((row) => row.replace(/ +\S+Z +\w+/, "").replace(/ +/g, " "))).toEqual([
    "a node revoked observe=shop/*",
    "web-* reusable invite valid services=shop/web",
    "i node valid eu services=shop/*",
    "i issuer valid eu names=web-* services=shop/*",
  ]);
  expect(JSON.parse(await run("ca list --all --json"))).toHaveLength(6);
  expect(await run("ca inspect i.crt")).toMatch(/i +issuer +authority .* eu +names=web-\*/);
  const invite = await run("ca inspect web.invite --json");
  expect(JSON.parse(invite).invite).toMatchObject({ names: "web-*", addresses: ["10.0.0.1:7946"] });
});

describe("ca rotate", () => {
  it("moves a stopped host, and still revokes under the old root", async () => {
    await Promise.all([sign("a"), sign("b")]);
    await run("identity install a.crt --data-dir a");
    expect(await refusal("ca rotate --finish")).toContain("no rotation has begun");
    const { root, former } = JSON.parse(await run("ca rotate --json"));
    expect(await refusal("ca rotate")).toContain("a rotation is under way");
    await run("ca revoke --name b");
    const file = path("ca/revocations.json");
    const lists = [...readFormerRevocations(file), readRevocationFile(file)].map(readRevocations);
    // One entry for the certificate, and one for its key.
    expect(lists.map((list) => [list?.authority, list?.entries.length])).toEqual([
      [former, 2],
      [root, 2],
    ]);
    await run("ca rotate --finish");
    await run("ca renew a.crt -o a.crt");
    await run("identity install a.crt --data-dir a");
    const { own, roots } = credentialsOf("a");
    expect([own?.authority, roots.current]).toEqual([root, [root]]);
  });

  it("signs earlier revocations with the new root", async () => {
    await sign("a");
    await run("ca revoke --name a");
    const { root, revocations } = JSON.parse(await run("ca rotate --json"));
    const list = readRevocations(readRevocationFile(revocations));
    expect([list?.authority, list?.entries.length]).toEqual([root, 2]);
  });

  it("leaves the identities of operators renewable", async () => {
    await run("ca issue --ca ca --name alice --services none --policies */* -o alice.id");
    const { root } = JSON.parse(await run("ca rotate --json"));
    await run("ca rotate --finish");
    expect(JSON.parse(await run("ca issue --ca ca --renew alice.id --json")).roots).toEqual([root]);
  });
});
