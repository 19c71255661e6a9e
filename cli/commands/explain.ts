import { type Definition, usageError, valueFlag } from "../command.ts";
import { explainRecord } from "../explanation.ts";
import { print } from "../output.ts";
import { explainSupposed, SUPPOSED_FLAGS } from "../supposed-request.ts";

const LAST_MAX = 1_000;

export const command: Definition = {
  summary: "explain how a request was routed, and why",
  details:
    "REQUEST-ID is the grapevine-request-id header of the response. Only the agent that received " +
    "the request has its record, and only recent records are kept. --json prints the record, or " +
    "a list with --last. With --host, no request is sent: the command shows how the routes in " +
    "force would handle it.",
  positionals: [{ name: "REQUEST-ID", required: false }],
  flags: [valueFlag("last", "N", "explain the last N requests, newest last"), ...SUPPOSED_FLAGS],
  examples: [
    "grapevine explain 4bf92f3577b34da6",
    "grapevine explain --last 1",
    "grapevine explain --host orders.shop.mesh --path /v2 --header 'x-tenant: a'",
  ],
  async run(call) {
    if (call.values.has("host")) return await explainSupposed(call);
    const [id] = call.positionals;
    const last = call.values.one("last");
    if ((id === undefined) === (last === undefined)) {
      throw usageError("give a REQUEST-ID, --last N, or --host HOST for a supposed request");
    }
    const { style } = call.terminal;
    if (id !== undefined) {
      const path = `/v1/requests/${encodeURIComponent(id)}` as const;
      const record = await call.agent().get(path);
      return print(call, record, () => explainRecord(record, style));
    }
    if (!/^\d{1,4}$/.test(last ?? "") || Number(last) < 1 || Number(last) > LAST_MAX) {
      throw usageError(`--last: expects a whole number from 1 to ${LAST_MAX}, not "${last}"`);
    }
    const records = await call.agent().get(`/v1/requests?last=${last}`);
    return print(call, records, () => {
      if (records.length === 0) return "no requests yet\n";
      return records
        .toReversed()
        .map((record) => explainRecord(record, style))
        .join("\n");
    });
  },
};
