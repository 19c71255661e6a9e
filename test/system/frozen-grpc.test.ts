/** Streams of grpc-js through two agents, while one of the four processes is stopped. */
import type { ChildProcess } from "node:child_process";
import { status } from "@grpc/grpc-js";
import { expect, it } from "vitest";
import { firstMessage, Workplace } from "../../bench/harness/processes.ts";
import { AgentPair } from "../integration/agent-pair.ts";
import type { Report } from "./grpc-peer.ts";

const PEER = new URL("grpc-peer.ts", import.meta.url);

async function openStream(place: Workplace, agents: AgentPair, service: string) {
  const server = place.fork(PEER, [], { execArgv: [] });
  const { port } = await firstMessage<{ port: number }>(server);
  const forward = await agents.offer(service, port, "grpc");
  const client = place.fork(PEER, [String(forward)], { execArgv: [] });
  expect(await firstMessage(client)).toEqual({ event: "open" });
  return { server, client };
}

/** Returns what `witness` reports while `frozen` is stopped. */
async function freeze(frozen: ChildProcess, witness: ChildProcess): Promise<Report> {
  const report = firstMessage<Report>(witness);
  frozen.kill("SIGSTOP");
  try {
    return await report;
  } finally {
    frozen.kill("SIGCONT");
  }
}

it.concurrent("a stream ends if its instance or its client freezes, and a quiet one lives on", async () => {
  await using place = new Workplace();
  await using agents = await AgentPair.start();
  const quiet = await openStream(place, agents, "quiet");
  const next = firstMessage(quiet.client);
  const one = await openStream(place, agents, "one");
  const other = await openStream(place, agents, "other");
  const [atClient, atServer] = await Promise.all([
    freeze(one.server, one.client),
    freeze(other.client, other.server),
  ]);
  expect(atClient).toEqual({
    code: status.UNAVAILABLE,
    details: expect.stringContaining("no sign of life"),
  });
  expect(atServer).toEqual({ event: "canceled" });
  quiet.client.send("still there");
  expect(await next).toEqual({ event: "still there" });
});

it.concurrent("a stream ends if the instance's agent freezes", async () => {
  await using place = new Workplace();
  await using agents = await AgentPair.start();
  const { client } = await openStream(place, agents, "chat");
  const [far] = agents.both;
  expect(await freeze(far.child, client)).toMatchObject({ code: status.UNAVAILABLE });
});
