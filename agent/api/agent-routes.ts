/** Routes of the local API for the agent itself. */
import { object } from "../../core/schema/schema.ts";
import type { CaptureReport } from "../capture/wanted.ts";
import type { Reloaded } from "./contract.ts";
import { type ApiCall, type Route, readBody, route } from "./route.ts";
import type { Sessions } from "./sessions.ts";
import type { NodeStatus } from "./status.ts";

const EMPTY = object({});

interface Sources {
  readonly status: () => NodeStatus;
  readonly captureReport: () => CaptureReport;
  /** Resolves once the mesh is notified. The process exits after the response. */
  readonly leave: () => Promise<unknown>;
  readonly reload: () => Promise<Reloaded>;
  readonly sessions: Sessions;
}

export function agentRoutes(sources: Sources): Route[] {
  const leave = async ({ body = {} }: ApiCall) => {
    readBody(EMPTY, body);
    await sources.leave();
    return { left: true } as const;
  };
  const reload = ({ body = {} }: ApiCall) => {
    readBody(EMPTY, body);
    return sources.reload();
  };
  return [
    route("GET /v1/status", sources.status, { isImmediate: true }),
    route("GET /v1/capture", sources.captureReport, { isPrivate: true }),
    route("POST /v1/leave", leave, { isImmediate: true }),
    route("POST /v1/reload", reload),
    route("POST /v1/dashboard/link", () => linkOf(sources)),
  ];
}

function linkOf({ status, sessions }: Sources) {
  const { admin } = status().addresses;
  if (admin === "off") return { address: "", link: "" };
  const address = `http://${admin.replace(/^(?:0\.0\.0\.0|\[::\]):/, "localhost:")}/`;
  return { address, link: `${address}login?code=${sessions.newCode()}` };
}
