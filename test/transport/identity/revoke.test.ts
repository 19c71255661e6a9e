import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { isKeyEntry, readRevocations } from "../../../core/trust/revocations.ts";
import { createAuthority } from "../../../transport/identity/authority.ts";
import { issueIdentity } from "../../../transport/identity/issue.ts";
import { readRevocationFile, revokeCertificates } from "../../../transport/identity/revoke.ts";

let dir: string;
beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), "grapevine-revoke-")), "ca");
  createAuthority(dir, "example.org", undefined);
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const issue = (name: string) => issueIdentity({ dir, passphrase: undefined, name }).serial;
const revoke = (target: { readonly name: string } | { readonly serial: string }) =>
  revokeCertificates({ dir, passphrase: undefined, target });
const listed = () => {
  const list = readRevocations(readRevocationFile(join(dir, "revocations.json")));
  const certificates = list?.entries.filter((entry) => !isKeyEntry(entry));
  return { number: list?.number ?? 0, serials: certificates?.map(({ serial }) => serial) };
};

describe("an authority revokes", () => {
  it("all valid certificates of a name, or a single one, in lists that grow", () => {
    const [one, two, other] = [issue("web"), issue("web"), issue("db")];
    expect(revoke({ name: "web" }).revoked.map(({ serial }) => serial)).toEqual([one, two]);
    const { number } = listed();
    revoke({ serial: other });
    expect(listed().serials).toEqual([one, two, other]);
    expect(listed().number).toBeGreaterThan(number);
  });

  it("all that its ledger has, if the list alone was restored", () => {
    const serials = [issue("a"), issue("b"), issue("c")];
    const { path } = revoke({ name: "a" });
    const backup = readFileSync(path);
    revoke({ name: "b" });
    writeFileSync(path, backup);
    revoke({ name: "c" });
    expect(listed().serials).toEqual(serials);
  });

  it("only what is still valid", () => {
    const serial = issue("web");
    const expired = { serial: "0a", name: "web", peer: "", notBefore: 0, notAfter: 1 };
    appendFileSync(join(dir, "issued.jsonl"), `${JSON.stringify(expired)}\n`);
    expect(revoke({ name: "web" }).revoked).toHaveLength(1);
    expect(listed().serials).toEqual([serial]);
    for (const target of [{ name: "web" }, { name: "wep" }, { serial: "0a" }]) {
      expect(() => revoke(target)).toThrow(/has issued no certificate with the (name|serial)/);
    }
  });

  it("in files that are refused when they are damaged", () => {
    issue("web");
    const { path } = revoke({ name: "web" });
    writeFileSync(path, JSON.stringify({ grapevine: "revocations", version: 1, list: "AAAA" }));
    expect(() => readRevocationFile(path)).toThrow(/its list is malformed/);
    appendFileSync(join(dir, "issued.jsonl"), "{\n");
    expect(() => revoke({ name: "web" })).toThrow(/revocations.json is invalid/);
  });
});
