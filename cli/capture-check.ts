/** The line of `grapevine check` about the pods or containers of this host. */

import type { AgentClient } from "../agent/api/agent-client.ts";
import { GrapevineError } from "../core/errors.ts";
import { listNames, plural } from "../observe/format.ts";
import type { HostCheck } from "./host-checks.ts";

export async function checkCapture(agent: AgentClient): Promise<HostCheck[]> {
  const report = await agent.get("/v1/capture").catch((error: unknown) => {
    // Agents of earlier releases lack the route.
    if (error instanceof GrapevineError && error.short === "not_found") return undefined;
    throw error;
  });
  if (report === undefined || report.source === "off") return [];
  const { source, problem } = report;
  const namespaces = report.namespaces.filter(({ state }) => state !== "excluded");
  const noun = source === "kubernetes" ? "pod" : source === "host" ? "host" : "container";
  const others = namespaces.filter(({ state }) => state !== "captured").map(({ name }) => name);
  const found = [
    `${plural(namespaces.length - others.length, noun)} captured`,
    others.length === 0 ? "" : `not ${listNames(others)}`,
    problem,
  ].filter((part) => part !== "");
  const ok = found.length === 1;
  const fix = ok ? "" : "`grapevine capture list` says why";
  return [{ ok, name: "capture", found: found.join("; "), fix }];
}
