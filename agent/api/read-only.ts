/** Serves the read-only part of the API over TCP, to anyone who can reach the admin address. */
import type { Answer } from "../telemetry/admin.ts";
import { matchRoute } from "./match-route.ts";
import { ApiError, problemDocument } from "./problem.ts";
import { QueryParameters } from "./query.ts";
import type { Route } from "./route.ts";

/** `isTrusted`: whether individual requests may be shown, too. */
export async function answerReadOnly(
  routes: readonly Route[],
  url: URL,
  isTrusted: boolean,
): Promise<Answer> {
  try {
    const { route, params } = matchRoute(routes, "GET", url.pathname);
    if (route.isPrivate === true && !isTrusted) {
      const message = "this browser may not see individual requests";
      const remedy =
        "run `grapevine dashboard` on this agent's host and open the link that it prints";
      throw new ApiError("forbidden", message, { remedy });
    }
    const query = new QueryParameters(url.searchParams, route.query);
    const { status, body } = await route.handle({ params, query, body: undefined });
    return { status, type: "application/json", body: `${JSON.stringify(body)}\n` };
  } catch (error) {
    const document = problemDocument(error);
    const body = `${JSON.stringify(document)}\n`;
    return { status: document.status, type: "application/problem+json", body };
  }
}
