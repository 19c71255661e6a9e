/** Where one signal is sent, and how: the OTEL_EXPORTER_OTLP_* variables. */
import type { OtelVariables } from "./otel-variables.ts";

const PROTOCOLS = ["http/json", "http/protobuf", "grpc"] as const;
export type OtlpProtocol = (typeof PROTOCOLS)[number];
export type Signal = "traces" | "metrics" | "logs";

/** Paths of PEM files. */
export interface TlsFiles {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

export interface OtlpEndpoint {
  readonly url: string;
  readonly protocol: OtlpProtocol;
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string>>;
  readonly isCompressed: boolean;
  /** For one attempt to export a batch. */
  readonly timeoutMs: number;
  readonly tls: TlsFiles;
}

const TIMEOUT_MS = 10_000;
const FIELD_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const FIELD_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
/** The exporter sets these itself, or HTTP/2 forbids them. */
const OWN_FIELDS =
  /^(?:content-(?:type|length|encoding)|grpc-(?:encoding|timeout)|connection|keep-alive|te|transfer-encoding|upgrade)$/;

/** Undefined if the signal is not sent. */
export function readEndpoint(variables: OtelVariables, signal: Signal): OtlpEndpoint | undefined {
  const upper = signal.toUpperCase();
  const own = (option: string) => `OTEL_EXPORTER_OTLP_${upper}_${option}`;
  const nameOf = (option: string) => variables.first(own(option), `OTEL_EXPORTER_OTLP_${option}`);
  const exporterName = `OTEL_${upper}_EXPORTER`;
  const exporters = variables.choices(exporterName, ["otlp", "none"]);
  if (exporters.includes("none")) return undefined;
  const name = nameOf("ENDPOINT");
  const given = variables.text(name)?.trim();
  // Unlike an SDK, an agent uses the default address only if it is asked to export.
  if (given === undefined && exporters.length === 0) return undefined;
  const protocol = variables.choice(nameOf("PROTOCOL"), PROTOCOLS) ?? PROTOCOLS[0];
  let text = given ?? `http://localhost:${protocol === "grpc" ? 4317 : 4318}`;
  if (protocol === "grpc" && !/^(?:https?:\/\/|unix:)/i.test(text)) {
    const scheme = variables.boolean(nameOf("INSECURE")) ? "http" : "https";
    const target = text.replace(/^dns:(?:\/\/\/)?(?!\d+$)/, "");
    if (!target.includes("/")) text = `${scheme}://${target}`;
  }
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    variables.warn(name, `"${given}" is not an http:// or https:// URL; it is ignored`);
    return undefined;
  }
  if (protocol !== "grpc" && name !== own("ENDPOINT")) {
    url.pathname = `${url.pathname.replace(/\/+$/, "")}/v1/${signal}`;
  }
  return {
    url: url.href,
    protocol,
    headers: readHeaders(variables, nameOf("HEADERS")),
    isCompressed: variables.choice(nameOf("COMPRESSION"), ["gzip", "none"]) === "gzip",
    timeoutMs: variables.timeoutMs(nameOf("TIMEOUT")) ?? TIMEOUT_MS,
    tls: url.protocol === "https:" ? readTls(variables, nameOf) : {},
  };
}

function readHeaders(variables: OtelVariables, name: string): Record<string, string> {
  const pairs = variables.pairs(name).map(([key, value]) => [key.toLowerCase(), value] as const);
  const valid = pairs.filter(([key, value]) => {
    const isValid = FIELD_NAME.test(key) && FIELD_VALUE.test(value) && !OWN_FIELDS.test(key);
    // What is no name may be a part of a secret.
    const field = FIELD_NAME.test(key) ? `the header ${key}` : "a header with an invalid name";
    if (!isValid) variables.warn(name, `${field} cannot be sent; it is ignored`);
    return isValid;
  });
  return Object.fromEntries(valid);
}

function readTls(variables: OtelVariables, nameOf: (option: string) => string): TlsFiles {
  const ca = variables.text(nameOf("CERTIFICATE"));
  const trusted = ca === undefined ? {} : { ca };
  const [certName, keyName] = [nameOf("CLIENT_CERTIFICATE"), nameOf("CLIENT_KEY")];
  const [cert, key] = [variables.text(certName), variables.text(keyName)];
  if (cert !== undefined && key !== undefined) return { ...trusted, cert, key };
  if (cert !== undefined) variables.warn(certName, `has no effect without ${keyName}`);
  if (key !== undefined) variables.warn(keyName, `has no effect without ${certName}`);
  return trusted;
}
