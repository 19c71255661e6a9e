/** nginx as the service, and the two pairs in front of it, each with a plain and an HTTPS entrance. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Fleet } from "../../test/support/fleet.ts";
import { eventually } from "../../test/support/polling.ts";
import { freePort } from "../../test/support/ports.ts";
import { callApi } from "../harness/local-api.ts";
import { takesConnections, type Workplace } from "../harness/processes.ts";
import { type Pair, startProxyPair, writeConfig } from "../harness/proxy-pair.ts";
import { HAPROXY_H2, startAgents } from "../http/pairs.ts";
import { RESPONSE, type Shape } from "./load.ts";

export interface Subject {
  readonly plain: Pair;
  readonly secure: Pair;
}

const GATEWAY_API = "gateway.networking.k8s.io/v1";

export function pairFor({ isSecure }: Shape, { plain, secure }: Subject): Pair {
  return isSecure ? secure : plain;
}

/** Returns its port. */
export async function startNginx(place: Workplace, program: string): Promise<number> {
  const port = await freePort();
  const values = { DIRECTORY: place.directory, PORT: `${port}`, BODY: RESPONSE };
  const config = writeConfig(place, new URL("service.conf", import.meta.url), port, values);
  await place.serve(program, ["-e", "stderr", "-c", config], port);
  return port;
}

export async function startHaproxy(
  place: Workplace,
  program: string,
  servicePort: number,
): Promise<Subject> {
  const front = new URL("../http/peers/haproxy-gateway.cfg", import.meta.url);
  return {
    plain: await startProxyPair(place, HAPROXY_H2, program, servicePort),
    secure: await startProxyPair(place, { ...HAPROXY_H2, front }, program, servicePort),
  };
}

/** The same two agents serve all shapes, so that V8 cannot specialize their code for one. */
export async function startGrapevine(
  place: Workplace,
  fleet: Fleet,
  servicePort: number,
): Promise<Subject> {
  const plain = await startAgents(fleet, servicePort, "http", {}, ["--label", "gateway=true"]);
  const port = await freePort();
  const objects = gatewayObjects(place, port);
  await callApi(plain.front, "PUT", "/v1/policies", { objects });
  await eventually(
    "the Gateway listens",
    10_000,
    () => takesConnections(port),
    (isOpen) => isOpen,
  );
  return { plain, secure: { ...plain, port } };
}

function gatewayObjects(place: Workplace, port: number): object[] {
  const read = (name: string) => readFileSync(join(place.directory, name), "utf8");
  const metadata = { name: "edge" };
  const tls = { certificateRefs: [metadata] };
  return [
    {
      apiVersion: "v1",
      kind: "Secret",
      metadata,
      type: "kubernetes.io/tls",
      stringData: { "tls.crt": read("front.crt"), "tls.key": read("front.key") },
    },
    {
      apiVersion: GATEWAY_API,
      kind: "Gateway",
      metadata,
      spec: {
        gatewayClassName: "grapevine",
        addresses: [{ value: "127.0.0.1" }],
        listeners: [{ name: "https", port, protocol: "HTTPS", tls }],
      },
    },
    {
      apiVersion: GATEWAY_API,
      kind: "HTTPRoute",
      metadata,
      spec: {
        parentRefs: [metadata],
        rules: [{ backendRefs: [{ name: "bench", port: 80 }] }],
      },
    },
  ];
}
