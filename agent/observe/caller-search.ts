/** Asks all agents for the callers of a namespace's services: each knows the callers of its own instances. */
import { decode, encode } from "../../core/codec.ts";
import { isRecord, isText } from "../../core/trust/fields.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { Unheard } from "../../observe/contract.ts";
import type { SeenCaller } from "../../policies/access/seen-callers.ts";
import type { Queries } from "../queries/queries.ts";

const KIND = "callers";
/** What one answer has room for. */
const ROWS_MAX = 2_000;
const TEXT_MAX = 127;

export interface CallerList extends Unheard {
  readonly callers: readonly SeenCaller[];
}

export class CallerSearch {
  readonly #queries: Queries;
  readonly #seenHere: (namespace: string) => readonly SeenCaller[];

  constructor(queries: Queries, seenHere: (namespace: string) => readonly SeenCaller[]) {
    this.#queries = queries;
    this.#seenHere = seenHere;
    queries.handle(KIND, ({ namespace }) => {
      if (typeof namespace !== "string") return undefined;
      const rows = seenHere(namespace).slice(0, ROWS_MAX);
      return encode({ callers: rows.map(({ service, caller }) => [service, caller]) });
    });
  }

  async list(namespace: string): Promise<CallerList> {
    const { answers, ...unheard } = await this.#queries.askAll({
      ask: async (peer) => {
        const { reply } = await this.#queries.ask(peer, { kind: KIND, namespace });
        return reply && readRows(reply);
      },
    });
    const seenThere = answers
      .flatMap(({ value }) => value)
      .filter(({ service }) => service.startsWith(`${namespace}/`));
    return { callers: [...this.#seenHere(namespace), ...seenThere], ...unheard };
  }
}

function readRows(reply: Uint8Array): readonly SeenCaller[] | undefined {
  const fields = decode(reply);
  const rows = isRecord(fields) ? fields["callers"] : undefined;
  if (!Array.isArray(rows) || rows.length > ROWS_MAX) return undefined;
  return rows.flatMap((row: unknown) => {
    const [service, caller] = Array.isArray(row) ? row : [];
    if (!isText(service, TEXT_MAX) || !isText(caller, TEXT_MAX)) return [];
    return [{ service: service as ServiceKey, caller }];
  });
}
