/** The route of the local API that lists whose calls are captured. */
import type { Route } from "./route.ts";

export const CAPTURE_ROUTES: readonly Route[] = [
  {
    method: "GET",
    path: "/v1/capture",
    query: [],
    isPrivate: true,
    handle: ({ node }) => ({ status: 200, body: node.capture() }),
  },
];
