/** `grapevine access check`: whether a call would be admitted, and by which rule. */

import { isActorService, parseActorType } from "../../core/actors/definition.ts";
import type { PolicyObject } from "../../core/policy.ts";
import type { ServiceKey } from "../../core/types.ts";
import { fieldsAt, valueAt } from "../../policies/documents/fields.ts";
import { isPort } from "../../transport/capture/rules.ts";
import { type Definition, usageError, valueFlag } from "../command.ts";
import { print, warn } from "../output.ts";
import { FILE_FLAGS, readPolicyFiles } from "../policy-files.ts";
import { readServiceName } from "../service-names.ts";

const CALLER = /^(?:node:[a-z0-9-]{1,63}|[a-z0-9-]{1,63}\/[a-z0-9-]{1,63})$/;

export const command: Definition = {
  summary: "check whether a call would be admitted, and by which rule",
  details:
    "Uses the policies in force, also of the backends that routes and selectors lead to; those in --file replace the ones with the same names. Exits " +
    "with 1 if the call would be refused. Without METHOD and PATH, it checks a TCP connection; " +
    "with METHOD alone, an actor call.",
  positionals: [
    { name: "METHOD", required: false },
    { name: "PATH", required: false },
  ],
  flags: [
    valueFlag("from", "CALLER", "a workload such as shop/web, or an agent such as node:web-17", {
      required: true,
    }),
    valueFlag("to", "SERVICE", "[NAMESPACE/]NAME", { required: true, complete: "services" }),
    valueFlag("port", "PORT", "for rules with ports: that of the service, or of its pods"),
    ...FILE_FLAGS,
  ],
  examples: [
    "grapevine access check --from shop/web --to shop/orders GET /v1/orders",
    "grapevine access check --from shop/web --to shop/db -f access.yaml",
  ],
  async run(call) {
    const { values, positionals } = call;
    const from = values.one("from") ?? "";
    if (!CALLER.test(from)) {
      throw usageError(`--from: expects NAMESPACE/NAME or node:NAME, not "${from}"`);
    }
    const port = values.has("port") ? Number(values.one("port")) : undefined;
    if (port !== undefined && !isPort(port)) {
      throw usageError(`--port: expects a number from 1 to 65535, not "${values.one("port")}"`);
    }
    const { namespace, name } = readServiceName(values.one("to") ?? "");
    const files = values.has("file") ? (await readPolicyFiles(call)).objects : [];
    const { judgeSupposed } = await import("../../policies/supposed-call.ts");
    const inForce = await call.agent().get("/v1/policies");
    const [method = "", target = ""] = positionals;
    const isActorCall = method !== "" && target === "";
    const services = await call.agent().get("/v1/services");
    const find = (key: string) => services.find((each) => `${each.namespace}/${each.name}` === key);
    const named = `${namespace}/${name}`;
    const isType = isActorCall && !isActorService(named as ServiceKey);
    const type = isType ? parseActorType(named) : undefined;
    // A service of that name keeps its meaning, unless an actor type is offered under it, too.
    const service = type !== undefined && (find(type) || !find(named)) ? type : named;
    if (!isActorCall && find(service) === undefined) warn(call, `no agent offers ${service}`);
    const registeredAs = (key: string) =>
      (find(key)?.instances ?? []).flatMap((each) => each.registeredAs ?? []);
    const answer = judgeSupposed(
      [...inForce, ...files],
      { from, service, method, target, port },
      registeredAs,
    );
    const namesPorts = (object: PolicyObject) =>
      object["kind"] === "AccessPolicy" &&
      valueAt(object, "metadata.namespace") === namespace &&
      ["allow", "deny"].some((list) => fieldsAt(object, `spec.${list}.*.ports`).length > 0);
    if (port === undefined && !isActorCall && [...inForce, ...files].some(namesPorts)) {
      warn(call, `rules in the namespace ${namespace} depend on the port; give it with --port`);
    }
    const { isAdmitted, rule, dryRun } = answer;
    print(call, { from, to: service, ...answer }, () => {
      const verdict = isAdmitted ? "admitted" : "refused";
      const later = dryRun === null ? "" : `with the dry runs enforced: ${dryRun}\n`;
      return `${verdict}: ${rule}\n${later}`;
    });
    return isAdmitted ? 0 : 1;
  },
};
