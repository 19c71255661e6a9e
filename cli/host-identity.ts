/** The `identity` commands work through the host's agent if it runs, and on its data directory otherwise. */
import { resolve } from "node:path";
import type { NodeStatus } from "../agent/api/status.ts";
import { defaultDataDir, hostFacts } from "../agent/config/paths.ts";
import { GrapevineError } from "../core/errors.ts";
import { type Call, type Flag, pathFlag } from "./command.ts";

export const HOST_FLAGS: readonly Flag[] = [
  pathFlag("data-dir", "DIR", "data directory of the agent, if it is not running", {
    variable: "GRAPEVINE_DATA_DIR",
    fallback: "as for `grapevine agent`",
  }),
  pathFlag("identity", "FILE", "identity file of the agent, if it has one and is not running", {
    variable: "GRAPEVINE_IDENTITY",
  }),
];

export interface FoundHost {
  readonly isRunning: boolean;
  readonly dataDir: string;
  readonly file: string | undefined;
}

export async function findHost(call: Call): Promise<FoundHost> {
  const { values, terminal } = call;
  const { env, folder } = terminal;
  const pathOf = (flag: string, variable: string) => {
    const given = values.one(flag) ?? env[variable];
    return given ? resolve(folder, given) : undefined;
  };
  const given = pathOf("data-dir", "GRAPEVINE_DATA_DIR");
  const found = {
    dataDir: given ?? defaultDataDir(env, hostFacts()),
    file: pathOf("identity", "GRAPEVINE_IDENTITY"),
  };
  const status = await statusOf(call);
  const { dataDirHolder } = await import("../transport/storage/data-dir.ts");
  // A flag outranks the variable, and the socket may be forwarded from another host.
  const isNamed = given !== undefined && (values.has("data-dir") || !values.has("socket"));
  const isMeant = status !== undefined && (!isNamed || dataDirHolder(given) === status.pid);
  if (isMeant && status.trust === undefined) {
    throw new GrapevineError(
      "conflict",
      "the running agent is of an earlier release; restart it first",
    );
  }
  return { ...found, isRunning: isMeant && status.trust?.isDevelopment === false };
}

async function statusOf(call: Call): Promise<NodeStatus | undefined> {
  try {
    return await call.agent().get("/v1/status");
  } catch (error) {
    const isAbsent = error instanceof GrapevineError && error.short === "agent_unreachable";
    if (isAbsent && !call.values.has("socket")) return undefined;
    throw error;
  }
}
