/** `grapevine ca sign`: certifies a key that stays on its host. */
import { resolve } from "node:path";
import type { IssuerLimits } from "../../core/trust/issuer.ts";
import { RIGHTS } from "../../core/trust/patterns.ts";
import {
  authorityDir,
  CA_FLAG,
  GRANT_FLAGS,
  isoDate,
  listFlag,
  outputFlag,
  patternsOf,
  readGrant,
  readTtl,
  ttlFlag,
} from "../authority.ts";
import { type Call, type Definition, usageError, valueFlag } from "../command.ts";
import { formatAge } from "../format.ts";
import { print, warn } from "../output.ts";
import { outputFile } from "../output-file.ts";
import { knownPassphrase } from "../passphrase.ts";
import { rightsRows } from "../rights.ts";
import { columns } from "../text-table.ts";

const ISSUED_TTL_MS = 86_400_000;

export const command: Definition = {
  summary: "sign the request of a host, whose key stays there",
  details:
    "REQUEST is the file of `grapevine identity request`. It only proposes a name; all rights come " +
    "from the flags. With --issuer, the host's agent also enrols and renews other hosts, within the " +
    "limits of the --issuer flags. Neither file is secret.",
  positionals: [{ name: "REQUEST", required: true, complete: "file" }],
  flags: [
    CA_FLAG,
    valueFlag("name", "NAME", "name of the agent; by default, the requested one"),
    ...GRANT_FLAGS,
    ttlFlag("validity period: 90d by default, 7d with --policies"),
    {
      ...listFlag("issuer", "make it an issuer for these names: comma-separated patterns with *"),
      example: "web-*",
    },
    listFlag("issuer-services", "services that it may certify (default: its own)"),
    listFlag("issuer-workloads", "workloads that it may certify (default: --issuer-services)"),
    listFlag("issuer-regions", "regions that it may certify, with * (default: its own)"),
    listFlag("issuer-policies", "policy objects that it may certify (default: none)"),
    listFlag("issuer-gateways", "Gateways that it may certify (default: none)"),
    listFlag("issuer-observe", "observed services that it may certify (default: none)"),
    ttlFlag("validity period of what it signs: 24h by default", "issuer-ttl"),
    outputFlag("file to write, for `grapevine identity install`"),
  ],
  examples: [
    "grapevine ca sign web-17.req --services 'shop/*' -o web-17.crt",
    "grapevine ca sign host-1.req --services 'shop/*' --issuer 'host-*' -o host-1.crt",
  ],
  async run(call) {
    const { terminal, values } = call;
    const grant = readGrant(call);
    const issuer = readLimits(call, grant);
    const files = await import("../../transport/identity/certificate-file.ts");
    const { signRequestedKey } = await import("../../transport/identity/sign.ts");
    const path = outputFile("certificate", values.one("output") ?? "", terminal.folder);
    files.refuseOverwriting(path, "certificates");
    const request = files.readRequestFile(resolve(terminal.folder, call.positionals[0] ?? ""));
    const dir = authorityDir(call);
    const { file, warnings, name, id, serial, notAfter, rights } = signRequestedKey({
      dir,
      passphrase: await knownPassphrase(terminal, dir),
      request,
      subject: { ...grant, name: values.one("name") },
      ttlMs: readTtl(call),
      issuer,
    });
    warn(call, warnings);
    files.writeCertificateFile(path, file);
    const until = isoDate(notAfter);
    const { region } = grant;
    const rows = [
      ...(region === "" ? [] : [["region", region]]),
      ...rightsRows(rights),
      ...limitRows(issuer),
    ];
    return print(
      call,
      { path, name, id, serial, notAfter: until, region, rights, issuer: issuer ?? null },
      () =>
        `signed the certificate of ${name} (${id}), valid until ${until}\n${columns(rows, 140)}\n` +
        `next, on its host: grapevine identity install ${values.one("output")}\n`,
    );
  },
};

function readLimits(call: Call, own: ReturnType<typeof readGrant>): IssuerLimits | undefined {
  const listed = (flag: string) => patternsOf(call.values.one(flag));
  const names = listed("issuer");
  if (names === undefined) {
    const stray = [...call.values.names()].find((flag) => flag.startsWith("issuer-"));
    if (stray !== undefined) throw usageError(`--${stray} needs --issuer`);
    return undefined;
  }
  const services = listed("issuer-services") ?? own.services;
  return {
    names,
    services,
    workloads: listed("issuer-workloads") ?? services,
    regions: listed("issuer-regions") ?? (own.region === "" ? [] : [own.region]),
    policies: listed("issuer-policies") ?? [],
    gateways: listed("issuer-gateways") ?? [],
    observe: listed("issuer-observe") ?? [],
    ttlMsMax: Math.floor(readTtl(call, "issuer-ttl") ?? ISSUED_TTL_MS),
  };
}

function limitRows(limits: IssuerLimits | undefined): string[][] {
  if (limits === undefined) return [];
  const granted = (["names", "regions", ...RIGHTS] as const).filter(
    (what) => limits[what].length > 0,
  );
  return [
    ...granted.map((what) => [`may certify ${what}`, limits[what].join(", ")]),
    ["may certify for", formatAge(limits.ttlMsMax)],
  ];
}
