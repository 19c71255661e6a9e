/** Records the commands of the local API in the audit log. */
import type { RecordEntry } from "../audit/entry.ts";
import { problemDocument } from "./problem.ts";
import type { ApiCall, Reply, Route } from "./route.ts";

/** Bodies may hold secrets, and the path of a refused command any text, so neither is recorded. */
export async function handleAudited(
  route: Route,
  call: ApiCall,
  record: RecordEntry,
): Promise<Reply> {
  if (route.method === "GET" || route.isUnaudited === true) return await route.handle(call);
  const name = `${route.method} ${route.path}`;
  try {
    const reply = await route.handle(call);
    const target = call.params.length === 0 ? {} : { target: call.params.join("/") };
    record("command", { route: name, status: reply.status, ...target });
    return reply;
  } catch (error) {
    record("command", { route: name, status: problemDocument(error).status });
    throw error;
  }
}
