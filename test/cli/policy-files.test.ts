import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import fc from "fast-check";
import { afterAll, describe, expect, it } from "vitest";
import { stringify } from "yaml";
import { readSeed } from "../../agent/config/values.ts";
import { readConfigText } from "../../agent/config/yaml-file.ts";
import { readPolicyText } from "../../agent/policies/policy-file.ts";
import { grapevine } from "./terminal.ts";

const root = mkdtempSync(join(tmpdir(), "grapevine-files-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const limit = (name: string, requests: unknown = 1, note = "") => ({
  apiVersion: "grapevine.dev/v1",
  kind: "RateLimit",
  metadata: { name, annotations: { note } },
  spec: { targetRefs: [{ name: "orders" }], limit: { requests } },
});
const other = (apiVersion: string, kind: string) => ({ apiVersion, kind, metadata: { name: "x" } });
const yaml = (...objects: object[]) => objects.map((object) => stringify(object)).join("---\n");

function folderWith(files: Record<string, string>): string {
  const folder = mkdtempSync(join(root, "case-"));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}
const check = (folder: string, args: string) =>
  grapevine(["policy", "check", ...args.split(" ")], { folder });

describe("a directory", () => {
  const nested = {
    "d/a.yml": yaml(limit("a")),
    "d/sub/b.YAML": yaml(limit("b")),
    "d/.git/c.json": "?",
  };

  it("is read with its subdirectories under -R, once despite links", async () => {
    const folder = folderWith(nested);
    symlinkSync("..", join(folder, "d/sub/up"));
    expect(await check(folder, "-R -f d")).toMatchObject({
      out: "2 objects, no mistakes\n",
      err: "",
    });
  });

  it("is read with its hidden files", async () => {
    const folder = folderWith({ "d/a.yaml": yaml(limit("a")), "d/.b.yaml": yaml(limit("b")) });
    expect((await check(folder, "-f d")).out).toBe("2 objects, no mistakes\n");
  });

  it("names the subdirectories that it skips", async () => {
    const { out, err } = await check(folderWith(nested), "-f d");
    expect([out, err]).toEqual(["1 object, no mistakes\n", expect.stringMatching(/d\/sub\/; -R/)]);
  });

  it("follows a kustomization, and nothing else in it", async () => {
    const folder = folderWith({
      "top/kustomization.yaml": "resources: [../base, a.yaml]",
      "top/a.yaml": yaml(limit("a")),
      "top/unlisted.yaml": "?",
      "base/kustomization.yml": "kind: Kustomization\nresources: [b.yaml]",
      "base/b.yaml": yaml(limit("b")),
    });
    expect(await check(folder, "-f top")).toMatchObject({
      out: "2 objects, no mistakes\n",
      err: "",
    });
  });

  it.each([
    [
      "kustomization.yaml",
      "namespace: shop\nresources: [a.yaml]",
      "kubectl kustomize d | grapevine",
    ],
    ["kustomization.yaml", "resources: [github.com/a/b]", "which is no local file"],
    ["Chart.yaml", "name: shop", "helm template d | grapevine"],
  ])("is refused if its %s says %j", async (name, text, hint) => {
    const { code, err } = await check(folderWith({ [`d/${name}`]: text, "d/a.yaml": "" }), "-f d");
    expect([code, err]).toEqual([2, expect.stringContaining(hint)]);
  });
});

describe("objects of other systems", () => {
  it("are skipped and counted in one line", async () => {
    const deployment = other("apps/v1", "Deployment");
    const rest = [other("v1", "ServiceAccount"), other("serving.knative.dev/v1", "Service")];
    const folder = folderWith({ "a.yaml": yaml(deployment, limit("a"), deployment, ...rest) });
    expect(await check(folder, "-f a.yaml")).toMatchObject({
      out: "1 object, no mistakes\n",
      err: "grapevine: skipped 4 objects that are not for a mesh: 2 Deployment, 1 ServiceAccount, 1 Service\n",
    });
  });

  it.each([
    ["grapevine.io/v1", "AccessPolicy"],
    ["grapvine.dev/v1", "AccesPolicy"],
    ["gateway.networking.k8s.io/v1", "Route"],
    ["v1", "Servce"],
  ])("do not hide the mistyped %s %s", (apiVersion, kind) => {
    const { problems, skipped } = readPolicyText(yaml(other(apiVersion, kind)), "f");
    expect([problems.length, skipped]).toEqual([1, []]);
  });
});

describe("a stream of JSON values", () => {
  it("has the objects of the same list in YAML", () => {
    const notes = fc.array(fc.string({ unit: fc.constantFrom(...'{}[]"\\ a') }), { minLength: 1 });
    const property = fc.property(
      notes,
      fc.constantFrom(0, 2, "\t"),
      fc.constantFrom("", "\n"),
      (all, indent, gap) => {
        const objects = all.map((note, at) => limit(`l${at}`, 1, note));
        const text = objects.map((object) => JSON.stringify(object, null, indent)).join(gap);
        expect(readPolicyText(text, "f")).toMatchObject({ objects, problems: [] });
      },
    );
    fc.assert(property, { seed: 27 });
  });

  it("has its mistakes reported with their line", () => {
    const text = [limit("a"), limit("b", "many")]
      .map((object) => JSON.stringify(object))
      .join("\n");
    expect(readPolicyText(text, "f").problems).toEqual([
      expect.stringMatching(/^f:2:\d+: spec.limit/),
    ]);
  });
});

