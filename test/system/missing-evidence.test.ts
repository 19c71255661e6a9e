/** What hits nothing is not shown as success, and what is not known is not shown as fine. */
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Report } from "../../agent/audit/report.ts";
import { OPERATOR, TrustedHosts, until } from "./trusted-hosts.ts";

const hosts = new TrustedHosts();
afterAll(() => hosts[Symbol.asyncDispose]());
const join = `--join ${hosts.addressOf("main")}`;

beforeAll(async () => {
  await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
  await hosts.certify("main", "--any-service --policies */* --gateways */* --ttl 1d");
});

async function apply(...objects: object[]): Promise<string> {
  writeFileSync(hosts.pathOf("objects.json"), JSON.stringify(objects));
  const { code, text } = await hosts.attempt("main", "policy apply -f objects.json");
  expect(code, text).toBe(0);
  return text;
}

function own(kind: string, namespace: string, spec: object) {
  return { apiVersion: "grapevine.dev/v1", kind, metadata: { name: "all", namespace }, spec };
}

it("a report is incomplete once a host is retired, also on an agent that never met it", async () => {
  await hosts.certify("retired", "--any-service", join);
  await hosts.serve("retired");
  await apply(own("AccessPolicy", "shop", { allow: [{ from: ["node:main", "shop/idle"] }] }));
  await until(
    "a call",
    () => hosts.call("main"),
    (result) => result === "200 retired",
  );
  expect(await hosts.get<Report>("main", "/v1/report")).toMatchObject({ isComplete: true });
  await hosts.stop("retired");
  await until(
    "it can be forgotten",
    () => hosts.attempt("main", "forget retired"),
    ({ code }) => code === 0,
  );
  await hosts.stop("main");
  await hosts.start("main");
  await hosts.certify("late", "--any-service", join);
  const isAnswered = ({ evidence }: Report) =>
    evidence.some(({ agent, since }) => agent === "main" && since !== "");
  const report = await until(
    "main answers",
    () => hosts.get<Report>("late", "/v1/report"),
    isAnswered,
  );
  expect(report).toMatchObject({ isComplete: false, unused: [{ from: "shop/idle" }] });
  expect((await hosts.attempt("main", "access suggest shop")).text).toContain(
    "on retired are unknown",
  );
});

it("a policy for a namespace without services says so", async () => {
  const policies = [
    own("AccessPolicy", "shpo", { allow: [{ from: ["shop/web"] }] }),
    own("DataPolicy", "shpo", { regions: ["eu-*"] }),
  ];
  expect((await apply(...policies)).match(/warning: .*namespace shpo/g)).toHaveLength(2);
  expect((await hosts.run("main", "policy get")).match(/shpo.*TargetNotFound/g)).toHaveLength(2);
  const report = await hosts.attempt("main", "report --namespace shpo --section unused");
  expect(report.text).toContain("shpo has no service");
  await apply({
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "web", namespace: "shpo" },
    spec: { ports: [{ port: 80 }] },
  });
  expect(await hosts.run("main", "policy get")).not.toMatch(/shpo.*TargetNotFound/);
});

it("commands that change nothing say so", async () => {
  await hosts.serve("main");
  const said = async (line: string) => (await hosts.attempt("main", line)).text;
  expect(await said("policy delete accesspolicy/al --namespace shop")).toContain(
    "nothing was deleted",
  );
  expect(await said("maintenance off shop/wep --instance a")).not.toContain("back in service");
  expect(await said("policy check -f objects.json --replay")).toContain("no recent requests");
  await hosts.run("main", "maintenance on");
  expect(await said("maintenance off shop/web")).toContain("still in maintenance: this host");
  const ended = async () => JSON.parse(await hosts.run("main", "maintenance off --json"));
  expect([await ended(), await ended()]).toMatchObject([
    { wasInMaintenance: true },
    { wasInMaintenance: false },
  ]);
  for (const line of [
    "deregister shop/wep --instance a",
    "forget nobody",
    "workload remove shop/wep",
    "maintenance on shop/wep --instance a",
  ]) {
    expect((await hosts.attempt("main", line)).code, line).toBe(1);
  }
});

