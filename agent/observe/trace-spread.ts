/**
 * Exports all hops of a failed request, even if its trace is not sampled: the agent that sees the failure
 * notifies the agents to which it had sent the request; they export their records and notify the next ones.
 */
import { encode } from "../../core/codec.ts";
import { getOrCreate } from "../../core/collections/maps.ts";
import type { DecisionRecord } from "../../core/record.ts";
import type { Recorded, Records } from "../../core/records.ts";
import type { Millis, NodeId } from "../../core/types.ts";
import { traceIdOf } from "../../observe/trace.ts";
import type { Queries } from "../queries/queries.ts";

const KIND = "export";
const PAUSE_MS = 1_000;
/** To each agent, in each pause; further ones are left to the sampler. */
const TRACES_MAX = 100;
/** Records that are known to be exported. */
const DONE_MAX = 4_000;
const HOPS_MAX = 100;
const TRACE = /^[0-9a-f]{16,32}$/;

export class TraceSpread {
  readonly #queries: Queries;
  readonly #records: Records;
  readonly #export: (recorded: Recorded) => void;
  readonly #waiting = new Map<NodeId, Set<string>>();
  readonly #done = new Set<string>();
  #isWaiting = false;

  /** `exportRecord` is not called for records whose trace is sampled. */
  constructor(queries: Queries, records: Records, exportRecord: (recorded: Recorded) => void) {
    this.#queries = queries;
    this.#records = records;
    this.#export = exportRecord;
    queries.handle(KIND, ({ traces }) => this.#answer(traces));
  }

  /** This record was exported because of a problem. */
  begin({ record }: Recorded): void {
    this.#note(record.id);
    this.#tell(record);
  }

  #answer(traces: unknown): Uint8Array | undefined {
    if (!Array.isArray(traces) || traces.length > TRACES_MAX) return undefined;
    const known = traces.filter((trace) => typeof trace === "string" && TRACE.test(trace));
    this.#exportAll(new Set(known as string[]));
    return encode({});
  }

  #exportAll(traces: ReadonlySet<string>): void {
    if (traces.size === 0) return;
    const isMeant = (record: DecisionRecord) =>
      traces.has(traceIdOf(record)) && !this.#done.has(record.id);
    for (const recorded of this.#records.find(traces.size * HOPS_MAX, false, isMeant)) {
      this.#note(recorded.record.id);
      this.#export(recorded);
      this.#tell(recorded.record);
    }
  }

  #tell(record: DecisionRecord): void {
    for (const { agent } of record.attempts) {
      if (agent === "") continue;
      const traces = getOrCreate(this.#waiting, agent, () => new Set());
      if (traces.size < TRACES_MAX) traces.add(traceIdOf(record));
    }
    if (this.#isWaiting || this.#waiting.size === 0) return;
    this.#isWaiting = true;
    const { clock } = this.#queries;
    clock.at((clock.now() + PAUSE_MS) as Millis, () => this.#send());
  }

  #send(): void {
    this.#isWaiting = false;
    const { members, self } = this.#queries.view();
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const [agent, traces] of waiting) {
      const peer = members.get(agent);
      if (agent === self) this.#exportAll(traces);
      else if (peer !== undefined && peer.link !== "" && peer.state === "alive") {
        void this.#queries.ask(peer, { kind: KIND, traces: [...traces] });
      }
    }
  }

  #note(id: string): void {
    this.#done.add(id);
    const [oldest] = this.#done;
    if (this.#done.size > DONE_MAX && oldest !== undefined) this.#done.delete(oldest);
  }
}
