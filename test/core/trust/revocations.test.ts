import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { checkCertificate, issueCertificate } from "../../../core/trust/certificate.ts";
import { ENVELOPE_KINDS, sealEnvelope } from "../../../core/trust/envelope.ts";
import {
  LISTS_MAX,
  REVOCATIONS_MAX,
  Revocations,
  type RevokedCertificate,
  readRevocations,
  signRevocations,
} from "../../../core/trust/revocations.ts";
import type { WallMillis } from "../../../core/types.ts";
import { idOf, realVerifier, signerOf } from "./authorities.ts";

const authority = signerOf(idOf("A"));
const stranger = signerOf(idOf("S"));
const trustDomain = "example.org";
const entry = (serial: string, revokedAt = 1_000): RevokedCertificate => {
  return { serial, revokedAt, notAfter: 9_000 };
};
const list = (number: number, ...entries: RevokedCertificate[]) =>
  signRevocations({ trustDomain, number, entries }, authority);
const revocations = () =>
  new Revocations(() => {
    return { trustDomain, roots: [authority.id], verifier: realVerifier };
  });

describe("revoked certificates", () => {
  it("are refused from the moment of their revocation, and no others", () => {
    const known = revocations();
    known.take(list(1, entry("0a")));
    const codeAt = (serial: string, wall: number) => {
      const place = { zone: "", region: "", services: [], notBefore: 0, notAfter: 9_000 };
      const fields = { ...place, trustDomain, peer: idOf("P"), name: "a", serial };
      const verdict = checkCertificate(issueCertificate(fields, authority), {
        peer: idOf("P"),
        trustDomain,
        roots: [authority.id],
        verifier: realVerifier,
        revocations: known,
        wall: wall as WallMillis,
      });
      return verdict.ok ? "ok" : verdict.code;
    };
    expect([codeAt("0a", 999), codeAt("0a", 1_000), codeAt("0b", 1_000)]).toEqual([
      ...["ok", "revoked", "ok"],
    ]);
  });

  it("are those of all lists, in whatever order the lists arrive", () => {
    const lists = [list(1, entry("0a")), list(2, entry("0a"), entry("0b")), list(3, entry("0b"))];
    fc.assert(
      fc.property(
        fc.shuffledSubarray([0, 1, 2, 0, 1, 2], { minLength: 6, maxLength: 6 }),
        (order) => {
          const known = revocations();
          for (const at of order) known.take(lists[at] as Uint8Array);
          expect(["0a", "0b"].map((serial) => known.has(authority.id, serial, 2_000))).toEqual([
            ...[true, true],
          ]);
        },
      ),
    );
  });

  it("are dropped only once both clocks say that they have expired", () => {
    const isKept = (signedAt: number, wall: number) => {
      const known = revocations();
      known.take(list(1, entry("0a")), wall);
      known.take(list(signedAt, { ...entry("0b"), notAfter: 99_000 }), wall);
      return known.has(authority.id, "0a", wall);
    };
    expect([isKept(8_999, 9_000), isKept(9_000, 8_999), isKept(9_000, 9_000)]).toEqual([
      ...[true, true, false],
    ]);
  });

  it("take a bounded number of lists, and then still one that merges them", () => {
    const known = revocations();
    const entries = Array.from({ length: LISTS_MAX + 1 }, (_, at) => entry(at.toString(16)));
    const verdicts = entries.map((each, at) => known.take(list(at + 1, each)));
    expect(verdicts.filter((verdict) => verdict !== true)).toEqual([
      expect.stringContaining("merge them"),
    ]);
    expect(known.take(list(1_000, ...entries))).toBe(true);
    expect(known.all()).toHaveLength(1);
  });

  it("hold under every root of their authority, and under no other authority", () => {
    const [next, other] = [idOf("N"), idOf("O")];
    const founders = new Map([[next, authority.id]]);
    const roots = [authority.id, next, other];
    const known = new Revocations(() => ({ trustDomain, roots, founders, verifier: realVerifier }));
    known.take(list(1, entry("0a")));
    expect([next, other].map((root) => known.has(root, "0a", 2_000))).toEqual([true, false]);
  });

  it("are never taken from anyone but their authority", () => {
    const known = revocations();
    const forged = signRevocations(
      { trustDomain, number: 1, entries: [entry("0a")] },
      { ...stranger, id: authority.id },
    );
    expect(known.take(forged)).toBe("its signature is forged");
    const foreign = signRevocations({ trustDomain, number: 1, entries: [entry("0a")] }, stranger);
    expect(known.take(foreign)).toContain("is not trusted here");
    const other = { trustDomain: "other.org", number: 1, entries: [entry("0a")] };
    expect(known.take(signRevocations(other, authority))).toContain("is not trusted here");
    expect(known.has(authority.id, "0a", 2_000)).toBe(false);
  });

  it("fit into one list up to the limit, and more are refused", () => {
    const entries = Array.from({ length: REVOCATIONS_MAX }, (_, at) =>
      entry(at.toString(16).padStart(32, "0"), 1_790_000_000_000),
    );
    expect(readRevocations(list(1, ...entries))?.entries).toHaveLength(REVOCATIONS_MAX);
    expect(() => list(1, ...entries, entry("0a"))).toThrow(/valid/);
  });

  it("are not read from arbitrary bytes or other fields", () => {
    fc.assert(
      fc.property(fc.anything(), fc.uint8Array({ maxLength: 300 }), (entries, noise) => {
        expect(readRevocations(noise)).toBeUndefined();
        const fields = { trustDomain, authority: authority.id, number: 1, entries };
        const odd = sealEnvelope(ENVELOPE_KINDS.revocations, fields, authority);
        const read = readRevocations(odd);
        if (read !== undefined) expect(Array.isArray(read.entries)).toBe(true);
      }),
    );
  });
});
