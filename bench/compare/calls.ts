/** Actor calls between programs that `connect()` to two agents, beside Moleculer. */
import { Fleet } from "../../test/support/fleet.ts";
import { Workplace } from "../harness/processes.ts";
import { inTurn } from "../harness/rounds.ts";
import { SLICE_MS } from "../harness/time-slices.ts";
import { DEPTHS } from "../rpc/depths.ts";
import { packageVersion, type RpcSubject, startNodePeer } from "../rpc/subjects.ts";
import type { Part, Round } from "./part.ts";
import type { Version } from "./versions.ts";

const WARM_UP_SECONDS = 1.5;
/** Of each turn. The first calls find the caches filled by another subject. */
const UNCOUNTED_MS = 10;

const caseOf = (depth: number) => `calls-${depth}`;

export const CALLS: Part = {
  name: "calls",
  cases: DEPTHS.map(caseOf),
  missing: () => [],
  peerVersions: () => ({ moleculer: packageVersion("moleculer") ?? "" }),
  measure,
};

async function measure({ versions, cases, seconds, measurements, notes }: Round): Promise<void> {
  await using running = new AsyncDisposableStack();
  const fleets = versions.map(({ command }) => running.use(new Fleet(command)));
  const place = running.use(new Workplace());
  const subjects = await Promise.all([
    ...versions.map((version, at) => startActors(place, fleets[at] as Fleet, version)),
    startNodePeer(place, { name: "moleculer", module: "moleculer" }),
  ]);
  for (const subject of subjects) {
    await subject.run({ depth: Math.max(...DEPTHS), warmUpMs: 0, seconds: WARM_UP_SECONDS });
  }
  const turns = Math.ceil((seconds * 1_000) / SLICE_MS);
  const turnSeconds = (SLICE_MS - UNCOUNTED_MS) / 1_000;
  for (const depth of DEPTHS.filter((each) => cases.includes(caseOf(each))).reverse()) {
    const calls = new Map<RpcSubject, number>();
    for (const [subject] of inTurn(subjects, turns)) {
      const { counted } = await subject.run({
        depth,
        warmUpMs: UNCOUNTED_MS,
        seconds: turnSeconds,
      });
      calls.set(subject, (calls.get(subject) ?? 0) + counted);
    }
    const title = `actor calls, ${depth} at a time`;
    for (const [{ name }, count] of calls) {
      const perSecond = count / (turns * turnSeconds);
      measurements.add(name, { case: title, unit: "calls/s", better: "higher" }, perSecond);
    }
  }
  notes.add(
    "actor calls: two programs at two agents, encrypted; Moleculer has two processes, in plaintext",
  );
}

async function startActors(place: Workplace, fleet: Fleet, { name, sdk }: Version) {
  const near = await fleet.agent("near");
  const far = await fleet.agent("far", { join: near.bind });
  return await startNodePeer(place, {
    name,
    module: "sockets",
    clientEnv: { GRAPEVINE_SOCKET: near.socket, GRAPEVINE_BENCH_SDK: sdk },
    serverEnv: { GRAPEVINE_SOCKET: far.socket, GRAPEVINE_BENCH_SDK: sdk },
  });
}
