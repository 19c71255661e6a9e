/** What the `ca` commands have in common: the authority's directory, and flags for rights. */
import { resolve } from "node:path";
import { readDuration } from "../agent/config/values.ts";
import { type Call, type Flag, pathFlag, switchFlag, usageError, valueFlag } from "./command.ts";
import { reading } from "./registration-flags.ts";

export const CA_FLAG: Flag = pathFlag("ca", "DIR", "directory of the authority", {
  fallback: "./ca",
});

export function listFlag(name: string, summary: string): Flag {
  return valueFlag(name, "LIST", summary);
}

export function ttlFlag(summary: string, name = "ttl"): Flag {
  return valueFlag(name, "DURATION", summary);
}

export function outputFlag(summary: string): Flag {
  return pathFlag("output", "FILE", summary, { short: "o", required: true });
}

/** What a certificate says besides its name. */
export const GRANT_FLAGS: readonly Flag[] = [
  valueFlag("zone", "ZONE", "bind the identity to this zone"),
  valueFlag("region", "REGION", "bind the identity to this region"),
  {
    ...listFlag(
      "services",
      "services the agent may offer: comma-separated NS/NAME patterns with *, or none",
    ),
    example: "shop/*",
  },
  switchFlag("any-service", "let the agent offer every service"),
  listFlag("policies", "policy objects that it may sign, in the same form; for operators"),
  listFlag(
    "gateways",
    "Gateways that the agent may serve and Secrets it may read, in the same form",
  ),
  listFlag(
    "workloads",
    "workload identities that it may use to call services (default: those in --services)",
  ),
  listFlag(
    "observe",
    "services whose individual requests its dashboard may show, in the same form",
  ),
];

export function authorityDir({ terminal, values }: Call): string {
  return resolve(terminal.folder, values.one("ca") ?? "ca");
}

/** For the commands that also take the path as their argument, which the help calls `placeholder`. */
export function argumentOrAuthorityDir(call: Call, placeholder: string): string {
  const [path] = call.positionals;
  if (path === undefined) return authorityDir(call);
  if (call.values.has("ca")) throw usageError(`give either ${placeholder} or --ca`);
  return resolve(call.terminal.folder, path);
}

export function readTtl({ values }: Call, flag = "ttl"): number | undefined {
  const ttl = values.one(flag);
  return ttl === undefined ? undefined : reading(flag, () => readDuration(ttl));
}

export function patternsOf(list: string | undefined): readonly string[] | undefined {
  if (list === undefined) return undefined;
  const patterns = list.split(",").map((pattern) => pattern.trim());
  return patterns.length === 1 && patterns[0] === "none" ? [] : patterns;
}

/** Reads GRANT_FLAGS. The services must be named, so that nobody permits all of them by omission. */
export function readGrant({ values }: Call) {
  const listed = (flag: string) => patternsOf(values.one(flag));
  if (values.has("services") === values.has("any-service")) {
    throw usageError("give either --services, such as 'shop/*' or none, or --any-service");
  }
  const workloads = listed("workloads");
  return {
    zone: values.one("zone") ?? "",
    region: values.one("region") ?? "",
    services: listed("services") ?? ["*/*"],
    policies: listed("policies") ?? [],
    gateways: listed("gateways") ?? [],
    observe: listed("observe") ?? [],
    ...(workloads && { workloads }),
  };
}

export function isoDate(unixMs: number): string {
  return new Date(unixMs).toISOString();
}
