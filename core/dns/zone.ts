/**
 * Answers questions about the zone `mesh` and the reverse zones of the virtual addresses from one view
 * of the mesh. A name always resolves to a virtual address: an instance's own address would bypass the
 * router, and is usually not reachable from here.
 */
import { isMeshHost, MESH_DOMAIN, type MeshTarget, meshHostOf, parseMeshHost } from "../names.ts";
import { goesBy, hasMeshName, type InstanceView, type MeshView } from "../view.ts";
import { type AddressBlock, reversedAddress, reverseZoneOf } from "./address-block.ts";
import type { DnsResponse, Question, ResourceRecord, SoaData } from "./message.ts";

/** The virtual addresses of names. */
export interface AddressBook {
  /** Undefined with `--vip off`. */
  readonly block: AddressBlock | undefined;
  /** Undefined unless a connection to the address reaches the service. */
  addressOf(name: string): string | undefined;
  nameOf(address: string): string | undefined;
}

/** Seconds for which resolvers may cache an answer, and a negative one. */
const TTL_S = 5;
const NEGATIVE_TTL_S = 1;
/** SRV priorities: clients try healthy instances first. */
const PRIORITY_HEALTHY = 0;
const PRIORITY_UNHEALTHY = 1;

/** Undefined if the name is in none of the agent's zones. */
export function answerQuestion(
  question: Question,
  view: MeshView,
  book: AddressBook,
): DnsResponse | undefined {
  const { name } = question;
  if (name === MESH_DOMAIN) return answerApex(question, view);
  if (isMeshHost(name)) return answerName(question, view, book);
  const zone = book.block && reverseZoneOf(book.block, name);
  return zone === undefined ? undefined : answerAddress(question, zone, view, book);
}

/** The service or instance whose address is asked for; undefined for any other question. */
export function askedForAddress({ name, type }: Question, view: MeshView): MeshTarget | undefined {
  if (type !== "A" && type !== "ANY") return undefined;
  const target = parseMeshHost(name);
  return target !== undefined && isOffered(target, view) ? target : undefined;
}

/** Whether the service or instance is registered, healthy or not. */
export function isOffered({ service, instance }: MeshTarget, view: MeshView): boolean {
  const found = view.services.get(service);
  if (found === undefined || !hasMeshName(found)) return false;
  if (found.protocol === "actor") return instance === undefined;
  return instance === undefined || found.instances.some((each) => goesBy(each, instance));
}

function answerApex({ name, type }: Question, view: MeshView): DnsResponse {
  if (type === "SOA") return found([soaOf(name, view)]);
  if (type === "NS") return found([{ name, type: "NS", ttl: TTL_S, data: "localhost" }]);
  return nothing("NOERROR", MESH_DOMAIN, view);
}

function answerName({ name, type }: Question, view: MeshView, book: AddressBook): DnsResponse {
  const { host, isService } = splitService(name);
  const target = parseMeshHost(host);
  if (target === undefined || !isOffered(target, view)) {
    const exists = isNamespace(host, view);
    return nothing(exists ? "NOERROR" : "NXDOMAIN", MESH_DOMAIN, view);
  }
  if (type === "SRV") return orNothing(locate(name, target, view), view);
  const address = type === "A" || type === "ANY" ? book.addressOf(meshHostOf(target)) : undefined;
  if (address === undefined || isService) return nothing("NOERROR", MESH_DOMAIN, view);
  return found([{ name, type: "A", ttl: TTL_S, data: address }]);
}

/** "_http._tcp.web.mesh" (RFC 2782) asks about web.mesh; any protocol name is accepted. */
function splitService(name: string): { readonly host: string; readonly isService: boolean } {
  const [, host] = /^(?:_[^.]+\.)?_tcp\.(.+)$/.exec(name) ?? [];
  return { host: host ?? name, isService: host !== undefined };
}

/** One record for each instance and port; its target is the name of that instance. */
function locate(name: string, { service, instance }: MeshTarget, view: MeshView): ResourceRecord[] {
  const instances = view.services.get(service)?.instances ?? [];
  return instances
    .filter((each) => !each.conflict && (instance === undefined || goesBy(each, instance)))
    .flatMap((each) =>
      each.ports.map((port) => ({
        name,
        type: "SRV" as const,
        ttl: TTL_S,
        data: {
          priority:
            each.weight > 0 && isHealthy(each, view) ? PRIORITY_HEALTHY : PRIORITY_UNHEALTHY,
          weight: each.weight,
          port,
          target: meshHostOf({ service, instance: each.id }),
        },
      })),
    );
}

function isHealthy({ health, agent }: InstanceView, view: MeshView): boolean {
  const member = view.members.get(agent);
  return health === "passing" && member?.state === "alive" && !member.leaving;
}

/** "shop.mesh" exists as soon as "web.shop.mesh" does, even if no service has this name. */
function isNamespace(host: string, view: MeshView): boolean {
  const [namespace, ...rest] = host.split(".");
  if (rest.length !== 1) return false;
  for (const service of view.services.values()) {
    if (service.namespace === namespace && hasMeshName(service)) return true;
  }
  return false;
}

function answerAddress(
  { name, type }: Question,
  zone: string,
  view: MeshView,
  book: AddressBook,
): DnsResponse {
  if (name === zone && type === "SOA") return found([soaOf(zone, view)]);
  const address = reversedAddress(name);
  if (address === undefined) return nothing("NOERROR", zone, view);
  const host = book.nameOf(address);
  const target = host === undefined ? undefined : parseMeshHost(host);
  if (host === undefined || target === undefined || !isOffered(target, view)) {
    return nothing("NXDOMAIN", zone, view);
  }
  if (type !== "PTR" && type !== "ANY") return nothing("NOERROR", zone, view);
  return found([{ name, type: "PTR", ttl: TTL_S, data: host }]);
}

function found(answers: readonly ResourceRecord[]): DnsResponse {
  return { code: "NOERROR", answers, authorities: [] };
}

function orNothing(answers: readonly ResourceRecord[], view: MeshView): DnsResponse {
  return answers.length > 0 ? found(answers) : nothing("NOERROR", MESH_DOMAIN, view);
}

/** A negative answer carries the zone's SOA, which limits how long it is cached (RFC 2308). */
function nothing(code: "NOERROR" | "NXDOMAIN", zone: string, view: MeshView): DnsResponse {
  return { code, answers: [], authorities: [soaOf(zone, view)] };
}

function soaOf(name: string, view: MeshView): ResourceRecord {
  const data: SoaData = {
    mname: "localhost",
    rname: "nobody.invalid",
    serial: view.version % 2 ** 32,
    refresh: 3_600,
    retry: 1_200,
    expire: 604_800,
    minimum: NEGATIVE_TTL_S,
  };
  return { name, type: "SOA", ttl: NEGATIVE_TTL_S, data };
}
