import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  type Certificate,
  checkCertificate,
  grantOf,
  issueDelegated,
  readCertificate,
  rootOf,
} from "../../../core/trust/certificate.ts";
import { signIssuer } from "../../../core/trust/issuer.ts";
import { covers } from "../../../core/trust/patterns.ts";
import {
  nameEntry,
  originEntry,
  Revocations,
  signRevocations,
} from "../../../core/trust/revocations.ts";
import type { WallMillis } from "../../../core/types.ts";
import { matchesWildcard } from "../../../core/wildcard.ts";
import { idOf, signerOf, realVerifier as verifier } from "./authorities.ts";

const HOUR = 3_600_000;
const start = Date.UTC(2026, 0, 1);
const root = signerOf(idOf("R"));
const issuer = signerOf(idOf("J"));
const thief = signerOf(idOf("T"));
const trust = { trustDomain: "example.org", roots: [root.id], verifier };
const limits = {
  trustDomain: "example.org",
  key: issuer.id,
  name: "issuer-1",
  serial: "11",
  names: ["web-*"],
  regions: ["eu-*"],
  services: ["shop/*"],
  workloads: ["shop/*"],
  policies: [],
  gateways: [],
  observe: [],
  ttlMsMax: 24 * HOUR,
  notBefore: start,
  notAfter: start + 100 * HOUR,
};
const permit = signIssuer(limits, root) as Uint8Array;
const fields = {
  trustDomain: "example.org",
  peer: idOf("P"),
  name: "web-1",
  zone: "",
  region: "eu-west",
  services: ["shop/web-*"],
  notBefore: start,
  notAfter: start + 24 * HOUR,
  serial: "22",
  origin: "33",
  grantedAt: start - HOUR,
};

function codeOf(bytes: Uint8Array, change: object = {}): string {
  const wall = (start + HOUR) as WallMillis;
  const verdict = checkCertificate(bytes, { ...trust, peer: fields.peer, wall, ...change });
  return verdict.ok ? "ok" : verdict.code;
}

describe("a certificate that an issuer has signed", () => {
  const bytes = issueDelegated(fields, permit, issuer);

  it("is accepted wherever the issuer's root is trusted", () => {
    expect(codeOf(bytes)).toBe("ok");
    const read = readCertificate(bytes) as Certificate;
    expect(grantOf(read)).toMatchObject({ region: "eu-west", workloads: ["shop/web-*"] });
    expect(rootOf(read)).toBe(root.id);
    expect(codeOf(bytes, { roots: [issuer.id] })).toBe("authority");
  });

  it.each([
    ["name", { name: "db-1" }],
    ["region", { region: "us-east" }],
    ["service", { services: ["*/web"] }],
    ["workload", { workloads: ["bank/teller"] }],
    ["policy", { policies: ["shop/web"] }],
    ["gateway", { gateways: ["shop/edge"] }],
    ["observation", { observe: ["shop/web"] }],
    ["lifetime", { notAfter: start + 25 * HOUR }],
    ["time of its grant", { grantedAt: start + HOUR }],
    ["start", { notBefore: start - 1, notAfter: start + 2 * HOUR }],
    ["end", { notBefore: start + 90 * HOUR, notAfter: start + 101 * HOUR }],
  ])("is refused with a %s beyond the issuer's limits", (_what, change) => {
    expect(codeOf(issueDelegated({ ...fields, ...change }, permit, issuer))).toBe("limits");
  });

  it("is refused if another key has signed it or the issuer's certificate", () => {
    expect(codeOf(issueDelegated(fields, permit, thief))).toBe("signature");
    const forged = signIssuer({ ...limits, key: thief.id }, { ...thief, id: root.id });
    expect(codeOf(issueDelegated(fields, forged as Uint8Array, thief))).toBe("signature");
  });

  it("is refused if an issuer has certified its issuer", () => {
    const second = signIssuer({ ...limits, key: thief.id }, issuer) as Uint8Array;
    expect(codeOf(issueDelegated(fields, second, thief))).toBe("authority");
  });

  it("stays revoked when its issuer moves to a new root", () => {
    const next = signerOf(idOf("N"));
    const roots = [root.id, next.id];
    const revocations = new Revocations(() => ({ ...trust, roots }));
    const entries = [{ serial: nameEntry("web-1"), revokedAt: start, notAfter: limits.notAfter }];
    revocations.take(signRevocations({ trustDomain: "example.org", number: 1, entries }, root));
    const moved = issueDelegated(fields, signIssuer(limits, next) as Uint8Array, issuer);
    expect([codeOf(moved, { roots }), codeOf(moved, { roots, revocations })]).toEqual([
      "ok",
      "revoked",
    ]);
  });

  it("has room for 256 services and 256 workloads", () => {
    const services = Array.from({ length: 256 }, (_, at) => `shop/a-service-with-the-number-${at}`);
    const large = issueDelegated({ ...fields, services, workloads: services }, permit, issuer);
    expect(codeOf(large)).toBe("ok");
  });

  it.each([
    ["its issuer", "11", start, "revoked"],
    ["its origin", originEntry("33"), start, "revoked"],
    ["its name", nameEntry("web-1"), start, "revoked"],
    ["its invite alone", "33", start, "ok"],
    ["an earlier holder of its name", nameEntry("web-1"), start - 2 * HOUR, "ok"],
  ])("follows a revocation of %s", (_what, serial, revokedAt, code) => {
    const revocations = new Revocations(() => trust);
    const entries = [{ serial, revokedAt, notAfter: limits.notAfter }];
    revocations.take(signRevocations({ trustDomain: "example.org", number: 1, entries }, root));
    expect(codeOf(bytes, { revocations })).toBe(code);
  });
});

it("a limit covers only patterns that match nothing else", () => {
  const textOf = (...letters: string[]) =>
    fc.string({ unit: fc.constantFrom(...letters), maxLength: 5 });
  const pattern = textOf("a", "b", "*");
  const property = fc.property(pattern, pattern, textOf("a", "b"), (limit, given, filling) => {
    const name = given.replaceAll("*", filling);
    return !covers([limit], given) || matchesWildcard(limit, name);
  });
  fc.assert(property, { seed: 1, numRuns: 5_000 });
});
