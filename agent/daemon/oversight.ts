/** Connects the audit, reports and requirements to the running agent. */
import { join } from "node:path";
import { readKeptCertificate } from "../../core/trust/certificate.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { LocalInstance } from "../../core/view.ts";
import type { PolicyStatement } from "../../membership/policies/statement.ts";
import type { MeshNode } from "../../node/mesh-node.ts";
import { Standings } from "../../observe/standing.ts";
import { nameOfMember } from "../../observe/surroundings.ts";
import { rulesOf } from "../../policies/access/rules.ts";
import { hasEnded } from "../../policies/documents/injected-faults.ts";
import type { NodeIdentity } from "../../transport/identity/node-identity.ts";
import { KeyVerifier } from "../../transport/identity/signing.ts";
import { AuditLog } from "../audit/audit-log.ts";
import { Auditor } from "../audit/auditor.ts";
import { checkMesh, Violations } from "../audit/compliance.ts";
import type { Inventory } from "../audit/inventory.ts";
import { decisionsOf, rowsOf, trafficOf } from "../audit/permissions.ts";
import { composeAuditReport } from "../audit/report.ts";
import { fingerprint } from "../audit/usage.ts";
import type { UsageQuestion } from "../audit/usage-search.ts";
import type { WatchSources } from "../observe/mesh-watch.ts";
import { PolicyPage } from "../observe/policy-page.ts";
import { signatureOf } from "../policies/signature.ts";
import type { Queries } from "../queries/queries.ts";
import type { EventBus } from "../telemetry/events.ts";
import type { Log } from "../telemetry/log.ts";
import type { MetricsRegistry } from "../telemetry/metrics.ts";
import { VERSION } from "../version.ts";
import type { AgentParts, Parts } from "./parts.ts";
import { isRevoked } from "./revocations.ts";

type Node = MeshNode<LocalInstance>;
type InventoryParts = Parts<"liveConfig" | "trust" | "clock" | "isRevoked">;

export function openAuditLog(
  dataDir: string,
  log: Log,
  registry: MetricsRegistry,
  { name, id }: NodeIdentity,
): AuditLog {
  const logger = log.component("storage");
  const lost = registry
    .counter("grapevine_audit_lost_total", "Entries of the audit log that could not be written.")
    .with();
  const audit = new AuditLog({
    folder: join(dataDir, "audit"),
    wall: () => Date.now(),
    onLost: () => lost.increment(),
    onFault: (fault) => {
      if (fault === undefined) logger.info("the audit log is being written again");
      else logger.error(`cannot write the audit log: ${fault}; its entries wait in memory`);
    },
  });
  audit.record("agent.started", { name, id, version: VERSION });
  return audit;
}

/** Records the events that concern trust. */
export function auditEvents(events: EventBus, { record }: AuditLog): void {
  events.subscribe(({ type, detail }) => {
    if (type === "certificates.revoked") record(type, { count: Number(detail) });
  });
}

export function openAuditor(
  parts: Parts<"audit" | "config" | "trust" | "log">,
  node: Node,
  queries: Queries,
): Auditor {
  const { audit, config, trust, log } = parts;
  return new Auditor({
    log: audit,
    dataDir: config.dataDir,
    queries,
    signer: () => trust.identity.signer,
    verifier: new KeyVerifier(),
    warn: (text) => log.component("storage").warn(text),
    fingerprintOf: (service: ServiceKey, name) => {
      const policies = node.access.policiesOf(service);
      const policy = policies.find((each) => name.includes(`/${each.name},`));
      const rule = policy && rulesOf(policy).find((each) => each.name === name);
      return rule === undefined ? "" : fingerprint(rule.name, rule.conditions);
    },
  });
}

/** The findings for the requirements in the agent's configuration. */
export function watchRequirements(parts: InventoryParts, node: Node): WatchSources["violations"] {
  const violations = new Violations();
  return (egress) => {
    const { requirements } = parts.liveConfig.current;
    if (requirements.length === 0) return [];
    const results = checkMesh(requirements, inventoryOf(parts, node, egress));
    return violations.findingsOf(results, parts.clock.wall());
  };
}

export function policyPageOf({ policies, journal, watch, auditor }: AgentParts): PolicyPage {
  return new PolicyPage({
    policies,
    versions: journal.versions,
    answers: () => watch.answers(),
    accessRules: async (policy) => {
      const usage = await auditor.totals.gather({ days: 1, namespace: policy.namespace });
      return {
        rules: trafficOf(policy, decisionsOf(rowsOf(usage))),
        uncounted: usage.flatMap(({ agent, totals }) => (typeof totals === "string" ? agent : [])),
      };
    },
  });
}

export function auditSourcesOf(parts: AgentParts) {
  const { watch, auditor, node, trust, clock, dataPlane } = parts;
  const inventory = async () => inventoryOf(parts, node, (await watch.answers()).egress());
  const composeReport = async (question: UsageQuestion) => {
    const [facts, usage] = await Promise.all([inventory(), auditor.totals.gather(question)]);
    const { trustDomain, name: agent } = trust.identity;
    const origin = { ...question, trustDomain, agent, nowMs: clock.wall() };
    return composeAuditReport(origin, facts, usage);
  };
  return { auditor, inventory, composeReport, settled: () => dataPlane.settled() };
}

function inventoryOf(
  parts: InventoryParts,
  node: Node,
  egress: ReadonlyMap<string, string>,
): Inventory {
  const { trust, clock } = parts;
  const view = new Standings(node.view(), parts.isRevoked).currentView();
  const members = [...view.members.values()]
    .filter(({ state }) => state !== "left")
    .map((member) => ({
      name: nameOfMember(member),
      isUp: member.state !== "dead",
      isRevoked: parts.isRevoked(member.id),
      certificate: readKeptCertificate(node.directory.get(member.id)?.certificate),
      egress: member.self
        ? parts.liveConfig.current.egress
        : (egress.get(nameOfMember(member)) ?? ""),
    }));
  return {
    view,
    members: members.sort((one, other) => (one.name < other.name ? -1 : 1)),
    documents: node.policies.documents().filter((document) => !hasEnded(document, clock.wall())),
    // The replica's documents are its statements.
    signatureOf: (document) =>
      signatureOf(document as PolicyStatement, (bytes) => isRevoked(bytes, trust, clock.wall())),
  };
}
