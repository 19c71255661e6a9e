/** The bridge's side of enrolment: a token names a node, and the node gets the rights of its pods. */
import { isPlace } from "../../../core/trust/fields.ts";
import type { IssuerLimits } from "../../../core/trust/issuer.ts";
import { covers } from "../../../core/trust/patterns.ts";
import type { CertificateRequest } from "../../../core/trust/request.ts";
import {
  type Attestation,
  type Attestor,
  liveOriginOf,
} from "../../../membership/trust/attestor.ts";
import type { Refusal } from "../../../membership/trust/messages.ts";
import type { KubernetesApi } from "../../../transport/kubernetes/api.ts";
import {
  AGENT_ACCOUNT,
  agentNameOf,
  isGatewayNode,
  TOKEN_AUDIENCE,
  TOKEN_METHOD,
} from "../installation.ts";
import {
  hasNetwork,
  inNamespaces,
  type KubernetesObject,
  type Namespace,
  type Pod,
  type Service,
} from "../objects.ts";
import { rightsOf } from "../rights.ts";
import type { BridgeSettings } from "./settings.ts";

const ZONE_LABEL = "topology.kubernetes.io/zone";

export interface TokenAttestorOptions {
  readonly api: KubernetesApi;
  readonly settings: Pick<BridgeSettings, "cluster" | "namespace">;
  /** Of all nodes. A node's own label would let it choose where a DataPolicy believes it to be. */
  readonly region: string;
  readonly limits: () => IssuerLimits | string;
  /** The enrolled namespaces, and all Services; undefined until both are known. */
  readonly known: () =>
    | { readonly namespaces: readonly Namespace[]; readonly services: readonly Service[] }
    | undefined;
}

interface TokenReview {
  readonly status?: {
    readonly authenticated?: boolean;
    readonly error?: string;
    readonly audiences?: readonly string[];
    readonly user?: {
      readonly username?: string;
      readonly extra?: Readonly<Record<string, readonly string[]>>;
    };
  };
}

export function tokenAttestor(options: TokenAttestorOptions): Attestor {
  return {
    method: TOKEN_METHOD,
    attest: (request, done) =>
      void attest(request, options)
        .catch((error: Error): Refusal => ({ code: "busy", reason: error.message }))
        .then(done),
  };
}

async function attest(
  request: CertificateRequest,
  options: TokenAttestorOptions,
): Promise<Attestation | Refusal> {
  const { api, settings, region } = options;
  const agent = await podOf(Buffer.from(request.proof).toString().trim(), options);
  if (typeof agent === "string") return { code: "invalid", reason: agent };
  const nodeName = agent.spec.nodeName ?? "";
  const names = [0, 1].map((slot) => agentNameOf(settings.cluster, nodeName, slot));
  if (!names.includes(request.name)) {
    const reason = `the token is from the node ${nodeName}, whose agents are ${names.join(" and ")}`;
    return { code: "invalid", reason };
  }
  const [node, { items }] = await Promise.all([
    api.get<KubernetesObject>(`/api/v1/nodes/${nodeName}`),
    api.list<Pod>("/api/v1/pods", { fieldSelector: `spec.nodeName=${nodeName}` }),
  ]);
  const [known, limits] = [options.known(), options.limits()];
  if (typeof limits === "string") return { code: "busy", reason: limits };
  if (known === undefined) return { code: "busy", reason: "it is starting" };
  const pods = inNamespaces(items.filter(hasNetwork), known.namespaces);
  const wanted = rightsOf(pods, known.services, pods);
  const zone = node.metadata.labels?.[ZONE_LABEL];
  return {
    grant: {
      name: request.name,
      zone: isPlace(zone) ? zone : "",
      region,
      // One pod beyond the issuer's limits must not cost the others their rights.
      services: wanted.services.filter((service) => covers(limits.services, service)),
      workloads: wanted.workloads.filter((workload) => covers(limits.workloads, workload)),
      gateways: isGatewayNode(node) ? limits.gateways : [],
      policies: [],
      observe: [],
    },
    origin: liveOriginOf(agent.metadata.uid ?? ""),
    // A revoked name stays revoked for as long as this pod exists.
    grantedAt: Math.min(Date.now(), Date.parse(agent.metadata.creationTimestamp ?? "")),
  };
}

/** Returns the agent's pod to which the token is bound, or why there is none. */
async function podOf(
  token: string,
  { api, settings }: TokenAttestorOptions,
): Promise<Pod | string> {
  if (token === "") return "the node has no token";
  const spec = { token, audiences: [TOKEN_AUDIENCE] };
  const reviews = "/apis/authentication.k8s.io/v1/tokenreviews";
  const { status = {} } = await api.create<TokenReview>(reviews, { spec });
  // An authenticator that ignores audiences returns none.
  if (status.authenticated !== true || status.audiences?.includes(TOKEN_AUDIENCE) !== true) {
    return `Kubernetes rejects the token: ${status.error ?? `it is not for "${TOKEN_AUDIENCE}"`}`;
  }
  const { username, extra = {} } = status.user ?? {};
  const account = `system:serviceaccount:${settings.namespace}:${AGENT_ACCOUNT}`;
  if (username !== account) return `the token belongs to ${username}, not to ${account}`;
  const [name] = extra["authentication.kubernetes.io/pod-name"] ?? [];
  const [uid] = extra["authentication.kubernetes.io/pod-uid"] ?? [];
  if (name === undefined) return "the token is not bound to a pod";
  // The API server remembers its verdict on a token for some seconds.
  const pod = await api.find<Pod>(`/api/v1/namespaces/${settings.namespace}/pods/${name}`);
  const isRunning = pod !== undefined && pod.metadata.uid === uid && pod.spec.nodeName;
  return isRunning ? pod : `the token's pod ${name} runs on no node`;
}
