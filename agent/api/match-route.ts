/** Finds the route of a request to the local API. */
import { closest } from "../../core/schema/closest.ts";
import { ApiError } from "./problem.ts";
import type { Route } from "./route.ts";

/** Finds the route; throws `not_found`, or 405 with `Allow` if the path supports other methods. */
export function matchRoute(
  routes: readonly Route[],
  method: string,
  pathname: string,
): { route: Route; params: readonly string[] } {
  const segments = pathname.split("/");
  const wanted = method === "HEAD" ? "GET" : method;
  const allowed: string[] = [];
  for (const route of routes) {
    const params = matchPath(route.path, segments);
    if (params === undefined) continue;
    if (route.method === wanted) return { route, params: params.map(decodeSegment) };
    allowed.push(...(route.method === "GET" ? ["GET", "HEAD"] : [route.method]));
  }
  if (allowed.length === 0) {
    const meant = closest(
      pathname,
      routes.map((route) => route.path),
    );
    throw new ApiError("not_found", `${pathname.slice(0, 200)} does not exist`, {
      remedy:
        meant === undefined ? "docs/reference/api.md lists the paths" : `did you mean ${meant}?`,
    });
  }
  throw new ApiError("usage", `${pathname} does not support ${method}`, {
    status: 405,
    remedy: `use ${allowed.join(" or ")}`,
    headers: { allow: allowed.join(", ") },
  });
}

function matchPath(pattern: string, segments: readonly string[]): string[] | undefined {
  const parts = pattern.split("/");
  if (parts.length !== segments.length) return undefined;
  const params: string[] = [];
  for (const [at, part] of parts.entries()) {
    const segment = segments[at] ?? "";
    if (part === "*" && segment !== "") params.push(segment);
    else if (part !== segment) return undefined;
  }
  return params;
}

function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    throw new ApiError("invalid_argument", `"${segment}" in the path is not percent-encoded UTF-8`);
  }
}
