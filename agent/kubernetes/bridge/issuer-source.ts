/** Where a bridge gets its certificate as an issuer: from a root in the cluster, or from the operator. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readIssuer } from "../../../core/trust/issuer.ts";
import { signOfflineRequest } from "../../../core/trust/request.ts";
import {
  AUTHORITY_FILE,
  createAuthority,
  openAuthority,
} from "../../../transport/identity/authority.ts";
import {
  type CertificateFile,
  readCertificateFile,
  writeRequestFile,
} from "../../../transport/identity/certificate-file.ts";
import { DELEGATED_FILE, type Delegated } from "../../../transport/identity/ledger.ts";
import { readAuthorityRoots } from "../../../transport/identity/rotation.ts";
import { certifyIssuer } from "../../../transport/identity/sign.ts";
import type { KeySigner } from "../../../transport/identity/signing.ts";
import type { KubernetesApi } from "../../../transport/kubernetes/api.ts";
import { TRUST_MAP } from "../installation.ts";
import type { Labels } from "../objects.ts";
import { Entries } from "./entries.ts";
import type { BridgeSettings } from "./settings.ts";

const AUTHORITY_SECRET = "grapevine-authority";
const DAY_MS = 86_400_000;
const ISSUER_TTL_MS = 90 * DAY_MS;
const EVERYTHING = ["*/*"];
/** Narrower limits would protect nothing: the bridge can read the root's key. */
const LIMITS = {
  names: ["*"],
  regions: ["*"],
  services: EVERYTHING,
  workloads: EVERYTHING,
  policies: EVERYTHING,
  gateways: EVERYTHING,
  observe: EVERYTHING,
  ttlMsMax: DAY_MS,
};

export interface SourceOptions {
  readonly api: KubernetesApi;
  readonly settings: BridgeSettings;
  readonly signer: KeySigner;
  readonly dataDir: string;
}

/** The first bridge creates the authority, unless the cluster has had another root before. */
export async function signWithClusterRoot(options: SourceOptions): Promise<CertificateFile> {
  const { api, settings, signer, dataDir } = options;
  const { namespace, name, trustDomain } = settings;
  const secret = new Entries(api, namespace, "secrets", AUTHORITY_SECRET);
  // In this order, a bridge that has just created both cannot look like a loss.
  const published = await new Entries(api, namespace, "configmaps", TRUST_MAP).read();
  if ((await secret.read()) === undefined) {
    if (published?.["roots"] !== undefined) {
      throw new Error(
        `the Secret ${AUTHORITY_SECRET} is missing; restore it, or start a new mesh by deleting ` +
          `the ConfigMap ${TRUST_MAP} and restarting all agents`,
      );
    }
    const created = inScratchFolder(dataDir, {}, (dir) =>
      readFileSync(createAuthority(dir, trustDomain, undefined).path, "utf8"),
    );
    await secret.create({ [AUTHORITY_FILE]: created });
  }
  const { [DELEGATED_FILE]: _, ...files } = (await secret.read()) ?? {};
  const { file, record } = inScratchFolder(dataDir, files, (dir) => {
    const authority = openAuthority(dir, undefined);
    if (authority.trustDomain !== trustDomain) {
      throw new Error(
        `the Secret ${AUTHORITY_SECRET} is for "${authority.trustDomain}"; set trustDomain to that`,
      );
    }
    const limits = { ...LIMITS, key: signer.id, name };
    const certificates = [certifyIssuer(dir, authority, limits, ISSUER_TTL_MS)];
    const { roots, histories } = readAuthorityRoots(dir);
    const record = readFileSync(join(dir, DELEGATED_FILE), "utf8");
    return { file: { trustDomain, roots, histories, certificates }, record };
  });
  // `ca revoke` needs the issuers' latest certificates.
  await secret.update(DELEGATED_FILE, (ledger) => withoutIssuer(ledger, signer.id) + record);
  return file;
}

function withoutIssuer(ledger: string, key: string): string {
  const lines = ledger.split("\n").filter((line) => line !== "");
  const keyIn = (line: string) =>
    readIssuer(Buffer.from((JSON.parse(line) as Delegated).signed, "base64"))?.key;
  return lines.flatMap((line) => (keyIn(line) === key ? [] : `${line}\n`)).join("");
}

/** Publishes the bridge's request, and returns the operator's answer if there is one. */
export async function askOperator(options: SourceOptions): Promise<CertificateFile | undefined> {
  const { api, settings, signer, dataDir } = options;
  const map = new Entries(api, settings.namespace, "configmaps", TRUST_MAP);
  const [request, answer] = [`${settings.name}.req`, `${settings.name}.crt`];
  const text = inScratchFolder(dataDir, {}, (dir) => {
    writeRequestFile(join(dir, request), signOfflineRequest(settings.name, signer));
    return readFileSync(join(dir, request), "utf8");
  });
  await map.write({ [request]: text });
  const given = (await map.read())?.[answer];
  if (given === undefined) return undefined;
  return inScratchFolder(dataDir, { [answer]: given }, (dir) =>
    readCertificateFile(join(dir, answer)),
  );
}

/** Kubernetes permits no slash in the name of an entry. */
function inScratchFolder<Result>(
  parent: string,
  files: Labels,
  use: (dir: string) => Result,
): Result {
  const dir = mkdtempSync(join(parent, "scratch-"));
  try {
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(join(dir, name), text, { mode: 0o600 });
    }
    return use(dir);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
