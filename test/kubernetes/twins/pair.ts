/** Two twins, and what the guide's table of differences lets them disagree on. */
import { expect } from "vitest";
import { until } from "../lab.ts";
import { ensureMesh } from "../mesh.ts";
import { east } from "../shared-lab.ts";
import { type Caller, type Kind, liftIcmpLimits, type Sight, Twin } from "./twin.ts";

/** These dial for each probe. */
export const FRESH: readonly Kind[] = ["http", "http2", "tcp"];
/** These keep a connection for their requests, and dial again once it has ended. */
export const POOLED: readonly Kind[] = ["keep-alive", "kept http2"];
/** These notice when their connection has ended. */
export const STREAMS: readonly Kind[] = ["grpc", "kept tcp"];
export const LASTING = [...POOLED, ...STREAMS];
/** The targets that lead to a captured ClusterIP. */
export const CAPTURED = ["plain", "six", "named", "named again", "published", "exposed", "alias"];

/** From what a caller sees without the label to what it must see with it. */
export type Difference = (sight: Sight, from: Caller) => string;

export const isServed = ({ seen }: Sight) => seen.includes(" from ");
export const isUnserved = (sight: Sight) => !isServed(sight);
export const NO_DIFFERENCE: Difference = ({ seen }) => seen;

/** The rows of the table that hold whenever caller and server are both in the mesh. */
export const IN_MESH: Difference = (sight, from) => {
  const { kind, target, seen } = sight;
  if (!CAPTURED.includes(target)) return seen;
  const [server] = seen.split(" ");
  if (kind.includes("tcp")) return isServed(sight) ? `${server} from ${from}` : seen;
  if (seen === "refused") return kind === "grpc" ? "grpc-status 14" : "status 503";
  return isServed(sight) ? `${server} from a node for ${from}` : seen;
};

export interface Comparison {
  readonly from: Caller;
  readonly targets: readonly string[];
  readonly kinds: readonly Kind[];
  /** What must be seen without the label. It keeps two broken twins from agreeing. */
  readonly plainly: (sight: Sight) => boolean;
  readonly difference?: Difference;
}

export class Pair {
  readonly plain: Twin;
  readonly meshed: Twin;

  constructor(name: string) {
    this.plain = new Twin(`${name}-plain`);
    this.meshed = new Twin(`${name}-meshed`);
  }

  both<Result>(step: (twin: Twin) => Promise<Result>): Promise<[Result, Result]> {
    return Promise.all([step(this.plain), step(this.meshed)]);
  }

  /** Neither has the label yet. */
  async create(callers: readonly Caller[]): Promise<void> {
    await Promise.all([ensureMesh(east), liftIcmpLimits()]);
    await this.both((twin) => twin.create(callers));
  }

  async remove(): Promise<void> {
    await this.both(async (twin) => {
      await twin.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false");
      await east.kubectl("delete", "namespace", twin.namespace, twin.guests, "--wait=false");
    });
  }

  /** Looks once, so it notices a single failed request or closed connection. */
  async compare({ from, targets, kinds, plainly, difference = IN_MESH }: Comparison) {
    const [plain, meshed] = await this.both((twin) => twin.look(from, targets, kinds));
    const lineOf = ({ kind, target, seen }: Sight) => `${from}, ${kind} to ${target}: ${seen}`;
    const odd = plain.filter((sight) => !plainly(sight)).map(lineOf);
    const differing = plain.flatMap((sight, at) => {
      const expected = difference(sight, from);
      const seen = meshed[at]?.seen ?? "";
      return seen === expected ? [] : `${lineOf({ ...sight, seen })}, not ${expected}`;
    });
    expect({ odd, differing }).toEqual({ odd: [], differing: [] });
  }

  /** No call may fail in either twin while `event` runs. */
  async underLoad(from: Caller, targets: string[], event: () => Promise<unknown>) {
    const kinds = [...FRESH, ...POOLED];
    const stops = await this.both((twin) => twin.startCalls(from, targets, kinds));
    let tallies: Sight[][];
    try {
      await event();
    } finally {
      tallies = await Promise.all(stops.map((stop) => stop()));
    }
    const [plain, labelled] = tallies.map((tally) => tally.filter(isUnserved));
    expect({ plain, labelled }).toEqual({ plain: [], labelled: [] });
    for (const tally of tallies) expect(tally.length).toBeGreaterThanOrEqual(kinds.length);
  }

  /** Waits until the cluster has caught up with a change. */
  converge(comparison: Comparison): Promise<void> {
    return until(() => this.compare(comparison), 90_000);
  }
}

export async function setLabel(namespace: string, isEnabled: boolean): Promise<void> {
  const label = isEnabled ? "grapevine.dev/mesh=enabled" : "grapevine.dev/mesh-";
  await east.kubectl("label", "namespace", namespace, label);
}
