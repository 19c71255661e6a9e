/** `grapevine register`: registers an instance that runs on this host. */
import type { LocalInstanceShape } from "../../agent/api/shapes.ts";
import { DEFAULT_NAMESPACE } from "../../core/names.ts";
import type { Definition } from "../command.ts";
import { print } from "../output.ts";
import { REGISTRATION_FLAGS, readInstanceId, readRegistrationBody } from "../registration-flags.ts";
import { readServiceName, servicePath, shortName } from "../service-names.ts";

export const command: Definition = {
  summary: "register an instance of a service",
  details:
    "Returns once the registration is on disk and usable on this agent. Registering the same " +
    "id again updates it. An instance with a check receives requests after the first " +
    "successful check.",
  positionals: [{ name: "[NAMESPACE/]NAME", required: true, complete: "services" }],
  flags: REGISTRATION_FLAGS,
  examples: [
    "grapevine register web --port 8080 --check http:/healthz",
    "grapevine register shop/db --port 5432 --protocol tcp",
  ],
  async run(call) {
    const service = readServiceName(call.positionals[0] ?? "");
    const id = readInstanceId(call.values);
    const body = readRegistrationBody(call.values);
    const path = `${servicePath(service)}/${id}` as const;
    const instance = await call.agent().request("PUT", path, { body });
    return print(call, instance, () => {
      const dial = instance.ports
        .map(({ servicePort }) => dialled(service, servicePort, instance.protocol))
        .join(", ");
      const place = `registered ${shortName(service)}/${instance.id} at ${instance.address}`;
      return `${place}, reachable as ${dial}${obstacle(instance)}\n`;
    });
  },
};

/** Why the instance receives no requests yet. */
function obstacle({ health, check }: LocalInstanceShape): string {
  if (health === "maintenance")
    return "; it is in maintenance and receives no requests until that ends";
  const waits = check !== undefined && health === "failing";
  return waits ? `; it receives requests once its ${check.type} check succeeds` : "";
}

function dialled(
  { namespace, name }: { namespace: string; name: string },
  port: number,
  protocol: string,
): string {
  const host = namespace === DEFAULT_NAMESPACE ? `${name}.mesh` : `${name}.${namespace}.mesh`;
  if (protocol === "tcp") return `${host}:${port}`;
  return port === 80 ? `http://${host}/` : `http://${host}:${port}/`;
}
