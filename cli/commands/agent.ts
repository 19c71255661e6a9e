/** `grapevine agent`: loads the configuration and runs the daemon. */

import { AgentClient } from "../../agent/api/agent-client.ts";
import { type AgentConfig, needsParent } from "../../agent/config/config.ts";
import { FILE_PATH } from "../../agent/config/formats.ts";
import type { InvalidConfig } from "../../agent/config/load.ts";
import { hostFacts } from "../../agent/config/paths.ts";
import { SETTING_KEYS, SETTINGS, variableOf } from "../../agent/config/settings.ts";
import type { Preflight } from "../../agent/daemon/preflight.ts";
import { GrapevineError } from "../../core/errors.ts";
import { parentLink } from "../../transport/capture/parent-link.ts";
import { type Call, type Definition, type Flag, pathFlag, switchFlag } from "../command.ts";
import { print, warn } from "../output.ts";
import { printable } from "../text-table.ts";

/** For the status of an agent that may already be running. */
const ANSWER_TIMEOUT_MS = 2_000;

const FLAGS: readonly Flag[] = [
  pathFlag("config", "FILE", "YAML file with any of these settings, and services to register", {
    variable: "GRAPEVINE_CONFIG",
  }),
  switchFlag(
    "check",
    "report what would keep the agent from starting or joining, without starting it",
  ),
  ...SETTING_KEYS.map((key): Flag => {
    const { flag, kind, placeholder, summary, example, fallback, derived, format } = SETTINGS[key];
    const isSwitch = kind === "switch";
    const isRepeatable = kind === "many" || kind === "pairs";
    const values = format.words.length > 0 ? format.words : undefined;
    return {
      name: flag,
      kind: isRepeatable ? "many" : isSwitch ? "switch" : "one",
      summary: isRepeatable ? `${summary}; may be repeated` : summary,
      placeholder: isSwitch ? undefined : placeholder,
      example: isSwitch ? undefined : example,
      fallback: isSwitch ? undefined : (fallback ?? derived),
      variable: variableOf(flag),
      complete: format === FILE_PATH ? "file" : values,
    };
  }),
];

export const command: Definition = {
  summary: "run an agent on this host",
  details:
    "Runs until SIGTERM, SIGINT or `grapevine leave`, then leaves the mesh gracefully: " +
    "requests in flight finish first. A second signal stops it immediately. When ready, it " +
    "prints one line to standard output; logs go to standard error. --check verifies the " +
    "configuration, the identity, the data directory, the socket, the ports and that no " +
    "seed refuses this agent. It prints one line per problem and exits with 1 if there is " +
    "any; a seed that cannot be reached is only a warning. It changes nothing and is safe " +
    "while the agent runs.",
  flags: FLAGS,
  examples: [
    "grapevine agent --dev",
    "grapevine agent --identity a.id --join 10.0.0.1:7946 --zone north",
    "grapevine agent --config /etc/grapevine/agent.yaml --check",
  ],
  run,
};

async function run(call: Call): Promise<number> {
  if (call.values.has("check")) return await check(call);
  const isChild = parentLink() !== undefined;
  const config = await load(call, !isChild);
  if (!isChild && needsParent(config)) {
    const { runParent } = await import("../../agent/capture/parent.ts");
    process.exit(await runParent(config));
  }
  const { runAgent } = await import("../../agent/daemon.ts");
  return await runAgent(config);
}

async function load(call: Call, warns = true): Promise<AgentConfig> {
  const { terminal, values, json } = call;
  const { loadConfig } = await import("../../agent/config/load.ts");
  const flags: Record<string, string | boolean | readonly string[]> = { json };
  for (const { name, kind } of FLAGS) {
    if (!values.has(name)) continue;
    flags[name] =
      kind === "switch" ? true : kind === "many" ? values.many(name) : (values.one(name) ?? "");
  }
  const { env, folder } = terminal;
  const { config, warnings } = loadConfig({ flags, env, folder, host: hostFacts() });
  if (warns) warn(call, warnings);
  return config;
}

async function check(call: Call): Promise<number> {
  const { problems, warnings } = await inspect(call);
  warn(call, warnings.map(printable));
  const isFine = problems.length === 0;
  print(call, { ok: isFine, problems, warnings }, () =>
    isFine ? "no problems found\n" : problems.map((line) => `${printable(line)}\n`).join(""),
  );
  return isFine ? 0 : 1;
}

async function inspect(call: Call): Promise<Preflight> {
  let config: AgentConfig;
  try {
    config = await load(call);
  } catch (error) {
    if (!(error instanceof GrapevineError)) throw error;
    const { problems } = error as Partial<InvalidConfig>;
    return { problems: problems ?? error.message.split("\n", 1), warnings: [] };
  }
  const { checkBeforeStart } = await import("../../agent/daemon/preflight.ts");
  const answering = new AgentClient(config.socket)
    .get("/v1/status", { timeoutMs: ANSWER_TIMEOUT_MS })
    .catch(() => undefined);
  return await checkBeforeStart(config, await answering);
}
