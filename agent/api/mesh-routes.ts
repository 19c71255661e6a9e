/** The mesh as all agents together see it: what the page, `status` and `top` show. */

import { isLabel } from "../../core/names.ts";
import type { Answers } from "../../observe/answers.ts";
import type { RequestDetail, RequestList, Unheard } from "../../observe/contract.ts";
import { describeUnheard } from "../../observe/format.ts";
import type { CallerSearch } from "../observe/caller-search.ts";
import type { MeshWatch } from "../observe/mesh-watch.ts";
import type { ProfileSearch } from "../observe/profile-search.ts";
import type { RequestSearch } from "../observe/request-search.ts";
import { notALabel } from "../registrations/field-schemas.ts";
import type { Responses, RouteName } from "./contract.ts";
import { ApiError } from "./problem.ts";
import { type ApiCall, type Route, readServiceKey, route } from "./route.ts";

/** Clocks of other agents may be ahead. */
const FUTURE_MS = 60_000;
const PROFILE_MS = 300_000;
const DIGITS = /^\d{1,15}$/;

export function watchRoutes(watch: Pick<MeshWatch, "answers">): Route[] {
  const ask = <Name extends RouteName>(
    name: Name,
    show: (answers: Answers, call: ApiCall) => Responses[Name],
  ) =>
    route(name, async (call) => show(await watch.answers(readMoment(call)), call), {
      query: ["at"],
    });
  return [
    ask("GET /v1/mesh/overview", (answers) => answers.overview()),
    ask("GET /v1/mesh/verdict", (answers) => ({ ...answers.verdict, unheard: answers.unheard() })),
    ask("GET /v1/mesh/timeline", (answers) => answers.timeline()),
    ask("GET /v1/mesh/nodes", (answers) => answers.nodes()),
    ask("GET /v1/mesh/events", (answers) => answers.changes()),
    ask("GET /v1/mesh/services/*/*", showService),
  ];
}

export function callerRoutes(callers: CallerSearch): Route[] {
  return [
    route("GET /v1/mesh/callers", (call) => showCallers(callers, call), { query: ["namespace"] }),
  ];
}

export function profileRoutes(profiles: ProfileSearch): Route[] {
  const options = { query: ["lastMs"], isPrivate: true };
  return [route("GET /v1/mesh/profile", (call) => showProfile(profiles, call), options)];
}

type Requests = Pick<RequestSearch, "list" | "detail">;

export function requestRoutes(requests: Requests, wall: () => number): Route[] {
  return [
    route("GET /v1/mesh/requests", (call) => findRequests(requests, call, wall()), {
      query: ["at", "service", "which"],
      isPrivate: true,
    }),
    route("GET /v1/mesh/requests/*", (call) => showRequest(requests, call), {
      query: ["at"],
      isPrivate: true,
    }),
  ];
}

async function showCallers(callers: CallerSearch, { query }: ApiCall) {
  const namespace = query.text("namespace") ?? "";
  if (!isLabel(namespace)) throw new ApiError("invalid_argument", notALabel(namespace));
  return await callers.list(namespace);
}

async function showProfile(profiles: ProfileSearch, { query }: ApiCall) {
  const lastMs = query.text("lastMs") ?? `${PROFILE_MS}`;
  if (!DIGITS.test(lastMs)) throw new ApiError("invalid_argument", "lastMs must be a whole number");
  return await profiles.collect(Number(lastMs));
}

async function findRequests(
  requests: Requests,
  call: ApiCall,
  nowMs: number,
): Promise<RequestList> {
  const { query } = call;
  const which = query.text("which") ?? "notable";
  if (which !== "notable" && which !== "all") {
    throw new ApiError("invalid_argument", `which must be "notable" or "all", not "${which}"`);
  }
  const service = query.text("service") ?? "";
  const before = readMoment(call) ?? nowMs + FUTURE_MS;
  return await requests.list({ service, isNotable: which === "notable", before });
}

async function showRequest(
  requests: Requests,
  { params: [id = ""] }: ApiCall,
): Promise<RequestDetail & Unheard> {
  const { detail, ...unheard } = await requests.detail(id);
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

function readMoment({ query }: ApiCall): number | undefined {
  const text = query.text("at");
  if (text === undefined || DIGITS.test(text)) return text === undefined ? undefined : Number(text);
  const message = `at must be a time in Unix milliseconds, not "${text.slice(0, 64)}"`;
  throw new ApiError("invalid_argument", message);
}

function showService(answers: Answers, { params }: ApiCall) {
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
