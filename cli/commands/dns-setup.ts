/** `grapevine dns setup`: configures this host's resolver to forward .mesh names to the agent. */

import type { AgentClient } from "../../agent/api/agent-client.ts";
import { parseAddressBlock } from "../../core/dns/address-block.ts";
import { GrapevineError } from "../../core/errors.ts";
import { isUnspecified, parseHostPort } from "../../transport/addresses.ts";
import { type Call, type Definition, switchFlag, usageError, valueFlag } from "../command.ts";
import {
  detectResolver,
  planSetup,
  planUndo,
  RESOLVERS,
  type Resolver,
  type ServedNames,
  type SetupPlan,
} from "../dns/resolvers.ts";
import { carryOut, shellScript, THIS_HOST } from "../dns/steps.ts";
import { print } from "../output.ts";

export const command: Definition = {
  summary: "make this host resolve .mesh names",
  details:
    "Detects the host's resolver, configures it to forward .mesh names to the agent, and " +
    "restarts it, which requires root. If the agent runs with --vip, programs can then reach " +
    "services by name.",
  flags: [
    switchFlag("print", "print the steps as a shell script instead of running them"),
    switchFlag("undo", "undo an earlier setup"),
    valueFlag(
      "resolver",
      RESOLVERS.join("|"),
      "configure this resolver instead of the detected one",
      { complete: RESOLVERS },
    ),
  ],
  examples: ["grapevine dns setup --print", "sudo grapevine dns setup"],
  run,
};

async function run(call: Call): Promise<number> {
  const { terminal, values, json } = call;
  const resolver = readResolver(values.one("resolver")) ?? detectResolver(THIS_HOST);
  const isUndo = values.has("undo");
  const plan = isUndo
    ? planUndo(resolver, THIS_HOST)
    : await withNotes(resolver, await servedNames(call.agent()));
  for (const note of plan.notes) terminal.err(`grapevine: note: ${note}\n`);
  if (values.has("print")) {
    const heading = plan.steps.length === 0 ? "" : "# Run this as root.\n";
    return print(call, { resolver, ...plan }, () => heading + shellScript(plan.steps));
  }
  carryOut(plan.steps);
  if (json) return print(call, { resolver, ...plan }, () => "");
  if (plan.steps.length === 0) terminal.out(`nothing to undo for ${resolver}\n`);
  else if (isUndo) terminal.out(`${resolver} no longer forwards .mesh to the agent\n`);
  else terminal.out(`${resolver} forwards .mesh to the agent; try: getent hosts NAME.mesh\n`);
  return 0;
}

function readResolver(text: string | undefined): Resolver | undefined {
  if (text === undefined) return undefined;
  const found = RESOLVERS.find((resolver) => resolver === text);
  if (found !== undefined) return found;
  throw usageError(`--resolver expects ${RESOLVERS.join(", ")}, not "${text}"`);
}

async function withNotes(resolver: Resolver, names: ServedNames): Promise<SetupPlan> {
  const { steps, notes } = planSetup(resolver, names, THIS_HOST);
  const hasNone = "names have no address until the agent runs with --vip 127.77.0.0/16";
  return { steps, notes: names.block === undefined ? [...notes, hasNone] : notes };
}

async function servedNames(agent: AgentClient): Promise<ServedNames> {
  const { addresses, vip, kubernetesNames } = await agent.get("/v1/status");
  const dns = parseHostPort(addresses.dns);
  if (dns === undefined) {
    throw new GrapevineError(
      "conflict",
      "the agent runs with --dns off; start it with --dns 127.0.0.1:15053, then run this again",
    );
  }
  const services = await agent.get("/v1/services");
  return {
    dns: isUnspecified(dns.host) ? { host: "127.0.0.1", port: dns.port } : dns,
    block: parseAddressBlock(vip.block),
    kubernetesNames,
    addresses: services.flatMap(({ virtualAddress }) => virtualAddress ?? []),
  };
}
