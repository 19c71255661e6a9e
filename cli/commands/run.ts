/**
 * `grapevine run`: registers an instance for as long as a program runs. The registration is a lease
 * that this command renews, so it expires if the command is killed. On a graceful stop, the
 * registration is removed before the program is signalled, so no request reaches a program that is
 * shutting down.
 */

import { existsSync } from "node:fs";
import { basename } from "node:path";
import type { AgentClient } from "../../agent/api/agent-client.ts";
import { GrapevineError } from "../../core/errors.ts";
import type { ServiceName } from "../../core/names.ts";
import { type Call, type Definition, switchFlag, usageError, valueFlag } from "../command.ts";
import { Lease } from "../lease.ts";
import { meshHosts } from "../mesh-hosts.ts";
import { print } from "../output.ts";
import { type RunResult, runProgram } from "../program.ts";
import {
  type Environment,
  grpcVariables,
  httpsRoute,
  httpsVariables,
  javaOptions,
  proxyVariables,
} from "../proxy-variables.ts";
import { REGISTRATION_FLAGS, readInstanceId, readRegistrationBody } from "../registration-flags.ts";
import { type Outside, openRelay } from "../relay.ts";
import { readServiceName, shortName } from "../service-names.ts";
import { addWorkload } from "../workloads.ts";

/**
 * A program needs a moment to start; an instance receives no requests before its check succeeds.
 */
const REFUSALS: readonly string[] = ["forbidden", "not_found"];
const DEFAULT_CHECK = { type: "tcp", intervalMs: 1_000 };

export const command: Definition = {
  summary: "run a program as an instance of a service, or only as a workload",
  details:
    "Registers the instance, runs the program with its proxy variables set to the agent's proxy, forwards " +
    "signals, removes the registration when the program ends, and exits with its exit code. " +
    "Without --check, the port is checked every second, so no request arrives before the program " +
    "listens. Services that the program calls identify it as the workload given with --as, or " +
    "the one named after its service. Without a service, nothing is registered.",
  positionals: [{ name: "[NAMESPACE/]NAME", required: false, complete: "services" }],
  program: true,
  flags: [
    ...REGISTRATION_FLAGS,
    valueFlag(
      "as",
      "WORKLOAD",
      "workload identity of the program when it calls services: [NAMESPACE/]NAME",
    ),
    switchFlag("relay", "add the workload's password for a program that sends none to its proxy"),
  ],
  examples: [
    "grapevine run web --port 8080 -- node server.js",
    "grapevine run --as shop/nightly-report -- python report.py",
  ],
  run,
};

async function run(call: Call): Promise<number> {
  const { terminal, values, program, json } = call;
  const [given] = call.positionals;
  const as = values.one("as");
  if (given === undefined && as === undefined) {
    throw usageError(
      "NAME is missing: give the service to register, or --as WORKLOAD to run a client only",
    );
  }
  const service = given === undefined ? undefined : readServiceName(given);
  const agent = call.agent();
  const { addresses, kubernetesNames } = await agent.get("/v1/status");
  const lease = service && (await register(call, agent, service));
  const workload = readServiceName(as ?? given ?? "");
  let result: RunResult;
  try {
    const hasProxy = addresses.proxy !== "off";
    const own = hasProxy ? await proxyOf(agent, workload, as !== undefined) : undefined;
    const warn = (text: string) => terminal.err(`grapevine: ${text}\n`);
    if (values.has("relay") && (own === undefined || process.platform !== "linux"))
      warn("--relay has no effect without Linux, a proxy and a workload identity");
    using relays = new DisposableStack();
    const proxy = own ?? (hasProxy ? `http://${addresses.proxy}` : "off");
    const names =
      kubernetesNames && own
        ? { ...kubernetesNames, namespace: workload.namespace }
        : kubernetesNames;
    const urls = await proxyUrls(call, proxy, async (outside) => {
      return relays.use(await openRelay(proxy, warn, outside, meshHosts(agent, names))).url;
    });
    result = await runProgram(program, {
      env: programEnvironment(terminal.env, {
        ...urls,
        program,
        socket: agent.socket,
        service: service && `${service.namespace}/${service.name}`,
        instance: lease?.instance,
        workload: `${workload.namespace}/${workload.name}`,
      }),
      folder: terminal.folder,
      // With --json, standard output is reserved for the result.
      outputToStderr: json,
      beforeStop: async () => lease?.release(),
    });
  } finally {
    await lease?.release();
  }
  if (json) {
    const registered =
      service === undefined ? {} : { service: shortName(service), instance: lease?.instance };
    print(call, { ...registered, ...result }, () => "");
  }
  return result.exitCode;
}

