/**
 * Parses registrations in the configuration file. The fields are those of the local API; each error
 * has its position in the file.
 */
import { valueAt } from "../../policies/documents/fields.ts";
import type { Problem } from "../registrations/field-schemas.ts";
import { defaultInstanceId, type Registration } from "../registrations/registration.ts";
import { readRegistration } from "../registrations/schema.ts";
import type { YamlDocument } from "./yaml.ts";

/** Parses the list under `services:`. Errors are added to `problems` with file, line and column. */
export function readDeclared(document: YamlDocument, problems: string[]): readonly Registration[] {
  const services = valueAt(document.value, "services") ?? [];
  if (!Array.isArray(services)) {
    const place = document.placeOf(["services"]);
    problems.push(`${place}: services: expects a list ("- name: web" and so on)`);
    return [];
  }
  const registrations: Registration[] = [];
  const seen = new Map<string, string>();
  for (const [index, value] of services.entries()) {
    const place = document.placeOf(["services", index]);
    const read = readRegistration(value);
    if (!read.ok) {
      for (const problem of read.problems) problems.push(describe(problem, index, document));
      continue;
    }
    const { registration } = read;
    if (registration.leaseMs !== undefined) {
      problems.push(
        `${place}: services[${index}].leaseMs: a declared service has no lease; it ` +
          "stays registered while the file declares it",
      );
      continue;
    }
    const { namespace, name, ports } = registration;
    const key = `${namespace}/${name}/${registration.id ?? defaultInstanceId("", ports)}`;
    const earlier = seen.get(key);
    if (earlier !== undefined) {
      problems.push(
        `${place}: services[${index}]: is already declared at ${earlier}; give one of ` +
          'them another "id"',
      );
    }
    seen.set(key, place);
    registrations.push(registration);
  }
  return registrations;
}

function describe({ path, message }: Problem, index: number, document: YamlDocument): string {
  const steps = path.split(/[.[\]]+/).filter((step) => step !== "");
  const place = document.placeOf(["services", index, ...steps]);
  return `${place}: services[${index}]${path === "" ? "" : `.${path}`}: ${message}`;
}
