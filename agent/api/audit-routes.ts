/** Routes of the local API for the audit log, reports and requirements. */

import { isLabel } from "../../core/names.ts";
import { describeProblem, pathText } from "../../core/schema/problem.ts";
import { problemsOfRequirements, type Requirements } from "../../policies/requirements/schema.ts";
import type { Auditor } from "../audit/auditor.ts";
import { checkMesh } from "../audit/compliance.ts";
import type { Inventory } from "../audit/inventory.ts";
import type { Report } from "../audit/report.ts";
import { USAGE_DAYS_MAX } from "../audit/usage.ts";
import type { UsageQuestion } from "../audit/usage-search.ts";
import { notALabel } from "../registrations/field-schemas.ts";
import { ApiError, invalidBody } from "./problem.ts";
import { type ApiCall, type Route, route } from "./route.ts";

interface Sources {
  readonly auditor: Auditor;
  readonly inventory: () => Promise<Inventory>;
  readonly composeReport: (question: UsageQuestion) => Promise<Report>;
  /** Resolves once the data threads have reported what they know. */
  readonly settled: () => Promise<void>;
}

export function auditRoutes(sources: Sources): Route[] {
  const { auditor } = sources;
  return [
    route("GET /v1/audit/verification", () => auditor.verify()),
    route("GET /v1/audit/heads/*", ({ params }) => auditor.headsOf(params[0] ?? "")),
    route("POST /v1/audit/heads", () => publish(sources), { isUnaudited: true }),
    route("GET /v1/report", (call) => report(sources, call), { query: ["namespace", "days"] }),
    route("POST /v1/requirements/check", (call) => check(sources, call), { isUnaudited: true }),
  ];
}

async function publish({ auditor, settled }: Sources) {
  // The head covers the denials that data threads have not reported yet.
  await settled();
  return await auditor.publish();
}

async function check({ inventory }: Sources, { body }: ApiCall) {
  const problems = problemsOfRequirements(body).map((problem) => {
    return { path: pathText(problem.path), message: describeProblem(problem) };
  });
  if (problems.length > 0) throw invalidBody(problems);
  return checkMesh((body as Requirements).rules, await inventory());
}

async function report({ composeReport }: Sources, { query }: ApiCall) {
  const namespace = query.text("namespace");
  if (namespace !== undefined && !isLabel(namespace)) {
    throw new ApiError("invalid_argument", notALabel(namespace));
  }
  const days = query.integer("days", 1, USAGE_DAYS_MAX, USAGE_DAYS_MAX);
  return await composeReport({ namespace: namespace ?? "", days });
}
