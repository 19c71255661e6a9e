/** Routes of the local API for this agent's decision records. */
import type { DecisionRecord } from "../../core/record.ts";
import type { Records } from "../../core/records.ts";
import { ApiError } from "./problem.ts";
import { type ApiCall, type Route, route } from "./route.ts";

const RECORDS_DEFAULT = 20;
/** Limit of records in one response. */
const RECORDS_SHOWN_MAX = 1_000;

export function recordRoutes(records: Records): Route[] {
  const list = ({ query }: ApiCall) =>
    records.last(query.integer("last", 1, RECORDS_SHOWN_MAX, RECORDS_DEFAULT)).map(recordShape);
  return [
    route("GET /v1/requests", list, { query: ["last"] }),
    route("GET /v1/requests/*", (call) => showRecord(records, call)),
  ];
}

/** Programs written for the first release read `notRetried` as `notRepeated`. */
function recordShape(record: DecisionRecord) {
  return { ...record, notRepeated: record.notRetried };
}

function showRecord(records: Records, { params }: ApiCall) {
  const [id = ""] = params;
  const record = records.get(id);
  if (record !== undefined) return recordShape(record);
  throw new ApiError("not_found", `this agent has no record of request "${id.slice(0, 64)}"`, {
    remedy:
      "only the agent that received the request has its record, and only recent records are kept",
  });
}
