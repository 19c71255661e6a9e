/** Routes of the local API for the audit log, reports and requirements. */
import { isLabel } from "../../core/names.ts";
import { describeProblem, pathText } from "../../core/schema/problem.ts";
import { problemsOfRequirements, type Requirements } from "../../policies/requirements/schema.ts";
import { USAGE_DAYS_MAX } from "../audit/usage.ts";
import { notALabel } from "../registrations/schema.ts";
import { ApiError, invalidBody } from "./problem.ts";
import type { ApiCall, Route } from "./route.ts";

export const AUDIT_ROUTES: readonly Route[] = [
  route("GET", "/v1/audit/verification", ({ node }) => node.audit.verify()),
  route("GET", "/v1/audit/heads/*", ({ node, params }) => node.audit.headsOf(params[0] ?? "")),
  route("POST", "/v1/audit/heads", publish),
  route("GET", "/v1/report", report, ["namespace", "days"]),
  route("POST", "/v1/requirements/check", check),
];

function route(
  method: Route["method"],
  path: string,
  answer: (call: ApiCall) => Promise<unknown>,
  query: readonly string[] = [],
): Route {
  const handle = async (call: ApiCall) => ({ status: 200, body: await answer(call) });
  return { method, path, query, isUnaudited: true, handle };
}

async function publish({ node }: ApiCall): Promise<unknown> {
  // The head covers the denials that data threads have not reported yet.
  await node.settled();
  return await node.audit.publish();
}

async function check({ node, body }: ApiCall): Promise<unknown> {
  const problems = problemsOfRequirements(body).map((problem) => {
    return { path: pathText(problem.path), message: describeProblem(problem) };
  });
  if (problems.length > 0) throw invalidBody(problems);
  return await node.checkRequirements((body as Requirements).rules);
}

async function report({ node, query }: ApiCall): Promise<unknown> {
  const namespace = query.text("namespace");
  if (namespace !== undefined && !isLabel(namespace)) {
    throw new ApiError("invalid_argument", notALabel(namespace));
  }
  const days = query.integer("days", 1, USAGE_DAYS_MAX, USAGE_DAYS_MAX);
  return await node.auditReport({ namespace: namespace ?? "", days });
}
