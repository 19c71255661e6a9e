/** The official suite of Gateway API, unchanged, with captured calls. Its images are built from its sources. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { folderOfModule, go, HAS_NO_GO, installGatewayApi } from "./gateway-api.ts";
import { pauseImage } from "./images.ts";
import { ADDRESSES } from "./lab.ts";
import { CHART, ensureMesh, rolledOut, SYSTEM } from "./mesh.ts";
import { east, HAS_NO_LAB, IS_LONG, lab } from "./shared-lab.ts";
import { object } from "./workloads.ts";

const SUITE = "sigs.k8s.io/gateway-api/conformance";
const GATEWAY_LABEL = "node-restriction.kubernetes.io/grapevine-gateway";
const GATEWAY_NETWORK = "10.201.0";
/** It gives a Service endpoints by EndpointSlices, which the agents do not read. */
const LEFT_OUT = "HTTPRouteServiceTypes";
/** The server for meshes speaks HTTP and gRPC at once; the basic one needs a process for each. */
const BOTH = `export POD_NAME=$(hostname); trap exit TERM
HTTP_PORT=8080 echo-basic & GRPC_ECHO_SERVER=1 HTTP_PORT=7070 echo-basic & wait`;
const CONFIGS: Readonly<Record<string, Record<string, unknown>>> = {
  "echo-advanced": { Entrypoint: ["sh", "-c", BOTH], Cmd: [] },
  "echo-basic": { Entrypoint: ["echo-basic"], Cmd: [] },
  // Only the tests of UDP would ask it.
  coredns: { Entrypoint: ["sh", "-c", "trap exit TERM; sleep 1000000 & wait"], Cmd: [] },
};

/** They get the names that the suite asks for, so nothing is pulled. */
async function loadImages(...folders: readonly string[]): Promise<void> {
  const cwd = await folderOfModule(SUITE);
  const found = execFileSync("grep", ["-rhoP", "image: \\K\\S+", ...folders], { cwd });
  const layers = [...pauseImage(lab.folder).layers, lab.file("echo-layer")];
  for (const name of new Set(found.toString().trim().split("\n"))) {
    await lab.load({ name, layers, config: CONFIGS[/([\w-]+):/.exec(name)?.[1] ?? ""] ?? {} });
  }
}

/** Resolves with the names of the tests that have passed. */
async function runSuite(profiles: string, ...flags: readonly string[]): Promise<string[]> {
  const only = process.env["GRAPEVINE_TEST_ONLY"] ?? "";
  const log = lab.file("conformance.log");
  const suite = [lab.file("suite"), "-test.v", "-test.run", "TestCluster", "-only", only];
  const args = ["-cluster", lab.file("east.conf"), "-profiles", profiles, ...flags];
  const { code } = await lab.attempt("lab", [
    "sh",
    "-c",
    '"$@" >"$0" 2>&1',
    log,
    ...suite,
    ...args,
  ]);
  const output = readFileSync(log, "utf8");
  const named = (verdict: string) =>
    [...output.matchAll(new RegExp(`--- ${verdict}: TestCluster/(\\w+) `, "g"))].map(
      ([, name]) => name as string,
    );
  expect({ code, failed: named("FAIL") }, output.slice(-8_000)).toEqual({ code: 0, failed: [] });
  return named("PASS");
}

async function upgrade(gateways: object): Promise<void> {
  const values = ["--set-json", `gateways=${JSON.stringify(gateways)}`];
  await east.helm("upgrade", "grapevine", CHART, "-n", SYSTEM, "--reuse-values", ...values);
  await rolledOut(east);
}

describe.skipIf(HAS_NO_LAB || HAS_NO_GO)("Gateway API's conformance suite", () => {
  beforeAll(async () => {
    const bin = lab.file("echo-layer/bin/");
    mkdirSync(bin, { recursive: true });
    await go(["build", "-o", bin, "./echo/client", `${SUITE}/echo-basic`], { CGO_ENABLED: "0" });
    await go(["test", "-c", "-o", lab.file("suite"), "."]);
    await installGatewayApi(east);
    await ensureMesh(east);
  }, 1_200_000);

  it("passes the profiles for meshes", { timeout: 900_000 }, async () => {
    await loadImages("mesh");
    expect(await runSuite("MESH-HTTP,MESH-GRPC")).toHaveLength(22);
  });

  it.runIf(IS_LONG)("passes the profiles for Gateways", { timeout: 3_600_000 }, async () => {
    await loadImages("base", "tests");
    const network = `${GATEWAY_NETWORK}.0/24`;
    await lab.run("n1", ["ip", "route", "replace", "local", network, "dev", "lo"]);
    await lab.run("lab", ["ip", "route", "replace", network, "via", ADDRESSES.n1]);
    const addresses = Array.from({ length: 32 }, (_, at) => `${GATEWAY_NETWORK}.${at + 1}`);
    // Only n1 has the addresses, but the agents of all backends must read client certificates.
    await east.kubectl("label", "--overwrite", "node", "--all", `${GATEWAY_LABEL}=true`);
    await upgrade({ lowPorts: true, secrets: true, addresses });
    onTestFinished(async () => {
      await east.kubectl("label", "node", "--all", `${GATEWAY_LABEL}-`);
      await upgrade({ lowPorts: false, secrets: false, addresses: [] });
    }, 400_000);
    const spec = { controllerName: "grapevine.dev/gateway" };
    await east.apply([
      object("gateway.networking.k8s.io/v1", "GatewayClass", "grapevine", { spec }),
    ]);
    const passed = await runSuite(
      "GATEWAY-HTTP,GATEWAY-GRPC,GATEWAY-TLS,GATEWAY-TCP",
      ...["-free-ip", `${GATEWAY_NETWORK}.200`, "-foreign-ip", "10.202.0.1"],
      ...["-leave-out", LEFT_OUT],
    );
    expect(passed).toHaveLength(119);
  });
});
