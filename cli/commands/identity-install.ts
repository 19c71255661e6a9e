/** `grapevine identity install`: puts certificates and lists of roots in force. */
import { resolve } from "node:path";
import type { InstalledRow } from "../../agent/identity/administration.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { CertificateFile } from "../../transport/identity/certificate-file.ts";
import { isoDate } from "../authority.ts";
import { type Call, type Definition, switchFlag } from "../command.ts";
import { type FoundHost, findHost, HOST_FLAGS } from "../host-identity.ts";
import { print, warn } from "../output.ts";
import { formatTable, type TableColumn } from "../text-table.ts";

const ANSWER_TIMEOUT_MS = 60_000;
const COLUMNS: readonly TableColumn<InstalledRow>[] = [
  { title: "NAME", cell: ({ name }) => name },
  { title: "KIND", cell: ({ kind }) => kind },
  { title: "RESULT", cell: ({ result }) => result },
  { title: "WHY", cell: ({ why }) => why },
];

export const command: Definition = {
  summary: "install certificates or a list of roots, on this host or on all",
  details:
    "FILE is written by `grapevine ca sign`, `ca renew` or `ca rotate`. A running agent passes it on: " +
    "each member stores its own certificate, and one that is away gets it when it returns. The exit " +
    "code is 1 if a live member does not use its certificate. Without a running agent, this host's " +
    "certificate goes into the data directory.",
  positionals: [{ name: "FILE", required: true, complete: "file" }],
  flags: [
    ...HOST_FLAGS,
    switchFlag(
      "replace-roots",
      "trust only the roots in FILE, after a theft; the agent must be stopped",
    ),
  ],
  examples: ["grapevine identity install web-17.crt", "grapevine identity install ./ca/roots.json"],
  async run(call) {
    const { readCertificateFile } = await import("../../transport/identity/certificate-file.ts");
    const file = readCertificateFile(resolve(call.terminal.folder, call.positionals[0] ?? ""));
    const host = await findHost(call);
    if (!host.isRunning) return await installHere(call, host, file);
    if (call.values.has("replace-roots")) {
      throw new GrapevineError(
        "conflict",
        "--replace-roots cannot change a running agent; stop it first",
      );
    }
    return await installInMesh(call, file);
  },
};

async function installHere(call: Call, host: FoundHost, file: CertificateFile): Promise<number> {
  const { installOnHost } = await import("../../agent/identity/install.ts");
  const { certificate, isIssuer, roots } = installOnHost(
    host,
    file,
    call.values.has("replace-roots"),
  );
  const { name, peer: id } = certificate;
  const [{ dataDir }, notAfter] = [host, isoDate(certificate.notAfter)];
  const others = file.certificates.length > (isIssuer ? 2 : 1);
  if (others)
    warn(call, "no agent is running here, so the other hosts have not received their certificates");
  return print(
    call,
    { dataDir, name, id, notAfter, isIssuer, roots },
    () =>
      `${dataDir} has the certificate of ${isIssuer ? "the issuer " : ""}${name}, valid until ${notAfter}\nnext: start the agent\n`,
  );
}

async function installInMesh(call: Call, file: CertificateFile): Promise<number> {
  const encoded = (all: readonly Uint8Array[]) =>
    all.map((bytes) => Buffer.from(bytes).toString("base64"));
  const body = { histories: encoded(file.histories), certificates: encoded(file.certificates) };
  if (!call.json) call.terminal.err("waiting for the members to confirm\n");
  const options = { body, timeoutMs: ANSWER_TIMEOUT_MS };
  const result = await call.agent().request("POST", "/v1/certificates", options);
  const { roots, rootsProblem, certificates } = result;
  if (rootsProblem !== "")
    warn(call, `the list of roots is not in force everywhere: ${rootsProblem}`);
  print(call, result, () =>
    certificates.length === 0
      ? `the mesh trusts ${roots.join(", ")}\n`
      : formatTable(certificates, COLUMNS, call.terminal.style),
  );
  const isFailure = certificates.some(
    ({ result }) => result === "refused" || result === "unconfirmed",
  );
  return isFailure || (certificates.length === 0 && rootsProblem !== "") ? 1 : 0;
}