it("reports an alias without its anchor instead of throwing", () => {
  expect(readPolicyText("kind: *missing", "f").problems).toEqual([expect.stringMatching(/^f:1:/)]);
});

describe("the agent's configuration", () => {
  it("reads merge keys as if they were written out", () => {
    const read = (...lines: string[]) => {
      const { given, services, problems } = readConfigText(lines.join("\n"), "f");
      const texts = [...given].map(([key, values]) => [key, values.map(({ text }) => text).sort()]);
      return { texts: Object.fromEntries(texts), services, problems };
    };
    const merged = read(
      "x-common: &common { zone: north, name: other }\nx-labels: &labels { a: b, c: old }",
      "name: web-1\n<<: *common\nlabels: { <<: *labels, c: d }",
      "services: [&web { name: web, ports: [{ port: 80 }] }, { <<: *web, name: api }]",
    );
    const plain = read(
      "name: web-1\nzone: north\nlabels: { a: b, c: d }",
      "services: [{ name: web, ports: [{ port: 80 }] }, { name: api, ports: [{ port: 80 }] }]",
    );
    expect([merged, plain.problems]).toEqual([plain, []]);
  });

  it.each([
    ["seed.example", "seed.example:7946"],
    ["10.0.0.1", "10.0.0.1:7946"],
    ["10.0.0.1:1", "10.0.0.1:1"],
    ["fd00::1", "[fd00::1]:7946"],
    ["[fd00::1]", "[fd00::1]:7946"],
  ])("takes the seed %s", (text, address) => expect(readSeed(text)).toBe(address));

  it.each(["7946", "host:", "a b", ""])("refuses the seed %j", (text) => {
    expect(() => readSeed(text)).toThrow(/expects HOST:PORT/);
  });
});

describe("a protection that would be skipped", () => {
  const route = (annotations = {}) => ({
    apiVersion: "gateway.networking.k8s.io/v1",
    kind: "HTTPRoute",
    metadata: { name: "orders", annotations },
    spec: {
      parentRefs: [{ name: "edge" }],
      rules: [{ backendRefs: [{ name: "orders", port: 80 }] }],
    },
  });
  const policy = (spec: object) => ({ ...other("policy.example.org/v1", "TrafficPolicy"), spec });
  const checked = (flags: string, ...objects: object[]) =>
    check(folderWith({ "a.yaml": yaml(...objects) }), `-f a.yaml ${flags}`.trim());

  it.each([
    ["TrafficPolicy", policy({ targetRefs: [{ kind: "HTTPRoute", name: "orders" }] })],
    ["TrafficPolicy", policy({ targetRef: { kind: "Gateway", name: "edge" } })],
    ["TrafficPolicy", policy({ targetSelectors: [{ kind: "Service" }] })],
    ["TrafficPolicy", policy({ targetRefs: [{ name: "orders" }] })],
    ["KongPlugin", other("configuration.konghq.com/v1", "KongPlugin")],
    [
      "KongPlugin",
      { ...route(), metadata: { name: "b", annotations: { "konghq.com/plugins": "key" } } },
    ],
    ["AuthorizationPolicy", other("security.istio.io/v1", "AuthorizationPolicy")],
  ])("is refused without --skip-kind %s: %j", async (kind, object) => {
    const { code, err } = await checked("", route(), object);
    expect([code === 0, err]).toEqual([false, expect.stringContaining(`--skip-kind ${kind}`)]);
    expect(await checked(`--skip-kind ${kind}`, route(), object)).toMatchObject({
      code: 0,
      err: `grapevine: warning: skipped, and so not enforced: 1 ${kind}\n`,
    });
  });

  it("is not an object that targets a workload, and a needless --skip-kind is reported", async () => {
    const scaler = policy({ targetRef: { kind: "Deployment", name: "orders" } });
    const { code, err } = await checked("--skip-kind HTTPRoute", route(), scaler);
    expect([code, err]).toEqual([0, expect.stringContaining("HTTPRoute matches no object")]);
  });

  it.each([
    [{ mtls: { mode: "STRICT" } }, 'an AccessPolicy with from: ["*"]'],
    [
      { mtls: { mode: "PERMISSIVE" }, portLevelMtls: { 80: { mode: "STRICT" } } },
      'an AccessPolicy with from: ["*"]',
    ],
    [{ mtls: { mode: "PERMISSIVE" } }, "nothing"],
  ])("has advice for the PeerAuthentication %j", async (spec, advice) => {
    const { err } = await checked("", {
      ...other("security.istio.io/v1", "PeerAuthentication"),
      spec,
    });
    expect(err).toContain(`instead use ${advice}`);
  });

  it("is reported if it is a tag, an annotation or a file of another format", async () => {
    const annotated = route({ "nginx.ingress.kubernetes.io/auth-url": "x" });
    const text = yaml(limit("a"), annotated).replace("name: a", "name: !env a");
    const { code, err } = await check(folderWith({ "d/a.yaml": text, "d/b.hcl": "" }), "-f d");
    expect(code).toBe(0);
    expect(err).toMatch(/b\.hcl.*a\.yaml:4:9: the tag !env is unknown.*auth-url is not enforced/s);
  });
});
