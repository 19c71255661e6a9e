/**
 * `grapevine maintenance`: starts or ends the maintenance of this host or of an instance on it.
 */
import type { MaintenanceEnd } from "../../agent/api/contract.ts";
import { instanceName, listNames } from "../../observe/format.ts";
import { type Call, type Definition, usageError, valueFlag } from "../command.ts";
import { INSTANCE_FLAG, onlyInstance } from "../only-instance.ts";
import { print, warn } from "../output.ts";
import { readInstanceId } from "../registration-flags.ts";
import { readServiceName, shortName } from "../service-names.ts";

/** Longer than any sensible --drain-timeout, which limits how long the agent waits. */
const DRAIN_TIMEOUT_MS = 15 * 60_000;
const PATH = "/v1/maintenance";

export const command: Definition = {
  summary: "start or end the maintenance of this host or of an instance on it",
  details:
    "`on` stops new requests and returns when those in flight have finished, or after the " +
    "agent's --drain-timeout. Without a name, it applies to the whole host, whose actors move " +
    "to other hosts. Without --instance, the service must have exactly one instance on this " +
    "agent. Maintenance lasts until `off`, even across restarts of the agent and the " +
    "instance.",
  positionals: [
    { name: "on|off", required: true, complete: ["on", "off"] },
    { name: "[NAMESPACE/]NAME", required: false, complete: "services" },
  ],
  flags: [INSTANCE_FLAG, valueFlag("reason", "TEXT", "reason shown to operators")],
  examples: [
    'grapevine maintenance on --reason "new kernel"',
    "grapevine maintenance on web --instance a-8080",
    "grapevine maintenance off",
  ],
  async run(call) {
    const [state] = call.positionals;
    if (state !== "on" && state !== "off") throw usageError(`expects on or off, not "${state}"`);
    const { place, what } = await placeOf(call);
    const agent = call.agent();
    if (state === "off") {
      const answer = await agent.request("DELETE", PATH, { body: place });
      return showEnd(call, answer, what);
    }
    const reason = call.values.one("reason");
    const body = { ...place, ...(reason === undefined ? {} : { reason }) };
    const answer = await agent.request("PUT", PATH, { body, timeoutMs: DRAIN_TIMEOUT_MS });
    const { inFlight } = answer;
    const rest = inFlight === 0 ? "no requests in flight" : `${inFlight} requests still in flight`;
    return print(call, answer, () => `${what} is in maintenance; ${rest}\n`);
  },
};

/** Agents of earlier releases omit the fields. */
function showEnd(call: Call, answer: Partial<MaintenanceEnd>, what: string): number {
  const { wasInMaintenance = true, remaining = [] } = answer;
  const names = remaining.map(({ service, instance }) =>
    service === null ? "this host" : instanceName(service, instance ?? ""),
  );
  if (!wasInMaintenance) warn(call, `${what} was not in maintenance, so nothing has changed`);
  if (names.length > 0) warn(call, `still in maintenance: ${listNames(names)}`);
  const isHostOut = remaining.some(({ service }) => service === null);
  return print(call, answer, () => {
    if (isHostOut) return `${what} gets no requests until the maintenance of this host ends\n`;
    return wasInMaintenance ? `${what} is back in service\n` : `${what} was not in maintenance\n`;
  });
}

async function placeOf(call: Call) {
  const [, name] = call.positionals;
  const named = readInstanceId(call.values);
  if (name === undefined) {
    if (named === "_") return { place: {}, what: "this host" };
    throw usageError("--instance needs the name of its service");
  }
  const service = readServiceName(name);
  const instance = named === "_" ? await onlyInstance(call.agent(), service) : named;
  const place = { service: `${service.namespace}/${service.name}`, instance };
  return { place, what: `${shortName(service)}/${instance}` };
}
