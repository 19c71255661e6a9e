import fc from "fast-check";
import { beforeEach, describe, expect, it } from "vitest";
import { encode } from "../../../core/codec.ts";
import { type Certificate, issueCertificate } from "../../../core/trust/certificate.ts";
import { nameEntry, originEntry } from "../../../core/trust/revocations.ts";
import type { Millis } from "../../../core/types.ts";
import { type Attestor, liveOriginOf, type Prover } from "../../../membership/trust/attestor.ts";
import { readAnswer } from "../../../membership/trust/messages.ts";
import { MINUTE_MS, SmallMesh } from "./small-mesh.ts";

let mesh: SmallMesh;
beforeEach(() => {
  mesh = new SmallMesh();
});

function member(name: string) {
  expect(mesh.enrol(name, mesh.invite())).toBe("enrolled");
  return mesh.start(name);
}

describe("an issuer", () => {
  it("refuses what is beyond its limits, and says what they are", () => {
    mesh.certified("issuer", {});
    expect(mesh.enrol("web-1", mesh.invite({ region: "eu" }))).toBe(
      "declined: issuer issuer: it may not certify the region eu (only none)",
    );
    expect(mesh.enrol("web-1", mesh.invite({ policies: ["*/*"] }))).toMatch(/\*\/\* in policies/);
    expect(mesh.enrol("db-1", mesh.invite())).toMatch(/^invalid.*must match web-\*/);
  });

  it("enrols nobody while a live member runs an earlier release, but renews", () => {
    mesh.certified("issuer", {});
    const { credentials } = member("web-1");
    mesh.certified("old").isOutdated = true;
    expect(mesh.enrol("web-2", mesh.invite())).toMatch(
      /^busy.*refuse the certificate: old; upgrade/,
    );
    mesh.clock.advance(11 * MINUTE_MS);
    expect(credentials.isValid(mesh.clock.wall())).toBe(true);
    mesh.kill("old");
    expect(mesh.enrol("web-2", mesh.invite())).toBe("enrolled");
  });

  it("gives no certificate that it could not record, and repeats one whose answer was lost", () => {
    let problem: string | undefined = "the disk is full";
    const { signer } = mesh.certified("issuer", {}, { save: () => problem });
    const invite = mesh.invite({ issuer: signer.id });
    expect(mesh.enrol("web-1", invite)).toBe("busy: issuer issuer: the disk is full");
    problem = undefined;
    expect(mesh.enrol("web-2", invite)).toBe("enrolled");
    mesh.host("web-2").credentials.certificate = undefined;
    expect(mesh.enrol("web-2", invite, "web-3")).toMatch(/must match web-2/);
    expect(mesh.enrol("web-2", invite)).toBe("enrolled");
    expect(mesh.enrol("web-1", invite)).toMatch(/^invalid.*already used, by web-2/);
  });

  it("keeps a name for a host that has not joined yet, and frees that of a dead one", () => {
    mesh.certified("issuer", {});
    expect(mesh.enrol("web-1", mesh.invite())).toBe("enrolled");
    expect(mesh.enrol("other", mesh.invite(), "web-1")).toMatch(/^taken/);
    mesh.kill("web-1");
    expect(mesh.enrol("other", mesh.invite(), "web-1")).toBe("enrolled");
  });

  it("lets nobody wait for a name that is kept for a revoked host", () => {
    mesh.certified("issuer", {});
    const invite = mesh.invite();
    expect(mesh.enrol("web-1", mesh.invite())).toBe("enrolled");
    mesh.revoke(nameEntry("web-1"));
    expect(mesh.enrol("other", invite, "web-1")).toMatch(/^invalid.*revoked/);
  });

  it("takes name and rights from another attestor, anew at each renewal", () => {
    const rights = { zone: "", region: "", workloads: [], policies: [], gateways: [], observe: [] };
    const attestor: Attestor = {
      method: "token",
      attest: ({ proof }, done) => {
        const grant = { ...rights, name: "web-7", services: [`shop/${Buffer.from(proof)}`] };
        const answer = () => done({ grant, origin: "70", grantedAt: mesh.clock.wall() });
        mesh.clock.at((mesh.clock.now() + 10) as Millis, answer);
      },
    };
    let token = "cart";
    const prover: Prover = { method: "token", isRepeated: true, prove: () => Buffer.from(token) };
    mesh.certified("issuer", {}, { attestors: [attestor] });
    expect(mesh.enrol("web-7", () => prover)).toBe("enrolled");
    const { credentials, loop } = mesh.start("web-7", { prover });
    token = "search";
    loop?.renewer.force();
    mesh.clock.advance(2_000);
    expect(credentials.own?.services).toEqual(["shop/search"]);
  });

  it("renews the rights that a platform has confirmed only for a fresh proof", () => {
    const rights = { services: [], workloads: [], policies: [], gateways: [], observe: [] };
    const grant = { ...rights, name: "web-7", zone: "", region: "" };
    const attestor: Attestor = {
      method: "token",
      attest: (_, done) => done({ grant, origin: liveOriginOf("pod"), grantedAt: 0 }),
    };
    const prover: Prover = { method: "token", isRepeated: true, prove: () => new Uint8Array() };
    mesh.certified("issuer", {}).loop?.addAttestor(attestor);
    const choosy = { ...prover, isFor: ({ name }: { name: string }) => name !== "issuer" };
    expect(mesh.enrol("web-7", () => choosy)).toMatch(/no issuer for "token"/);
    expect(mesh.enrol("web-7", () => prover)).toBe("enrolled");
    const { credentials, loop } = mesh.start("web-7", { prover: undefined });
    const first = credentials.own?.serial;
    loop?.renewer.renewNow();
    mesh.clock.advance(400);
    expect(loop?.renewer.problem).toContain("need a fresh proof");
    expect(credentials.own?.serial).toBe(first);
    loop?.renewer.proveWith(prover);
    loop?.renewer.renewNow();
    mesh.clock.advance(500);
    expect(credentials.own?.serial).not.toBe(first);
  });

  it("forgets an enrolled host that stays dead past the end of its certificate", () => {
    mesh.certified("issuer", { names: ["web-1"] });
    mesh.enrol("web-1", mesh.invite({ names: "web-1" }));
    mesh.certified("db-1");
    for (const name of ["web-1", "db-1"]) mesh.kill(name);
    mesh.clock.advance(9 * MINUTE_MS);
    expect(mesh.nodes.has("web-1")).toBe(true);
    mesh.clock.advance(2 * MINUTE_MS);
    expect([...mesh.nodes.keys()]).toEqual(["issuer", "db-1"]);
  });

  it("answers any bytes", () => {
    const { loop } = mesh.certified("issuer", {});
    const request = fc
      .uint8Array()
      .map((sealed) => encode({ kind: "request", mesh: "example.org", sealed }));
    const property = fc.property(fc.oneof(fc.uint8Array(), request), (question) => {
      const kinds: string[] = [];
      loop?.answer(question, (answer) => kinds.push(readAnswer(answer).kind));
      expect(kinds).toEqual(["error"]);
    });
    fc.assert(property, { seed: 1 });
  });
});