it("the end of a Gateway's certificate is a finding, well before and after", async () => {
  const listeners = [
    { name: "https", port: 8443, protocol: "HTTPS", tls: { certificateRefs: [{ name: "tls" }] } },
  ];
  await apply({
    apiVersion: "gateway.networking.k8s.io/v1",
    kind: "Gateway",
    metadata: { name: "edge" },
    spec: { gatewayClassName: "grapevine", listeners },
  });
  const install = async (fromDays: number, toDays: number) => {
    const stringData = createCertificate(fromDays, toDays);
    await apply({
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "tls" },
      type: "kubernetes.io/tls",
      stringData,
    });
  };
  const untilFindings = (isRight: (findings: string) => boolean) =>
    until("the verdict follows", () => hosts.findings("main"), isRight);
  await install(-91, -1);
  await untilFindings((text) => text.includes("certificate of Gateway default/edge has expired"));
  expect(await hosts.run("main", "policy get")).toContain("CertificateExpired");
  await install(-70, 20);
  await untilFindings((text) => text.includes("certificate of Gateway default/edge expires in"));
  await install(-1, 89);
  await untilFindings((text) => !text.includes("certificate of Gateway default/edge"));
});

/** Only `openssl ca` takes dates in all versions. */
function createCertificate(fromDays: number, toDays: number) {
  const openssl = (line: string) =>
    execFileSync("openssl", line.split(" "), { cwd: hosts.pathOf("."), stdio: "pipe" });
  const date = (days: number) =>
    new Date(Date.now() + days * 86_400_000).toISOString().replace(/[-:T]|\.\d+/g, "");
  const settings = [
    "database=index",
    "serial=serial",
    "new_certs_dir=.",
    "default_md=sha256",
    "policy=any",
  ];
  writeFileSync(
    hosts.pathOf("ca.cnf"),
    `[own]\n${settings.join("\n")}\n[any]\ncommonName=supplied\n`,
  );
  writeFileSync(hosts.pathOf("index"), "");
  openssl(
    "req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.test -keyout tls.key -out tls.csr",
  );
  openssl(
    `ca -batch -notext -config ca.cnf -name own -rand_serial -selfsign -keyfile tls.key -in tls.csr -out tls.crt -startdate ${date(fromDays)} -enddate ${date(toDays)}`,
  );
  const read = (name: string) => readFileSync(hosts.pathOf(name), "utf8");
  return { "tls.crt": read("tls.crt"), "tls.key": read("tls.key") };
}

it.each(["restored", "lost"])(
  "a report is incomplete once a data directory is %s",
  async (fate) => {
    await using mesh = new TrustedHosts();
    const args = `--identity web.id --join ${mesh.addressOf("main")}`;
    await mesh.run(OPERATOR, "ca init ./ca --trust-domain example.org");
    await mesh.run(OPERATOR, "ca issue --ca ./ca --name web --any-service -o web.id");
    await mesh.certify("main", "--any-service --policies */*");
    const policy = own("AccessPolicy", "shop", { allow: [{ from: ["node:main", "shop/idle"] }] });
    writeFileSync(mesh.pathOf("policy.json"), JSON.stringify(policy));
    await mesh.run("main", "policy apply -f policy.json");
    const reportOn = (host: string) =>
      until(
        "both agents answer",
        () => mesh.get<Report>(host, "/v1/report"),
        ({ evidence }) => evidence.filter(({ since }) => since !== "").length === 2,
      );
    await mesh.start("web", args);
    await reportOn("main");
    await mesh.stop("web");
    mesh.copy("web.data", "backup");
    await mesh.start("web", args);
    await mesh.serve("web");
    await until(
      "a call",
      () => mesh.call("main"),
      (result) => result === "200 web",
    );
    for (const host of ["main", "web"]) expect((await reportOn(host)).isComplete).toBe(true);

    await mesh.stop("web");
    if (fate === "restored") mesh.copy("backup", "web.data");
    else rmSync(mesh.pathOf("web.data"), { recursive: true });
    await mesh.start("web", args);
    for (const host of ["main", "web"]) expect((await reportOn(host)).isComplete).toBe(false);
    expect((await reportOn("main")).unused).toMatchObject([{ from: "shop/idle" }]);
  },
);
