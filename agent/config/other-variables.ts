/** Variables that Grapevine reads or sets, besides the settings of an agent. */
export interface OtherVariable {
  readonly summary: string;
  readonly type: string;
  readonly fallback: string;
  readonly example: string;
}

function exported(summary: string, example: string): OtherVariable {
  return { summary, type: "string", fallback: "set by Grapevine", example };
}

export const OTHER_VARIABLES: Readonly<Record<string, OtherVariable>> = {
  GRAPEVINE_CONFIG: {
    summary: "configuration file of `grapevine agent`; the same as `--config`",
    type: "path",
    fallback: "none",
    example: "/etc/grapevine/agent.yaml",
  },
  GRAPEVINE_CA_PASSPHRASE: {
    summary: "passphrase of the authority's key, for `grapevine ca`; empty for an unencrypted key",
    type: "string",
    fallback: "asked for",
    example: "correct horse battery staple",
  },
  GRAPEVINE_SIGNER: {
    summary: "identity that signs policies; the same as `--signer`",
    type: "path",
    fallback: "the agent's identity",
    example: "alice.id",
  },
  GRAPEVINE_SERVICE: exported(
    "set by the agent for exec checks and by `grapevine run`: the service",
    "default/web",
  ),
  GRAPEVINE_INSTANCE: exported("set in the same cases: the instance", "web-1-8080"),
  GRAPEVINE_WORKLOAD: exported(
    "set by `grapevine run`: the workload identity used by `connect`",
    "shop/web",
  ),
  GRAPEVINE_STORE: {
    summary:
      "where programs and `grapevine store` find the [store](../guides/actors.md#stores) of durable actors",
    type: "path or postgres:// URL",
    fallback: "./actors.db",
    example: "postgres://db.mesh/shop",
  },
  GRAPEVINE_ADDRESS: exported("set for exec checks: the address of the instance", "127.0.0.1:8080"),
  GRAPEVINE_KUBERNETES_CLUSTER: {
    summary: "with `--kubernetes`: name of this cluster, unique in the mesh",
    type: "DNS label of up to 20 characters",
    fallback: "k8s",
    example: "east",
  },
  GRAPEVINE_KUBERNETES_TRUST_DOMAIN: {
    summary: "for a bridge: trust domain of the authority that it creates",
    type: "trust domain",
    fallback: "cluster.local",
    example: "example.org",
  },
  GRAPEVINE_KUBERNETES_AUTHORITY: {
    summary: "for a bridge: whether the root's key is in a Secret, or stays with the operator",
    type: "cluster or offline",
    fallback: "cluster",
    example: "offline",
  },
  GRAPEVINE_KUBERNETES_SECRETS: {
    summary: "for a bridge: whether it reads the Secrets that Gateways name",
    type: "true or false",
    fallback: "false",
    example: "true",
  },
  GRAPEVINE_KUBERNETES_GATEWAY_ADDRESSES: {
    summary: "for a bridge: addresses for Gateways that name none, one each",
    type: "IP addresses, separated by commas",
    fallback: "those of the gateway nodes",
    example: "192.0.2.10,192.0.2.11",
  },
  OTEL_EXPORTER_OTLP_ENDPOINT: {
    summary:
      "where the agent sends traces, metrics and logs; [opentelemetry.md](opentelemetry.md#variables) lists " +
      "the other variables of OpenTelemetry",
    type: "URL of a collector's HTTP port",
    fallback: "nothing is sent",
    example: "http://otel-collector:4318",
  },
  OTEL_TRACES_SAMPLER: {
    summary: "sampler for traces that start at the agent",
    type: "OpenTelemetry sampler",
    fallback: "parentbased_always_on",
    example: "parentbased_traceidratio",
  },
  OTEL_TRACES_SAMPLER_ARG: {
    summary: "share of traces to sample, with a `traceidratio` sampler",
    type: "number from 0 to 1",
    fallback: "1",
    example: "0.1",
  },
};
