/** Returns why a route is not accepted, regardless of its parent. */

import type { Problem } from "../documents/condition.ts";
import { problemsOfRoute } from "../documents/routes.ts";
import { SUPPORTED } from "./filters.ts";
import type { Route } from "./route.ts";

const problems = new WeakMap<object, Problem | undefined>();

/** A status asks once for each parent, and a bridge asks for every status again and again. */
export function validateRoute(route: Route): Problem | undefined {
  const { object } = route.document;
  if (!problems.has(object)) problems.set(object, findProblem(route));
  return problems.get(object);
}

function findProblem(route: Route): Problem | undefined {
  const reason = "UnsupportedValue";
  const [problem] = problemsOfRoute(route.document);
  if (problem !== undefined)
    return { reason, message: `${problem.path.join(".")}: ${problem.message}` };
  const filters = route.rules.flatMap((rule) => [
    ...(rule.filters ?? []),
    ...(rule.backendRefs ?? []).flatMap((ref) => ref.filters ?? []),
  ]);
  const unknown = filters.find(({ type }) => !SUPPORTED.includes(type));
  if (unknown === undefined) return undefined;
  return { reason, message: `the filter ${unknown.type} is not supported; its rule answers 500` };
}
