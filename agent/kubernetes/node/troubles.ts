/** What a node tells the verdict, in words. Pure. */
import { listNames } from "../../../observe/format.ts";
import type { Concern } from "../../../observe/report.ts";
import { CONSENT, type ForeignPolicy } from "../foreign-policies.ts";
import {
  isOptedOut,
  keyOf,
  MESH_LABEL,
  type Namespace,
  type Pod,
  type Service,
} from "../objects.ts";

/** With the value "expected", it keeps a pod that is not captured out of the verdict. */
export const EXPECTED_ANNOTATION = "grapevine.dev/uncaptured";
const NAMED_MAX = 5;
/** Pods start and certificates are renewed well within this. */
const PATIENCE_MS = 15_000;

export interface Trouble extends Omit<Concern, "sinceMs"> {
  /** It is routine for a moment. */
  readonly mayPass: boolean;
}

const UNCAPTURED = {
  hostNetwork: [
    "It uses the network of its node. Its calls bypass the mesh, and no AccessPolicy protects it.",
    `Remove hostNetwork, or annotate the pod with ${EXPECTED_ANNOTATION}=expected`,
  ],
  account: [
    "The name of its ServiceAccount is not a DNS label, so it has no identity, and its calls bypass the mesh.",
    "Give it a ServiceAccount whose name has no dots and at most 63 characters",
  ],
  unfound: [
    "The agent cannot tell which network namespace it has, so its calls wait or bypass the mesh.",
    "Set the chart's value agent.netnsDir to the folder in which the container runtime keeps network namespaces",
  ],
  agentless: [
    "No agent is ready on its node. It gets no calls from the mesh, and its own wait or bypass it.",
    "kubectl get pods -A -l app.kubernetes.io/name=grapevine -o wide",
  ],
} as const;

export function uncaptured(pod: Pod, why: keyof typeof UNCAPTURED): Trouble[] {
  if (isOptedOut(pod) || pod.metadata.annotations?.[EXPECTED_ANNOTATION] === "expected") return [];
  const [reason, remedy] = UNCAPTURED[why];
  const subject = keyOf(pod);
  const title = `Pod ${subject} is not captured`;
  const mayPass = why === "unfound" || why === "agentless";
  return [{ rule: "uncaptured", subject, title, reason, remedy, isCritical: false, mayPass }];
}

/** For a namespace that was in the mesh before the policies came. */
export function evadedPolicies(namespace: string, policies: readonly ForeignPolicy[]): Trouble[] {
  return [...Map.groupBy(policies, ({ kind }) => kind)].map(([kind, own]) => {
    const names = own.map(({ name }) => name);
    const trouble = platformTrouble(
      `${kind} does not protect the namespace ${namespace}`,
      `Calls through the mesh travel between agents, where ${listNames(names, NAMED_MAX)} cannot see them.`,
      replacing(namespace),
    );
    return { ...trouble, isCritical: true, mayPass: false };
  });
}

export function keptOut(namespace: string, policies: readonly ForeignPolicy[]): Trouble[] {
  if (policies.length === 0) return [];
  const titles = policies.map(({ kind, name }) => `${kind} ${name}`);
  const trouble = platformTrouble(
    `The namespace ${namespace} is kept out of the mesh`,
    `Its pods are not captured, because calls through the mesh would evade ${listNames(titles, NAMED_MAX)}.`,
    replacing(namespace),
  );
  return [{ ...trouble, mayPass: false }];
}

export function mislabelled({ metadata: { name, labels } }: Namespace): Trouble[] {
  const value = labels?.[MESH_LABEL];
  if (value === "disabled") return [];
  const trouble = platformTrouble(
    `The namespace ${name} is not in the mesh`,
    `Its label ${MESH_LABEL} is "${value}", and neither "enabled" nor "disabled".`,
    `kubectl label namespace ${name} ${MESH_LABEL}=enabled --overwrite`,
  );
  return [{ ...trouble, mayPass: false }];
}

export function misannotated({ metadata: { name } }: Namespace, annotation: string): Trouble {
  const trouble = platformTrouble(
    `The namespace ${name} exempts no port`,
    `Its annotation ${annotation} is not a list of numbers from 1 to 65535.`,
    `kubectl annotate namespace ${name} ${annotation}=9090,9100 --overwrite`,
  );
  return { ...trouble, mayPass: false };
}

function replacing(namespace: string): string {
  return `Write a NetworkPolicy or an AccessPolicy instead, then: kubectl label namespace ${namespace} ${CONSENT}`;
}

export function platformTrouble(title: string, reason: string, remedy: string): Trouble {
  return {
    rule: "platform",
    subject: title,
    title,
    reason,
    remedy,
    isCritical: false,
    mayPass: true,
  };
}

export function unoffered(service: string, node: string, reason: string): Trouble {
  return platformTrouble(
    `Pods of ${service} on ${node} get no calls from the mesh`,
    reason,
    "See that a bridge runs, and that the Service keeps to the limits of the mesh",
  );
}

export function startedEarly(pods: readonly string[], node: string): Trouble {
  const trouble = platformTrouble(
    `Pods started before the agent when ${node} rebooted`,
    `${listNames(pods, NAMED_MAX)} may still have connections that bypass the mesh. New ones are captured.`,
    "Restart those that keep connections open; drain a node before you reboot it",
  );
  return { ...trouble, mayPass: false };
}

export function shutOut(service: Service, setting: string): Trouble {
  return platformTrouble(
    `No pod can call ${keyOf(service)}`,
    `Its calls are not captured because of ${setting}, and an AccessPolicy closes its pods' port to all that are not.`,
    "Remove that setting, or take all Services that lead to that port out of the AccessPolicy",
  );
}

/** Remembers when each trouble began. */
export class TroubleLog {
  #current = new Map<string, Trouble & Concern>();

  update(troubles: readonly Trouble[], wallMs: number): void {
    const sinceOf = (subject: string) => this.#current.get(subject)?.sinceMs ?? wallMs;
    this.#current = new Map(
      troubles.map((each) => [each.subject, { ...each, sinceMs: sinceOf(each.subject) }]),
    );
  }

  concerns(wallMs: number): Concern[] {
    return [...this.#current.values()].flatMap(({ mayPass, ...concern }) =>
      mayPass && wallMs - concern.sinceMs < PATIENCE_MS ? [] : [concern],
    );
  }
}
