/** `policy check --require`: checks an organization's rules against files, or against the mesh. */
import { resolve } from "node:path";
import { readRequirementsFile } from "../agent/config/requirements-file.ts";
import { wantedPolicies } from "../agent/policies/changes.ts";
import { GrapevineError } from "../core/errors.ts";
import { DEFAULT_NAMESPACE } from "../core/names.ts";
import type { PolicyObject } from "../core/policy.ts";
import type { WallMillis } from "../core/types.ts";
import {
  checkRequirements,
  type RequirementResult,
  servicesNamedBy,
} from "../policies/requirements/check.ts";
import type { Requirement } from "../policies/requirements/schema.ts";
import type { Call } from "./command.ts";
import { print, warn } from "./output.ts";
import type { Style } from "./terminal.ts";
import { printable } from "./text-table.ts";

const SHOWN: Readonly<Record<RequirementResult["status"], readonly [Style, string]>> = {
  met: ["green", ""],
  violated: ["red", ""],
  unknown: ["red", ""],
  skipped: ["yellow", " (files cannot tell; check the mesh, without --file)"],
  empty: ["yellow", " (nothing matches)"],
};

/** `objects`: undefined to check the mesh. Returns 1 if a requirement is violated or unknown. */
export async function showRequirements(
  call: Call,
  file: string,
  objects: readonly PolicyObject[] | undefined,
): Promise<number> {
  const {
    requirements,
    problems,
    warnings = [],
  } = readRequirementsFile(resolve(call.terminal.folder, file), file);
  if (requirements === undefined) throw new GrapevineError("policy_invalid", problems.join("\n"));
  warn(call, warnings);
  const results =
    objects === undefined
      ? await call.agent().request("POST", "/v1/requirements/check", {
          body: requirements,
        })
      : checkFiles(requirements.rules, objects, call.values.one("namespace") ?? DEFAULT_NAMESPACE);
  print(call, results, () => results.map((result) => format(result, call)).join(""));
  return results.some(({ status }) => status === "violated" || status === "unknown") ? 1 : 0;
}

function checkFiles(
  rules: readonly Requirement[],
  objects: readonly PolicyObject[],
  namespace: string,
): readonly RequirementResult[] {
  const at = 0 as WallMillis;
  const documents = wantedPolicies(objects, namespace).map(({ key, object }) => {
    return { ...key, object, generation: 1, createdAt: at, acceptedAt: at };
  });
  const services = servicesNamedBy(documents);
  return checkRequirements(rules, { documents, services, mesh: undefined });
}

function format({ status, text, details, remedy }: RequirementResult, { terminal }: Call): string {
  const [style, note] = SHOWN[status];
  const more = status === "violated" ? [...details, `fix: ${remedy}`] : details;
  const lines = more.map((line) => `${" ".repeat(10)}${printable(line)}\n`);
  return `${terminal.style(style, status.padEnd(8))}  ${text}${note}\n${lines.join("")}`;
}
