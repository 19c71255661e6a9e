/**
 * Names as programs for Kubernetes write them: `web`, `web.shop`, `web.shop.svc` and `web.shop.svc.cluster.local`.
 * Such a name belongs to the mesh only while the mesh has that service, because `example.com` has the same form.
 */
import { isLabel, MESH_DOMAIN, type MeshTarget, meshHostOf, serviceKey } from "../names.ts";
import type { MeshView } from "../view.ts";
import type { DnsResponse, Question } from "./message.ts";
import { isOffered } from "./zone.ts";

export interface KubernetesNames {
  /** Such as cluster.local. */
  readonly domain: string;
  /** Of callers that have none of their own. */
  readonly namespace: string;
}

/** Resolvers try a name with these first. Podman would answer with a container's own address, past the mesh. */
const SEARCHED = [`.${MESH_DOMAIN}`, ".dns.podman"];

/** What the host would name in a cluster, whether or not it exists. */
export function parseKubernetesHost(
  host: string,
  { domain, namespace }: KubernetesNames,
): MeshTarget | undefined {
  const name = host.toLowerCase().replace(/\.$/, "");
  const suffix = [`.svc.${domain}`, ".svc"].find((each) => name.endsWith(each));
  const labels = name.slice(0, name.length - (suffix?.length ?? 0)).split(".");
  const [first = "", second, third, ...more] = labels;
  if (more.length > 0 || !labels.every(isLabel)) return undefined;
  if (second === undefined) {
    const isShort = suffix === undefined && first !== "localhost";
    return isShort ? { service: serviceKey(namespace, first), instance: undefined } : undefined;
  }
  if (third === undefined) return { service: serviceKey(second, first), instance: undefined };
  return suffix === undefined ? undefined : { service: serviceKey(third, second), instance: first };
}

/** Undefined unless the mesh has what the host names. */
export function kubernetesTarget(
  host: string,
  names: KubernetesNames,
  view: MeshView,
): MeshTarget | undefined {
  const target = parseKubernetesHost(host, names);
  return target !== undefined && isOffered(target, view) ? target : undefined;
}

/** The same question about the name under .mesh; unchanged if it is no such name, or `names` is undefined. */
export function inMeshZone(
  question: Question,
  names: KubernetesNames | undefined,
  view: MeshView,
): Question {
  if (names === undefined) return question;
  const [, service = "", host = ""] = /^((?:_[^.]+\.)?_tcp\.)?(.*)$/s.exec(question.name) ?? [];
  const searched = SEARCHED.find((each) => host.endsWith(each)) ?? "";
  const asked = host.slice(0, host.length - searched.length);
  // `web.mesh` is in the default namespace, whoever asks.
  if (searched === `.${MESH_DOMAIN}` && !asked.includes(".")) return question;
  const target = kubernetesTarget(asked, names, view);
  return target === undefined
    ? question
    : { name: service + meshHostOf(target), type: question.type };
}

/** Turns the response to the result of `inMeshZone` into one to the original question. */
export function asAsked(
  response: DnsResponse,
  { name }: Question,
  translated: Question,
): DnsResponse {
  if (name === translated.name) return response;
  // The SOA of the mesh's zone says nothing about this name.
  return {
    code: response.code,
    answers: response.answers.map((each) => ({ ...each, name })),
    authorities: [],
  };
}
