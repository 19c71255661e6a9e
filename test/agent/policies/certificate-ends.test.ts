/** What Grapevine says about a chain, beside what a TLS client makes of it. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, createServer } from "node:tls";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { validateUpdate } from "../../../agent/policies/broken-updates.ts";
import {
  certificateConditions,
  certificateFindings,
} from "../../../agent/policies/certificate-ends.ts";
import { sealSecret } from "../../../agent/policies/secrets.ts";
import { gatewayWith, listener, object } from "../../policies/gateways/fixture.ts";
import { isMissing } from "../../programs/programs.ts";

const folder = mkdtempSync(join(tmpdir(), "grapevine-chains-"));
afterAll(() => rmSync(folder, { recursive: true }));
const read = (name: string) => readFileSync(join(folder, name), "utf8");
const pemOf = (names: readonly string[]) => names.map((name) => read(`${name}.crt`)).join("");
const openssl = (line: string) =>
  execFileSync("openssl", line.split(" "), { cwd: folder, stdio: "pipe" });
const date = (days: number) =>
  new Date(Date.now() + days * 86_400_000).toISOString().replace(/[-:T]|\.\d+/g, "");

/** "ca-old" is another certificate for the name and key of "ca". */
function issue(name: string, issuer: string, fromDays: number, toDays: number): void {
  const [subject] = name.split("-");
  if (subject === name) {
    const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
    openssl(`req -new ${key} -subj /CN=${name} -out ${name}.csr`);
  }
  const signer = issuer === name ? "-selfsign" : `-cert ${issuer}.crt`;
  const dates = `-startdate ${date(fromDays)} -enddate ${date(toDays)}`;
  writeFileSync(join(folder, "index"), "");
  openssl(
    `ca -batch -notext -config ca.cnf -name own -rand_serial ${signer} -keyfile ${issuer}.key -in ${subject}.csr -out ${name}.crt ${dates}`,
  );
}

async function isAccepted(chain: readonly string[]): Promise<boolean> {
  const path = join(folder, "socket");
  const server = createServer({ cert: pemOf(chain), key: read("leaf.key") }).listen(path);
  await once(server, "listening");
  const client = connect({ path, ca: read("root.crt"), servername: "leaf" });
  const isConnected = await once(client, "secureConnect").then(Boolean, () => false);
  client.destroy();
  await once(server.close(), "close");
  return isConnected;
}

function secretOf(chain: readonly string[]) {
  const stringData = { "tls.crt": pemOf(chain), "tls.key": read("leaf.key") };
  const secret = object("Secret", "tls", {}, { stringData });
  return { ...secret, object: sealSecret(secret.object, []) };
}

describe.skipIf(isMissing("openssl"))("certificates in policies", () => {
  const https = listener("https", { tls: { certificateRefs: [{ name: "tls" }] } });
  const validation = { caCertificateRefs: [{ name: "clients" }] };
  const edge = gatewayWith({ tls: { frontend: { default: { validation } } } }, [https]);

  beforeAll(() => {
    const own = "database=index\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\npolicy=any";
    const rest = "x509_extensions=ca\n[ca]\nbasicConstraints=CA:TRUE\n[any]\ncommonName=supplied";
    writeFileSync(join(folder, "ca.cnf"), `[own]\n${own}\n${rest}\n`);
    issue("root", "root", -400, 900);
    issue("former", "former", -400, -1);
    issue("next", "next", 5, 900);
    issue("root-crossed", "former", -400, -1);
    issue("upper", "root", -400, 800);
    issue("upper-old", "root", -400, -1);
    issue("ca", "upper", -400, 700);
    issue("ca-old", "upper", -400, -1);
    issue("ca-soon", "upper", -400, 20);
    issue("ca-early", "upper", 5, 700);
    issue("leaf", "ca", -1, 89);
  });

  it.each([
    ["leaf ca upper", undefined, ""],
    ["leaf ca-old upper", "critical", "has expired"],
    ["leaf ca upper-old", "critical", "has expired"],
    ["leaf ca-early upper", "critical", "is not valid yet"],
    ["leaf ca-soon upper", "warning", "expires in"],
    ["leaf ca upper former", "warning", "has expired"],
    ["leaf ca upper root-crossed root", "warning", "has expired"],
  ])("judges the chain %s as a client does", async (names, level, state) => {
    const chain = names.split(" ");
    const secret = secretOf(chain);
    const documents = [edge, secret];
    const now = Date.now();
    const title = expect.stringContaining(state);
    expect(certificateFindings(documents, now)).toMatchObject(level ? [{ level, title }] : []);
    const works = await isAccepted(chain);
    expect(works).toBe(level !== "critical");
    expect(certificateConditions(edge, documents, now).length === 0).toBe(works);
    const working = secretOf(["leaf", "ca", "upper"]).object;
    expect(validateUpdate(working, secret.object, now) === undefined).toBe(works);
  });

  it.each([
    ["root next", undefined],
    ["ca ca-old", undefined],
    ["root former", "warning"],
    ["root ca-soon", "warning"],
    ["former next", "critical"],
    ["next", "critical"],
  ])("judges the authorities %s", (names, level) => {
    const data = { "ca.crt": pemOf(names.split(" ")) };
    const bundle = object("ConfigMap", "clients", {}, { data });
    const documents = [edge, bundle];
    expect(certificateFindings(documents, Date.now())).toMatchObject(level ? [{ level }] : []);
    const conditions = certificateConditions(bundle, documents, Date.now());
    expect(conditions).toHaveLength(level === "critical" ? 1 : 0);
  });
});
