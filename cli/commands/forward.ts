/** `grapevine forward`: forwards a local port to a service. */

import type { ForwardShape } from "../../agent/api/contract.ts";
import { readHostPort } from "../../agent/config/values.ts";
import { serviceKey } from "../../core/names.ts";
import { closest } from "../../core/schema/closest.ts";
import { formatHostPort } from "../../transport/addresses.ts";
import { type Call, type Definition, switchFlag, usageError } from "../command.ts";
import { print, warn } from "../output.ts";
import { reading } from "../registration-flags.ts";
import { readServiceName } from "../service-names.ts";
import { formatTable, printable } from "../text-table.ts";

export const command: Definition = {
  summary: "forward a local port to a service, or list the forwards",
  details:
    "For programs that do not support a proxy. The forward survives restarts of the agent, " +
    "until it is removed with --remove.",
  positionals: [
    { name: "NAME", required: false, complete: "services" },
    { name: "HOST:PORT", required: false },
  ],
  flags: [switchFlag("remove", "remove the forward")],
  examples: [
    "grapevine forward shop/db 127.0.0.1:5432",
    "grapevine forward shop/db 127.0.0.1:5432 --remove",
  ],
  async run(call) {
    const [name, address] = call.positionals;
    const remove = call.values.has("remove");
    if (name === undefined) {
      if (remove) throw usageError("NAME is missing: grapevine forward NAME HOST:PORT --remove");
      return await list(call);
    }
    const { namespace, name: short } = readServiceName(name);
    const service = `${namespace}/${short}`;
    if (address === undefined && !remove) {
      throw usageError(
        `HOST:PORT to listen on is missing: grapevine forward ${name} 127.0.0.1:9000`,
      );
    }
    const read =
      address === undefined ? undefined : reading("HOST:PORT", () => readHostPort(address));
    const listen = read === undefined ? undefined : formatHostPort(read.host, read.port);
    const body = { service, ...(listen === undefined ? {} : { listen }) };
    const answer = await call.agent().request(remove ? "DELETE" : "PUT", "/v1/forwards", { body });
    if (!remove) await warnIfUnknown(call, service);
    return print(call, answer, () => {
      if (!("listen" in answer)) return `removed the forward to ${service}\n`;
      return `forwarding ${answer.listen} to ${service}\n`;
    });
  },
};

/** A forward may be created before its service exists, which looks the same as a typo. */
async function warnIfUnknown(call: Call, service: string): Promise<void> {
  // The forward exists: a failure of this lookup must not look like a failure to create it.
  const services = await call
    .agent()
    .get("/v1/services")
    .catch(() => undefined);
  if (services === undefined) return;
  if (services.some((known) => serviceKey(known.namespace, known.name) === service)) return;
  // Without the namespace: sharing one makes names no more similar.
  const nearest = closest(
    service.slice(service.indexOf("/") + 1),
    services.map(({ name }) => name),
  );
  const meant = services.find(({ name }) => name === nearest);
  const advice =
    meant === undefined
      ? "the forward works once it exists"
      : `did you mean ${serviceKey(meant.namespace, meant.name)}?`;
  warn(call, `service ${service} does not exist yet; ${printable(advice)}`);
}

async function list(call: Call): Promise<number> {
  const forwards = await call.agent().get("/v1/forwards");
  return print(call, forwards, () => {
    if (forwards.length === 0) return "no forwards\n";
    const listen = { title: "LISTEN", cell: (row: ForwardShape) => row.listen };
    const service = { title: "SERVICE", cell: (row: ForwardShape) => row.service };
    const port = { title: "PORT", right: true, cell: (row: ForwardShape) => row.port ?? "" };
    const problem = { title: "NOT OPEN", cell: (row: ForwardShape) => row.problem ?? "" };
    return formatTable(forwards, [listen, service, port, problem], call.terminal.style);
  });
}
