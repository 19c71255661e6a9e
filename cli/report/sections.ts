/** The tables of a report, in the order in which an auditor reads them. */
import type { Report } from "../../agent/audit/report.ts";
import { listNames } from "../../observe/format.ts";

export type Value = string | number | boolean | readonly string[];
export type Row = Readonly<Record<string, Value>>;

type SectionName = {
  [Key in keyof Report]: Report[Key] extends readonly object[] ? Key : never;
}[keyof Report];

interface Layout<Name extends SectionName> {
  readonly title: string;
  readonly note: string;
  /** The heading of each field. */
  readonly columns: Partial<Record<keyof Report[Name][number], string>>;
}

const PERMISSION = { service: "Service", from: "Caller", only: "Only", rule: "Rule" };

const LAYOUTS: { readonly [Name in SectionName]: Layout<Name> } = {
  unprotected: {
    title: "Unprotected services",
    note: "Every member of the mesh may call these.",
    columns: { service: "Service", reason: "Reason", callers: "Called by" },
  },
  unused: {
    title: "Unused permissions",
    note: "These admitted no request in the period. A rule is counted from when it was enforced.",
    columns: { ...PERMISSION, changedAt: "Policy last changed" },
  },
  permissions: {
    title: "Who may call what",
    note: "A request is admitted if it matches an allow and no deny. It counts for the first rule that decides it.",
    columns: {
      ...PERMISSION,
      action: "Action",
      enforced: "Enforced",
      requests: "Requests",
      lastUsed: "Last used",
    },
  },
  calls: {
    title: "Who called what",
    note: "Sent: as the callers' agents counted requests and connections, without actor calls. The others: attempts, as the instances' agents judged them where an AccessPolicy applies.",
    columns: {
      service: "Service",
      caller: "Caller",
      sent: "Sent",
      admitted: "Admitted",
      refused: "Refused",
      wouldRefuse: "Refused by a dry run",
      lastCall: "Last call",
    },
  },
  regions: {
    title: "Regions",
    note: "Where instances run now, by the certificates of their agents.",
    columns: {
      service: "Service",
      regions: "Regions",
      restrictedTo: "Restricted to",
      agents: "Agents",
    },
  },
  egress: {
    title: "Egress",
    note: "Servers outside the mesh that are declared, or that the proxy was asked for, also in vain. Programs that bypass the proxy are not seen.",
    columns: { host: "Host", declaredBy: "Declared by", callers: "Callers", requests: "Requests" },
  },
  certificates: {
    title: "Certificates",
    note: "Of all members, with what each may offer, call as, sign, serve and observe.",
    columns: {
      agent: "Agent",
      serial: "Serial",
      region: "Region",
      notBefore: "From",
      notAfter: "Until",
      revoked: "Revoked",
      services: "Services",
      workloads: "Workloads",
      policies: "Policies",
      gateways: "Gateways",
      observe: "Observe",
    },
  },
  signers: {
    title: "Signers",
    note: "Of the policies in force. An object stays in force when its signer is revoked.",
    columns: {
      policy: "Policy",
      revision: "Revision",
      signer: "Signer",
      signedAt: "Signed",
      signerRevoked: "Signer revoked",
      acceptedBy: "Applied on",
    },
  },
  evidence: {
    title: "Evidence",
    note: "Each agent keeps its own totals. Those of a host that has been removed from the mesh are gone, and it is listed here.",
    columns: {
      agent: "Agent",
      since: "Counts since",
      days: "Days",
      egress: "Egress",
      problem: "Missing because",
    },
  },
};

export const SECTION_NAMES = Object.keys(LAYOUTS) as readonly SectionName[];

export interface Section {
  readonly name: string;
  readonly title: string;
  readonly note: string;
  readonly columns: Readonly<Record<string, string>>;
  readonly rows: readonly Row[];
}

export function sectionsOf(report: Report): readonly Section[] {
  return SECTION_NAMES.map((name) => {
    return { name, ...LAYOUTS[name], rows: report[name] as readonly object[] as readonly Row[] };
  });
}

/** Says what the evidence covers, and what it does not. */
export function describePeriod({ period, evidence }: Report): string {
  const { from, allSince, until } = period;
  const later = allSince === from ? "" : ` Some agents have counted only since ${allSince}.`;
  const missing = evidence.filter(({ problem }) => problem !== "").map(({ agent }) => agent);
  const gaps =
    missing.length === 0
      ? ""
      : ` Totals of ${listNames([...new Set(missing)])} are missing, so a permission may wrongly appear unused.`;
  return `The evidence covers ${from} to ${until}.${later}${gaps}`;
}

export function textOf(value: Value | undefined): string {
  if (typeof value === "boolean") return value ? "yes" : "no";
  return typeof value === "object" ? value.join(", ") : String(value ?? "");
}
