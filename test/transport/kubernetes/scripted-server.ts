/** An HTTPS server on loopback that answers as a test tells it to: the real one cannot be made to fail on cue. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { inCluster } from "../../../transport/kubernetes/server.ts";

/** Self-signed, for 127.0.0.1. */
const FIRST = {
  cert: `-----BEGIN CERTIFICATE-----
MIIBhzCCAS6gAwIBAgIUBrjoouDAEJvf9kq7u00+ASxB64AwCgYIKoZIzj0EAwIw
EDEOMAwGA1UEAwwFYXBpLTEwIBcNMjYxMjI2MTQyOTQ1WhgPMjEyNjEyMDIxNDI5
NDVaMBAxDjAMBgNVBAMMBWFwaS0xMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE
nE+X4biYSqJiODvDSFyERBlZB88CvINUX9A0zyhKJyu7pMLe/fFey9SiHVwJ4I8p
G/F4olqwZkoHZvcTc9kSZ6NkMGIwHQYDVR0OBBYEFPk+cV2GPTeK831wzUMPqNac
gLSMMB8GA1UdIwQYMBaAFPk+cV2GPTeK831wzUMPqNacgLSMMA8GA1UdEwEB/wQF
MAMBAf8wDwYDVR0RBAgwBocEfwAAATAKBggqhkjOPQQDAgNHADBEAiA5/jPqqwI0
Pa5/maW1SzYbtDrJKErl9MjFszchLQwv+QIgXJQTvCNvc0IU31GpoSfcvqkQdrpW
Z833G+TBXFPBnKg=
-----END CERTIFICATE-----`,
  key: `-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgJQDidDxBONA3yrzi
7sOIDWlhh/FRd8GvR6LkjiDNBG+hRANCAAScT5fhuJhKomI4O8NIXIREGVkHzwK8
g1Rf0DTPKEonK7ukwt798V7L1KIdXAngjykb8XiiWrBmSgdm9xNz2RJn
-----END PRIVATE KEY-----`,
};
const SECOND = {
  cert: `-----BEGIN CERTIFICATE-----
MIIBiDCCAS6gAwIBAgIURyb5mLEE2Hm3+PUO9NQvGXxk3iwwCgYIKoZIzj0EAwIw
EDEOMAwGA1UEAwwFYXBpLTIwIBcNMjYxMjI2MTQyOTQ1WhgPMjEyNjEyMDIxNDI5
NDVaMBAxDjAMBgNVBAMMBWFwaS0yMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE
vOHPy3mX09gmVdW+h+dERqQ53yynnUeDIP+Za5ucjR4reGrczjBeLsaTJsj2s0lN
7Xhkf1XYgHNe7aqPp49Ch6NkMGIwHQYDVR0OBBYEFJJ448uISHaiR/OazBq0vFFT
1i/6MB8GA1UdIwQYMBaAFJJ448uISHaiR/OazBq0vFFT1i/6MA8GA1UdEwEB/wQF
MAMBAf8wDwYDVR0RBAgwBocEfwAAATAKBggqhkjOPQQDAgNIADBFAiEAxv4G4I5J
qquE1y0VQ4s8ezJwIG4W+oyFgKohprUest0CIAffCtExIuMcIevuz55VZySPgX9u
aJ/1Qa7xH5CcbNTw
-----END CERTIFICATE-----`,
  key: `-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg7R250xebAnynVVwx
FrTPrha5FohSID2tNzz8xPDuG7ehRANCAAS84c/LeZfT2CZV1b6H50RGpDnfLKed
R4Mg/5lrm5yNHit4atzOMF4uxpMmyPazSU3teGR/VdiAc17tqo+nj0KH
-----END PRIVATE KEY-----`,
};

export type Step = (response: ServerResponse, request: IncomingMessage) => void;

export function json(body: object, status = 200, headers = {}): Step {
  return (response) => response.writeHead(status, headers).end(JSON.stringify(body));
}

/** Each request takes the next step. Those after the last get no answer. */
export async function scriptedServer(...steps: Step[]) {
  const asked: Record<string, string | undefined>[] = [];
  const server = createServer(FIRST, (request, response) => {
    const query = Object.fromEntries(new URL(request.url ?? "", "https://api").searchParams);
    asked.push({ ...query, authorization: request.headers.authorization });
    steps.shift()?.(response, request);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const folder = mkdtempSync(join(tmpdir(), "grapevine-account-"));
  const mount = (ca: string, token: string) => {
    writeFileSync(join(folder, "ca.crt"), ca);
    writeFileSync(join(folder, "token"), `${token}\n`);
  };
  mount(FIRST.cert, "first");
  const port = `${(server.address() as AddressInfo).port}`;
  const env = { KUBERNETES_SERVICE_HOST: "127.0.0.1", KUBERNETES_SERVICE_PORT: port };
  const api = new KubernetesApi(inCluster(env, folder));
  onTestFinished(() => {
    api.close();
    server.close().closeAllConnections();
    rmSync(folder, { recursive: true });
  });
  return {
    api,
    asked,
    rotateServer: () => {
      server.setSecureContext(SECOND);
      server.closeAllConnections();
    },
    rotateAccount: () => mount(SECOND.cert, "second"),
  };
}