it("a host waits with the authority's new certificate until it can store it", () => {
  let problem: string | undefined = "the disk is full";
  const { credentials, loop } = mesh.certified("db-1", undefined, {
    saveCredentials: () => problem,
  });
  const former = credentials.own as Certificate;
  const { delegation: _, ...fields } = former;
  loop?.take([issueCertificate({ ...fields, notBefore: former.notBefore + 1 }, mesh.root)]);
  expect([credentials.own, loop?.custody.problem]).toEqual([former, problem]);
  problem = undefined;
  mesh.clock.advance(1_000);
  expect([credentials.own?.notBefore, loop?.custody.problem]).toEqual([former.notBefore + 1, ""]);
});

describe("a renewal", () => {
  it("comes at half of the life, and keeps the rights", () => {
    mesh.certified("issuer", { services: ["*/*"] });
    const { credentials } = member("web-1");
    const first = credentials.own;
    mesh.clock.advance(4.9 * MINUTE_MS);
    expect(credentials.own).toBe(first);
    mesh.clock.advance(0.2 * MINUTE_MS);
    expect(credentials.own?.notAfter).toBeGreaterThan(first?.notAfter ?? 0);
    expect(credentials.own?.services).toEqual(["shop/*"]);
  });

  it("is reported as soon as it fails, and succeeds when an issuer returns", () => {
    mesh.certified("issuer", {});
    const { loop } = member("web-1");
    mesh.kill("issuer");
    mesh.clock.advance(5.1 * MINUTE_MS);
    expect(loop?.renewer.problem).toBe("issuer issuer: connection refused");
    mesh.start("issuer");
    mesh.clock.advance(MINUTE_MS);
    expect(loop?.renewer.problem).toBe("");
  });

  it("names an issuer whose own certificate is about to end", () => {
    mesh.certified("issuer", { notAfter: mesh.clock.wall() + 8 * MINUTE_MS } as object);
    const { loop } = member("web-1");
    mesh.clock.advance(5 * MINUTE_MS);
    expect(loop?.renewer.problem).toMatch(/its own certificate ends at/);
  });

  it("takes over a certificate of the authority only if it is within an issuer's limits", () => {
    mesh.certified("issuer", {});
    const [within, beyond] = [mesh.certified("web-1"), mesh.certified("db-1")];
    const serial = within.credentials.own?.serial;
    mesh.clock.advance(51 * MINUTE_MS);
    expect(within.credentials.own?.delegation?.origin).toBe(serial);
    expect([beyond.credentials.own?.delegation, beyond.loop?.renewer.problem]).toEqual([
      undefined,
      "",
    ]);
  });

  it("by another issuer does not save a certificate from the revocation of the first", () => {
    const stolen = mesh.certified("stolen", {});
    const { credentials } = member("web-1");
    mesh.certified("honest", {});
    mesh.kill("stolen");
    mesh.clock.advance(11 * MINUTE_MS);
    expect(credentials.own?.delegation?.issuer.name).toBe("honest");
    mesh.revoke(originEntry(stolen.signer.id));
    expect(credentials.isValid(mesh.clock.wall())).toBe(false);
  });

  it("falls back on the invite once the certificate has expired", () => {
    mesh.certified("issuer", {});
    const invite = mesh.invite();
    mesh.enrol("web-1", invite);
    const { credentials } = mesh.start("web-1", { prover: invite(mesh.host("web-1")) });
    mesh.kill("issuer");
    mesh.clock.advance(11 * MINUTE_MS);
    expect(credentials.isValid(mesh.clock.wall())).toBe(false);
    mesh.start("issuer");
    mesh.clock.advance(MINUTE_MS);
    expect(credentials.isValid(mesh.clock.wall())).toBe(true);
  });
});
