/** The machines of a run of enrolment and rotation, as they are before it begins. */
import type { Random, Signer } from "../../core/seams.ts";
import { type CertificateFields, issueDelegated } from "../../core/trust/certificate.ts";
import { renewalProver } from "../../membership/trust/attestor.ts";
import { WALL_START } from "../engine/local-clock.ts";
import { type Authority, INVITED, ISSUED_TTL_MS, TRUST_DOMAIN } from "./authority.ts";
import type { Machine, Role } from "./machine.ts";

const CLOCK_OFFSET_MS_MAX = 2_000;
export const REVOKED_NAME = "web-revoked";
const STOLEN_NAME = "db-stolen";

export interface Cast {
  readonly machines: readonly Machine[];
  /** The serial of the single-use invite. */
  readonly singleUse: string;
}

export function createCast(
  authority: Authority,
  keyOf: (label: string) => Signer,
  random: Random,
): Cast {
  const machines: Machine[] = [];
  const add = (label: string, role: Role, name = label) => {
    const machine = createMachine(machines.length, label, role, keyOf(label), authority, random);
    machine.wish = { name, isNameRequired: role !== "invited" };
    machines.push(machine);
    return machine;
  };
  for (const name of ["issuer-1", "issuer-2", "db-1", "db-2"]) {
    const { disk, signer, role } = add(name, name.startsWith("db") ? "certified" : "issuer");
    const issuer = role === "issuer" ? authority.certifyIssuer(signer.id, name) : undefined;
    disk.credentials = { certificate: authority.certify(signer.id, name), issuer, histories: [] };
  }
  const [first] = machines as [Machine];
  const reusable = authority.invite();
  const single = authority.invite({ issuer: first.signer.id });
  const invite = (machine: Machine, { proverFor } = reusable, secret?: Signer) => {
    machine.prover = proverFor(machine.signer.id, secret);
  };
  for (const at of [1, 2, 3]) invite(add(`invited ${at}`, "invited", "web-1"));
  for (const at of [1, 2, 3]) invite(add(`rival ${at}`, "rival", `web-rival-${at}`), single);
  invite(add("revoked", "revoked", REVOKED_NAME));
  invite(add("beyond its invite's names", "intruder", "cache-1"));
  invite(add("without the secret", "intruder", "web-thief"), reusable, keyOf("a guess"));
  invite(
    add("with an expired invite", "intruder", "web-late"),
    authority.invite({ notAfter: WALL_START - 10_000 }),
  );
  const withdrawn = authority.invite();
  invite(add("with a revoked invite", "intruder", "web-withdrawn"), withdrawn);
  const revocations = authority.revoke(withdrawn.serial);
  for (const { disk } of machines) disk.revocations = revocations;
  const copied = forge(first, { peer: keyOf("a member").id, name: "web-copied" });
  add("with another's certificate", "intruder", "web-copied").prover = renewalProver(copied);
  const rogue = add("with a stolen issuer's key", "intruder", "db-1");
  const certificate = forge(first, { peer: rogue.signer.id, name: "db-1", services: ["*/*"] });
  rogue.disk.credentials = { certificate, issuer: undefined, histories: [] };
  rogue.isLawless = true;
  const stolen = add(STOLEN_NAME, "stolen");
  const firstCertificate = authority.certify(stolen.signer.id, STOLEN_NAME);
  stolen.disk.credentials = { certificate: firstCertificate, issuer: undefined, histories: [] };
  stolen.isLawless = true;
  return { machines, singleUse: single.serial };
}

/** Signs with an issuer's key, but without its checks. */
function forge(
  { disk, signer }: Machine,
  subject: Pick<CertificateFields, "peer" | "name"> & Partial<CertificateFields>,
): Uint8Array {
  const validity = {
    notBefore: WALL_START,
    notAfter: WALL_START + ISSUED_TTL_MS,
    serial: "f0",
    origin: "f1",
    grantedAt: WALL_START,
  };
  const { services, region } = INVITED;
  const fields = {
    trustDomain: TRUST_DOMAIN,
    zone: "",
    region,
    services,
    workloads: [],
    ...validity,
    ...subject,
  };
  return issueDelegated(fields, disk.credentials.issuer as Uint8Array, signer);
}

function createMachine(
  index: number,
  label: string,
  role: Role,
  signer: Signer,
  { roots }: Authority,
  random: Random,
): Machine {
  return {
    index,
    label,
    role,
    signer,
    address: `10.0.0.${index + 1}:794`,
    clock: { offsetMs: random.below(CLOCK_OFFSET_MS_MAX), driftPpm: random.below(200) - 100 },
    disk: {
      anchors: roots,
      credentials: { certificate: undefined, issuer: undefined, histories: [] },
      held: [],
      enrolments: [],
      revocations: [],
      peers: new Map(),
      isFull: false,
    },
    wish: { name: label, isNameRequired: true },
    prover: undefined,
    agent: undefined,
    starts: 0,
  };
}
