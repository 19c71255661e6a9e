import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { expect, onTestFinished, test, vi } from "vitest";
import type { AgentConfig } from "../../../agent/config/config.ts";
import { readBridgeSettings } from "../../../agent/kubernetes/bridge/settings.ts";
import { enrolNode, NodeRights } from "../../../agent/kubernetes/enrolment.ts";
import { agentNameOf, isBridgeOf, trustEntries } from "../../../agent/kubernetes/installation.ts";
import { isLabel } from "../../../core/names.ts";
import { issueCertificate } from "../../../core/trust/certificate.ts";
import type { Credentials } from "../../../membership/trust/credentials.ts";
import type { TrustLoop } from "../../../membership/trust/trust-loop.ts";
import { HostFiles } from "../../../transport/identity/host-files.ts";
import { KeySigner, newSeed } from "../../../transport/identity/signing.ts";
import { until } from "../../support/polling.ts";
import { json, type Step, scriptedServer } from "../../transport/kubernetes/scripted-server.ts";

test("every node has two names of its own, and neither is a bridge's", () => {
  const long = "x".repeat(60);
  const nodes = ["n1", "a.b", "a-b", "a.c", `${long}1`, `${long}2`, "bridge", "bridge-0"];
  const names = nodes.flatMap((node) =>
    [0, 1].map((slot) => agentNameOf("c".repeat(20), node, slot)),
  );
  expect(new Set(names.filter(isLabel)).size).toBe(2 * nodes.length);
  expect(names.filter((name) => isBridgeOf("c".repeat(20), name))).toEqual([]);
  expect(["east", "west"].map((each) => isBridgeOf(each, "east-bridge-1"))).toEqual([true, false]);
});

test.each([
  ["GRAPEVINE_KUBERNETES_CLUSTER", "East"],
  ["GRAPEVINE_KUBERNETES_AUTHORITY", "ofline"],
  ["GRAPEVINE_KUBERNETES_SECRETS", "yes"],
  ["GRAPEVINE_KUBERNETES_GATEWAY_ADDRESSES", "10.0.0.0/24"],
  ["POD_NAME", "bridge-x7k2p"],
])("a bridge refuses %s=%s", (name, value) => {
  const env = { POD_NAME: "grapevine-bridge-1", POD_NAMESPACE: "grapevine-system" };
  expect(readBridgeSettings(env).name).toBe("k8s-bridge-1");
  expect(() => readBridgeSettings({ ...env, [name]: value })).toThrow(`${name} must be`);
});

const root = new KeySigner(newSeed());

/** Starts a node that has a valid certificate. */
async function restart(...steps: Step[]) {
  const dataDir = mkdtempSync(join(tmpdir(), "grapevine-node-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const files = new HostFiles(dataDir);
  const { id } = new KeySigner(files.ensureSeed());
  const subject = { trustDomain: "example.org", name: "east-n1-a", zone: "", region: "" };
  const validity = { notBefore: Date.now(), notAfter: Date.now() + 600_000, serial: "01" };
  const certificate = issueCertificate({ ...subject, ...validity, peer: id, services: [] }, root);
  const lists = { anchors: [root.id], distrusted: [], seeds: [], histories: [] };
  files.writeTrust({ id, trustDomain: "example.org", certificate, issuer: undefined, ...lists });
  const { api, asked } = await scriptedServer(...steps);
  const place = { cluster: "east", namespace: "grapevine-system", node: "n1", slot: 0 };
  const onNewRoot = vi.fn();
  const options = { ...place, api, tokenFile: "", logger: pino({ enabled: false }), onNewRoot };
  expect(await enrolNode({ dataDir } as AgentConfig, options)).toEqual({ cluster: "east" });
  return { asked, onNewRoot };
}

const publishing = ({ id }: KeySigner) =>
  json({ data: trustEntries({ trustDomain: "example.org", roots: [id] }) });

test("a node with a valid certificate starts while the API server is down, and checks the root later", async () => {
  const other = new KeySigner(newSeed());
  const { onNewRoot } = await restart(json({}, 503), json({}, 503), publishing(other));
  expect(onNewRoot).not.toHaveBeenCalled();
  await until(() => expect(onNewRoot).toHaveBeenCalledOnce());
});

test("a node does not start with a stored certificate before a new installation has a root", async () => {
  const { asked } = await restart(json({}, 404), publishing(root));
  expect(asked).toHaveLength(2);
});

test("a node renews until its certificate covers its pods", async () => {
  const certificateWith = (...workloads: string[]) => ({
    certificate: new Uint8Array(),
    own: { workloads, services: [], gateways: [] },
  });
  const credentials = certificateWith();
  // The bridge has not seen the pod at the first request.
  const answers = [certificateWith(), certificateWith("shop/web")];
  const renewNow = vi.fn(() => Object.assign(credentials, answers.shift()));
  const loop = { renewer: { renewNow, proveWith: () => {}, problem: "" } } as unknown as TrustLoop;
  const seen: boolean[] = [];
  const rights: NodeRights = new NodeRights(loop, credentials as unknown as Credentials, {
    cluster: "east",
    tokenFile: "",
    onChange: () => seen.push(rights.mayCall("shop/web")),
  });
  onTestFinished(() => rights.stop());
  rights.require({ workloads: ["shop/web"], services: [] });
  await until(() => expect(seen).toEqual([false, true]));
  expect(renewNow).toHaveBeenCalledTimes(2);
});
