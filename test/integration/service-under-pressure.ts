/** A service behind agents, for tests that put both under pressure. */
import type * as http from "node:http";
import { connect, type Socket } from "node:net";
import { expect } from "vitest";
import { type AgentProcess, type Answer, type Fleet, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";

export function raw(agent: AgentProcess): Socket {
  const [host = "", port] = agent.proxy.split(":");
  return connect({ host, port: Number(port) }).on("error", () => {});
}

export async function offer(
  fleet: Fleet,
  agent: AgentProcess,
  handler: http.RequestListener,
  name = "web",
): Promise<void> {
  const port = await fleet.server(handler);
  await fleet.api(agent, "PUT", `/v1/services/default/${name}/${agent.name}`, {
    ports: [{ port }],
  });
}

export function served(agent: AgentProcess, url = "http://web.mesh/") {
  return eventually(
    `${url} is served`,
    15_000,
    () => get(agent, url).catch((): Answer => ({ status: 0, headers: {}, text: "" })),
    ({ status }) => status === 200,
  );
}

/** Two agents; the second offers web. */
export async function pair(fleet: Fleet, handler: http.RequestListener) {
  const a = await fleet.agent("a");
  const b = await fleet.agent("b", { join: a.bind });
  await offer(fleet, b, handler);
  await served(a);
  return [a, b] as const;
}

function median(values: readonly number[]): number {
  return [...values].sort((left, right) => left - right)[values.length >> 1] ?? 0;
}

/** The median duration of several requests, which must all succeed. */
export async function latencyMs(agent: AgentProcess, count = 30): Promise<number> {
  const times: number[] = [];
  for (let at = 0; at < count; at += 1) {
    const startedAt = performance.now();
    expect((await get(agent, "http://web.mesh/")).status).toBe(200);
    times.push(performance.now() - startedAt);
  }
  return median(times);
}
