import { describe, expect, it } from "vitest";
import { proveInvite, signInvite, verifyInviteProof } from "../../../core/trust/invite.ts";
import { signRequest, verifyRequest } from "../../../core/trust/request.ts";
import { idOf, signerOf, realVerifier as verifier } from "./authorities.ts";

const root = signerOf(idOf("a"));
const secret = signerOf(idOf("b"));
const host = signerOf(idOf("c"));
const thief = signerOf(idOf("d"));
const fields = {
  trustDomain: "example.org",
  serial: "01",
  key: secret.id,
  addresses: ["10.0.0.1:7946"],
  roots: [root.id],
  names: "web-*",
  zone: "",
  region: "eu-west",
  services: ["shop/*"],
  workloads: [],
  policies: [],
  gateways: [],
  observe: [],
  notBefore: 1,
  notAfter: 2,
};

describe("the proof of an invite", () => {
  const invite = signInvite(fields, root) as Uint8Array;

  it("yields the invite, for the key that it names and no other", () => {
    const proof = proveInvite(invite, secret, host.id);
    expect(verifyInviteProof(proof, host.id, verifier)).toEqual({ ...fields, authority: root.id });
    expect(verifyInviteProof(proof, thief.id, verifier)).toBeUndefined();
  });

  it("needs the secret, and the authority's signature", () => {
    const forged = signInvite({ ...fields, key: thief.id }, { ...thief, id: root.id });
    for (const shown of [invite, forged as Uint8Array]) {
      const proof = proveInvite(shown, thief, thief.id);
      expect(verifyInviteProof(proof, thief.id, verifier)).toBeUndefined();
    }
  });
});

it("a request is valid only for the key that has signed it", () => {
  const request = { name: "web-1", isNameRequired: true, method: "", proof: new Uint8Array() };
  expect(verifyRequest(signRequest(request, host), verifier)?.peer).toBe(host.id);
  expect(verifyRequest(signRequest(request, { ...thief, id: host.id }), verifier)).toBeUndefined();
});
