/** Further instances: those that the user asks for, and those that would mend a weak point. */
import type { MeshFile } from "./files/mesh-file.ts";
import { ALL, unknownName } from "./files/mesh-rules.ts";
import { hostsOf, PhraseError } from "./files/phrases.ts";
import type { Scenario } from "./files/scenario-file.ts";
import { Mesh } from "./mesh.ts";
import { byRoom } from "./model/injection.ts";
import type { Summary } from "./summary.ts";

export interface Placement {
  readonly service: string;
  readonly hosts: readonly string[];
}

export interface WeakPoint extends Placement {
  /** Such as "reviews has no instance left". */
  readonly why: string;
}

/** Below this share of errors, or of causes, there is no weak point. */
const ERRORS_MIN = 0.01;
const CAUSE_SHARE_MIN = 0.05;

/** "reviews@a" or "reviews@a,b". */
export function readPlacement(text: string, mesh: Mesh): Placement {
  const [name = "", places, more] = text.split("@");
  if (!places || more !== undefined) throw new PhraseError("a placement is SERVICE@HOST");
  const service = mesh.services.get(mesh.shortName(name));
  if (service === undefined)
    throw new PhraseError(unknownName("service", name, mesh.services.keys()));
  if (service.hosts.length === 0) throw new PhraseError(`${name} has no instances of its own`);
  const hosts = hostsOf(places.split(","), mesh).filter((host) => !service.hosts.includes(host));
  if (hosts.length === 0) throw new PhraseError(`${name} runs there already`);
  return { service: service.name, hosts };
}

export function withPlacements(file: MeshFile, placements: readonly Placement[]): MeshFile {
  const mesh = new Mesh(file);
  const services = Object.entries(file.spec.services).map(([name, spec]) => {
    const own = placements.filter(({ service }) => service === mesh.shortName(name));
    return [name, { ...spec, hosts: [...spec.hosts, ...own.flatMap(({ hosts }) => hosts)] }];
  });
  return { ...file, spec: { ...file.spec, services: Object.fromEntries(services) } };
}

/** The services at which requests failed for want of an instance or a worker, and where to add one. */
export function weakPoints(mesh: Mesh, { steps }: Scenario, summary: Summary): WeakPoint[] {
  const isHarmed = summary.clients.some(
    ({ client, errors }) => client !== ALL && (errors?.mean ?? 0) >= ERRORS_MIN,
  );
  if (!isHarmed) return [];
  return [...mesh.services.values()].flatMap(({ name, hosts }) => {
    const causes = summary.causes.filter(({ cause }) => cause.startsWith(`${name}: `));
    const shareOf = (form: RegExp) =>
      causes.reduce((sum, { cause, share }) => sum + (form.test(cause) ? share : 0), 0);
    if (hosts.length === 0 || shareOf(/./) < CAUSE_SHARE_MIN) return [];
    const lost = steps.flatMap((step) => {
      const isOwn = step.on === "service" && step.service === name;
      const isLoss = step.on === "hosts" || (isOwn && ["kill", "hang"].includes(step.verb));
      return isLoss ? (step.hosts ?? mesh.hosts) : [];
    });
    const left = hosts.filter((host) => !lost.includes(host));
    const isShort = shareOf(/worker|overloaded/) >= CAUSE_SHARE_MIN;
    const free = mesh.hosts.filter((host) => !hosts.includes(host) && !lost.includes(host));
    if (free.length === 0 || (left.length > 0 && !isShort)) return [];
    const why =
      left.length === 0
        ? `${name} runs only on ${hosts.join(", ")}`
        : `${name} has too few workers on ${left.join(", ")}`;
    const wanted = left.length === 0 ? hosts.length : left.length;
    return { service: name, why, hosts: byRoom(mesh, free).slice(0, wanted) };
  });
}
