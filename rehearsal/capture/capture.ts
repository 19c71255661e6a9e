/** Writes the mesh file for what the agents have reported, and replays it to see whether it fits. */
import { Document, isMap, isScalar, isSeq, stringify, visit } from "yaml";
import { GrapevineError } from "../../core/errors.ts";
import type { PolicyObject } from "../../core/policy.ts";
import { formatDuration } from "../../observe/format.ts";
import type { MeshProfile } from "../../observe/profile/contract.ts";
import { readMeshText } from "../files/mesh-file.ts";
import { isModelled } from "../model/policies.ts";
import type { Runner } from "../runner.ts";
import { infer } from "./infer.ts";
import { Pseudonyms } from "./pseudonyms.ts";

export interface Capture {
  readonly text: string;
  readonly notes: readonly string[];
  readonly mediansMs: ReadonlyMap<string, number>;
}

const CALM = { name: "replay", steps: [], expectations: [], beforeMs: 2_000, afterMs: 0 };
const REPLAYED_REQUESTS = 1_000;
const REPLAY_MS = { min: 2_000, max: 120_000 };
const OFF_SHARE_MAX = 0.2;

/** `key` makes the pseudonyms. */
export function capture(
  profile: MeshProfile,
  objects: readonly PolicyObject[],
  key: string,
): Capture {
  const pseudonyms = new Pseudonyms(key);
  const policies = objects.filter(isModelled).map((object) => pseudonyms.policy(object));
  const { spec, notes, seconds, mediansMs } = infer(profile, policies);
  if (spec.clients.length === 0 || Object.keys(spec.services).length === 0) {
    const what = "no HTTP or gRPC request has reached a service lately";
    throw new GrapevineError(
      "not_found",
      `${what}; capture while there is traffic, or raise --last`,
    );
  }
  const document = new Document({ ...spec, ...(policies.length > 0 && { pseudonyms: key }) });
  visit(document, {
    Collection(_key, node) {
      const values: unknown[] = isSeq(node) ? node.items : node.items.map(({ value }) => value);
      const isLeaf = values.every(isScalar);
      node.flow = isLeaf || (isMap(node) && (node.has("rate") || node.has("to")));
    },
  });
  const comments = [
    `Captured from ${formatDuration(seconds * 1_000)} of traffic. "A or B?" is a guess: A is used, and B is tried.`,
    ...notes,
  ];
  const header = comments.map((line) => `# ${line.replace(/\s+/g, " ")}\n`).join("");
  const texts = [
    header + document.toString({ lineWidth: 0 }),
    ...policies.map((each) => stringify(each)),
  ];
  return { text: texts.join("---\n"), notes, mediansMs };
}

/** Returns a warning for each client whose simulated median is far from the real one. */
export async function replay({ text, mediansMs }: Capture, runner: Runner): Promise<string[]> {
  const file = readMeshText(text, "the captured file");
  const perSecond = file.spec.clients.reduce((sum, { rate }) => sum + Number(rate), 0);
  const wantedMs = Math.round((1_000 * REPLAYED_REQUESTS) / perSecond);
  const scenario = { ...CALM, forMs: Math.max(REPLAY_MS.min, Math.min(REPLAY_MS.max, wantedMs)) };
  const [result] = await runner.runAll("replay", [{ file, scenario, seed: 1 }]);
  return [...mediansMs].flatMap(([client, realMs]) => {
    const { p50 = null, requests = 0 } = result?.scores[client] ?? {};
    if (requests === 0 || Math.abs((p50 ?? 0) - realMs) <= OFF_SHARE_MAX * realMs) return [];
    const simulated = p50 === null ? "fail" : `take ${formatDuration(p50)}`;
    return `requests to ${client} ${simulated} in the simulation, but took ${formatDuration(realMs)}`;
  });
}
