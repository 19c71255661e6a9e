/** h2spec, the conformance suite for HTTP/2 servers, against a port and a Gateway of an agent that lead to another. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import https from "node:https";
import { join } from "node:path";
import { promisify } from "node:util";
import { AgentPair } from "../../integration/agent-pair.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";
import { until } from "../../support/polling.ts";
import { freePort } from "../../support/ports.ts";
import type { Suite } from "./main.ts";

const MODULE = "github.com/summerwind/h2spec/cmd/h2spec@v2.2.1+incompatible";
/** It expects a port that speaks nothing but HTTP/2. Ours answer HTTP/1.1, too: with 400, in this case. */
const KNOWN = /Sends invalid connection preface/;
const FAILED = /^ *× \d+: .+(?:\n +(?:->|Expected:|Actual:) .+)*/gm;

export const http2: Suite = async ({ programs, say }) => {
  const run = promisify(execFile);
  const program = join(programs, "h2spec");
  if (!existsSync(program)) {
    await run("go", ["install", MODULE], { env: { ...process.env, GOBIN: programs } });
  }
  await using pair = await AgentPair.start({}, ["--label", "gateway=true"]);
  const port = await pair.fleet.server((request, response) => {
    request.resume().on("end", () => response.end("hello"));
  });
  const plain = await pair.offer("web", port);
  const secure = await openGateway(pair, "web");
  const entrances = {
    "without TLS": ["--port", `${plain}`],
    "at an HTTPS Gateway": ["--port", `${secure}`, "--tls", "--insecure"],
  };
  const failed = new Set<string>();
  for (const [name, entrance] of Object.entries(entrances)) {
    const args = ["--host", "127.0.0.1", ...entrance, "--strict"];
    // It exits with 1 if a case fails.
    const { stdout } = await run(program, args).catch(
      (error: { readonly stdout: string }) => error,
    );
    const count = /^\d+ tests, .+$/m.exec(stdout)?.[0];
    if (count === undefined) throw new Error(`h2spec says: ${stdout}`);
    say(`${name}: ${count}`);
    for (const text of stdout.match(FAILED) ?? []) failed.add(`${name}: ${text}`);
  }
  return [...failed].filter((text) => !KNOWN.test(text));
};

/** Returns the port at which the near agent serves HTTPS for the service. */
async function openGateway(pair: AgentPair, service: string): Promise<number> {
  const [, near] = pair.both;
  const port = await freePort();
  const apiVersion = "gateway.networking.k8s.io/v1";
  const metadata = { name: "edge" };
  const stringData = { "tls.crt": EXAMPLE_CERT, "tls.key": EXAMPLE_KEY };
  const gateway = {
    gatewayClassName: "grapevine",
    addresses: [{ value: "127.0.0.1" }],
    listeners: [{ name: "https", port, protocol: "HTTPS", tls: { certificateRefs: [metadata] } }],
  };
  const rules = [{ backendRefs: [{ name: service, port: 80 }] }];
  const objects = [
    { apiVersion: "v1", kind: "Secret", metadata, type: "kubernetes.io/tls", stringData },
    { apiVersion, kind: "Gateway", metadata, spec: gateway },
    { apiVersion, kind: "HTTPRoute", metadata, spec: { parentRefs: [metadata], rules } },
  ];
  await pair.fleet.api(near, "PUT", "/v1/policies", { objects });
  await until(async () => {
    const request = https.get({ host: "127.0.0.1", port, rejectUnauthorized: false, agent: false });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return response.resume().statusCode === 200;
  });
  return port;
}
