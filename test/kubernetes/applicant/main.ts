/** Asks a bridge of the lab once for a certificate, and prints the refusal. Arguments: name, ConfigMap, token. */

import { exchangeOf } from "../../../agent/identity/enrol.ts";
import { readTrustMap, TOKEN_METHOD } from "../../../agent/kubernetes/installation.ts";
import { Credentials } from "../../../membership/trust/credentials.ts";
import { obtainCertificate } from "../../../membership/trust/obtain.ts";
import { SystemClock } from "../../../transport/clock.ts";
import { KeySigner, KeyVerifier, newSeed } from "../../../transport/identity/signing.ts";

const [name = "", map = "", token = ""] = process.argv.slice(2);
const { trustDomain = "", roots = [], seeds = [] } = readTrustMap(JSON.parse(map)) ?? {};
const signer = new KeySigner(newSeed());
const credentials = new Credentials(
  { self: signer.id, trustDomain, verifier: new KeyVerifier() },
  { anchors: roots, certificate: undefined },
  { certificate: undefined, issuer: undefined, histories: [] },
);
obtainCertificate(
  {
    credentials,
    signer,
    clock: new SystemClock(),
    exchange: exchangeOf(),
    meshName: trustDomain,
    addresses: seeds,
    prover: { method: TOKEN_METHOD, prove: () => Buffer.from(token) },
    wish: { name, isNameRequired: true },
  },
  (refusal) => process.stdout.write(refusal?.reason ?? "certified", () => process.exit()),
);
