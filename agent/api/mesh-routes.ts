/** The mesh as all agents together see it: what the page, `status` and `top` show. */
import { isLabel } from "../../core/names.ts";
import type { Answers } from "../../observe/answers.ts";
import type { RequestDetail, RequestList, Unheard } from "../../observe/contract.ts";
import { describeUnheard } from "../../observe/format.ts";
import { notALabel } from "../registrations/schema.ts";
import type { LocalNode } from "./node.ts";
import { ApiError } from "./problem.ts";
import { type ApiCall, type Reply, type Route, readServiceKey } from "./route.ts";

/** Clocks of other agents may be ahead. */
const FUTURE_MS = 60_000;
const PROFILE_MS = 300_000;
const DIGITS = /^\d{1,15}$/;

export const MESH_ROUTES: readonly Route[] = [
  ask("/v1/mesh/overview", (answers) => answers.overview()),
  ask("/v1/mesh/verdict", (answers) => ({ ...answers.verdict, unheard: answers.unheard() })),
  ask("/v1/mesh/timeline", (answers) => answers.timeline()),
  ask("/v1/mesh/nodes", (answers) => answers.nodes()),
  ask("/v1/mesh/events", (answers) => answers.changes()),
  ask("/v1/mesh/services/*/*", showService),
  { method: "GET", path: "/v1/mesh/callers", query: ["namespace"], handle: showCallers },
  {
    method: "GET",
    path: "/v1/mesh/profile",
    query: ["lastMs"],
    isPrivate: true,
    handle: showProfile,
  },
  {
    method: "GET",
    path: "/v1/mesh/requests",
    query: ["at", "service", "which"],
    isPrivate: true,
    handle: async (call) => ({ status: 200, body: await findRequests(call) }),
  },
  {
    method: "GET",
    path: "/v1/mesh/requests/*",
    query: ["at"],
    isPrivate: true,
    handle: async (call) => ({ status: 200, body: await showRequest(call) }),
  },
  {
    method: "POST",
    path: "/v1/dashboard/link",
    query: [],
    handle: ({ node }) => ({ status: 200, body: linkOf(node) }),
  },
];

async function showCallers({ node, query }: ApiCall): Promise<Reply> {
  const namespace = query.text("namespace") ?? "";
  if (!isLabel(namespace)) throw new ApiError("invalid_argument", notALabel(namespace));
  return { status: 200, body: await node.callers.list(namespace) };
}

async function showProfile({ node, query }: ApiCall): Promise<Reply> {
  const lastMs = query.text("lastMs") ?? `${PROFILE_MS}`;
  if (!DIGITS.test(lastMs)) throw new ApiError("invalid_argument", "lastMs must be a whole number");
  return { status: 200, body: await node.profiles.collect(Number(lastMs)) };
}

async function findRequests(call: ApiCall): Promise<RequestList> {
  const { node, query } = call;
  const which = query.text("which") ?? "notable";
  if (which !== "notable" && which !== "all") {
    throw new ApiError("invalid_argument", `which must be "notable" or "all", not "${which}"`);
  }
  const service = query.text("service") ?? "";
  const before = readMoment(call) ?? node.wall() + FUTURE_MS;
  return await node.requests.list({ service, isNotable: which === "notable", before });
}

async function showRequest({ node, params: [id = ""] }: ApiCall): Promise<RequestDetail & Unheard> {
  const { detail, ...unheard } = await node.requests.detail(id);
  if (detail !== undefined) return { ...detail, ...unheard };
  const missing = describeUnheard(unheard);
  const message =
    missing === ""
      ? `no agent remembers a request or trace ${id}`
      : `no agent that answered remembers a request or trace ${id}; ${missing}`;
  throw new ApiError("not_found", message, {
    remedy: "the proxy returns the id in grapevine-request-id; agents keep only recent requests",
  });
}

/** Both "" without an admin address. */
function linkOf({ status, sessions }: LocalNode): { address: string; link: string } {
  const { admin } = status().addresses;
  if (admin === "off") return { address: "", link: "" };
  const address = `http://${admin.replace(/^(?:0\.0\.0\.0|\[::\]):/, "localhost:")}/`;
  return { address, link: `${address}login?code=${sessions.newCode()}` };
}

function ask(path: string, show: (answers: Answers, call: ApiCall) => unknown): Route {
  return {
    method: "GET",
    path,
    query: ["at"],
    handle: async (call) => {
      const answers = await call.node.mesh.answers(readMoment(call));
      return { status: 200, body: show(answers, call) };
    },
  };
}

function readMoment({ query }: ApiCall): number | undefined {
  const text = query.text("at");
  if (text === undefined || DIGITS.test(text)) return text === undefined ? undefined : Number(text);
  const message = `at must be a time in Unix milliseconds, not "${text.slice(0, 64)}"`;
  throw new ApiError("invalid_argument", message);
}

function showService(answers: Answers, { params }: ApiCall): unknown {
  const key = readServiceKey(params);
  const detail = answers.service(key);
  if (detail !== undefined) return detail;
  throw new ApiError(
    "not_found",
    `${key} is not offered by any agent and was not called in the last ten minutes`,
    {
      remedy: "list the known services with `grapevine services`",
    },
  );
}
