/**
 * Looks for a violated invariant in a source tree, using the farm's seeds of one default profile on
 * meshes small enough to be quick and large enough to be sparse. A run that ends with an exception
 * proves nothing about the invariants, so it counts as a failure of the hunt itself.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import type { FarmSummary } from "../../../lab/farm/farm.ts";
import type { Tree } from "./tree.ts";

/** More nodes than a node's observers and subjects, so that views are partial. */
const NODES = 20;
const MINUTES = 3;
/** Time limit for a mutant that never ends. */
const LIMIT_MS = 1_800_000;

export interface Find {
  /** The invariants, as in docs/internals/simulator.md. */
  readonly invariants: string;
  readonly profile: string;
  readonly seed: number;
  readonly detail: string;
}

export interface Hunt {
  /** Undefined if no seed violated anything. */
  readonly find: Find | undefined;
  /** Number of runs. */
  readonly seeds: number;
  readonly wallMs: number;
}

/** Throws if a run crashed or the farm could not be run. */
export async function hunt(
  tree: Tree,
  profile: string,
  seeds: number,
  signal?: AbortSignal,
): Promise<Hunt> {
  const startedAt = performance.now();
  const size = ["--nodes", String(NODES), "--minutes", String(MINUTES)];
  // Enrolment and rotation have a command of their own, with the same summary.
  const command =
    profile === "trust" ? ["trust"] : ["farm", "--profile", profile, ...size, "--out", "found"];
  const args = ["sim", ...command, "--json", "--until-failure", "--seeds", String(seeds)];
  const { out, err } = await grapevine(tree, args, signal);
  const summary = readSummary(out, err);
  const wallMs = Math.round(performance.now() - startedAt);
  const first = [...summary.failures].sort((one, other) => one.seed - other.seed)[0];
  if (first === undefined) return { find: undefined, seeds: summary.seeds, wallMs };
  const { signature, seed, detail } = first;
  if (signature === "crash") throw new Error(`${profile} seed ${seed} crashed: ${detail}`);
  return { find: { invariants: signature, profile, seed, detail }, seeds: seed, wallMs };
}

function readSummary(out: string, err: string): FarmSummary {
  try {
    return JSON.parse(out) as FarmSummary;
  } catch {
    throw new Error(`the farm returned no result:\n${err.slice(-2_000)}`);
  }
}

function grapevine(
  { root }: Tree,
  args: readonly string[],
  signal: AbortSignal | undefined,
): Promise<{ readonly out: string; readonly err: string }> {
  const { promise, resolve, reject } = Promise.withResolvers<{ out: string; err: string }>();
  const child = spawn(process.execPath, [join(root, "cli/grapevine.js"), ...args], {
    cwd: root,
    env: { ...process.env, NODE_COMPILE_CACHE: join(root, ".compiled") },
    stdio: ["ignore", "pipe", "pipe"],
    timeout: LIMIT_MS,
    ...(signal === undefined ? {} : { signal }),
  });
  let out = "";
  let err = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    out += text;
  });
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    err += text;
  });
  child.on("error", reject);
  child.on("close", () => resolve({ out, err }));
  return promise;
}