/**
 * Only http_proxy leads all of a program's requests to the agent. https_proxy and Java's options are set to
 * reach the mesh, so their relays take other hosts the way that the program would have gone without them.
 */
async function proxyUrls(
  { terminal, values, program }: Call,
  proxy: string,
  open: (outside: Outside) => Promise<string>,
): Promise<Pick<ProgramFacts, "proxy" | "relay" | "https">> {
  if (proxy === "off" || process.platform !== "linux") return { proxy };
  const http = values.has("relay") || isDotnet(program) ? await open("agent") : proxy;
  const relay = await open("direct");
  const route = httpsRoute(terminal.env, proxy);
  if (route === undefined || (route === "direct" && isNode(program))) return { proxy: http, relay };
  const https = route === "agent" ? http : route === "direct" ? relay : await open(route);
  return { proxy: http, relay, https };
}

/** Without https_proxy, its fetch sends HTTPS through http_proxy, where --egress applies. */
function isNode([file = ""]: readonly string[]): boolean {
  return ["node", "nodejs", "npm", "npx"].includes(basename(file));
}

/** The runtime itself, or an executable that it has built. .NET sends credentials only when it is asked for them. */
function isDotnet([file = ""]: readonly string[]): boolean {
  return basename(file) === "dotnet" || existsSync(`${file}.runtimeconfig.json`);
}

function register({ values, terminal }: Call, agent: AgentClient, service: ServiceName) {
  const id = readInstanceId(values);
  const given = readRegistrationBody(values);
  const isPortChecked = given.check === undefined && given.unix === undefined;
  const body = isPortChecked ? { ...given, check: DEFAULT_CHECK } : given;
  const warn = (text: string) => terminal.err(`grapevine: ${text}\n`);
  return Lease.take(agent, service, id, body, warn);
}

/** Undefined if the agent may not represent the workload and does not have to. */
async function proxyOf(
  agent: AgentClient,
  workload: ServiceName,
  isNeeded: boolean,
): Promise<string | undefined> {
  try {
    return (await addWorkload(agent, workload)).proxy ?? undefined;
  } catch (error) {
    // Older agents do not support workloads.
    const isRefused = error instanceof GrapevineError && REFUSALS.includes(error.short);
    if (isRefused && !isNeeded) return undefined;
    throw error;
  }
}

interface ProgramFacts {
  /** The address of the proxy, with the credentials of the program; "off" without one. */
  readonly proxy: string;
  /** For Java: the URL that needs no credentials to lead to the mesh as the workload. */
  readonly relay?: string;
  /** Absent if https_proxy stays as it is. */
  readonly https?: string;
  readonly program?: readonly string[];
  readonly socket: string;
  /** Undefined if nothing is registered. */
  readonly service: string | undefined;
  readonly instance: string | undefined;
  /** The workload identity for its actor calls. */
  readonly workload: string;
}

/** Environment variables that make unmodified programs use the agent's proxy. */
export function programEnvironment(
  env: Environment,
  { proxy, relay, https, program = [], socket, service, instance, workload }: ProgramFacts,
): Record<string, string | undefined> {
  const own = {
    ...env,
    GRAPEVINE_SOCKET: socket,
    GRAPEVINE_WORKLOAD: workload,
    ...(service === undefined ? {} : { GRAPEVINE_SERVICE: service, GRAPEVINE_INSTANCE: instance }),
  };
  if (proxy === "off") return own;
  return {
    ...own,
    ...proxyVariables(env, proxy),
    ...(https === undefined ? {} : { ...httpsVariables(https), ...grpcVariables(env, proxy) }),
    ...(relay === undefined ? {} : { JAVA_TOOL_OPTIONS: javaOptions(env, relay, program) }),
  };
}
