/** Environment variables that make unmodified programs use the agent's proxy. */
import type { Outside } from "./relay.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/** `proxy`: its URL. */
export function proxyVariables(env: Environment, proxy: string): Record<string, string> {
  const noProxy = directHosts(env).join(",");
  return {
    http_proxy: proxy,
    HTTP_PROXY: proxy,
    no_proxy: noProxy,
    NO_PROXY: noProxy,
    // Node's own HTTP clients read http_proxy only if this is set.
    NODE_USE_ENV_PROXY: env["NODE_USE_ENV_PROXY"] ?? "1",
  };
}

/**
 * The way that HTTPS takes in this environment: "agent" if it already leads to `proxy`. Undefined if a relay
 * cannot stand in for it, such as SOCKS, or if the user has switched it off with an empty value.
 */
export function httpsRoute(env: Environment, proxy: string): Outside | undefined {
  const former = env["https_proxy"] ?? env["HTTPS_PROXY"];
  // Some clients fall back to all_proxy and others ignore it, so no relay can do what each would have done.
  if (former === undefined) return env["all_proxy"] || env["ALL_PROXY"] ? undefined : "direct";
  if (leadsTo(former, proxy)) return "agent";
  const url = URL.parse(former.includes("://") ? former : `http://${former}`);
  // Clients disagree about the default port.
  return url?.protocol === "http:" && /:\d+\/?$/.test(former) ? url : undefined;
}

/** For grpc-go, which reads only these, even without TLS. */
export function httpsVariables(proxy: string): Record<string, string> {
  return { https_proxy: proxy, HTTPS_PROXY: proxy };
}

/** Other gRPC libraries prefer https_proxy to http_proxy; this variable keeps them with the agent. */
export function grpcVariables(env: Environment, proxy: string): Record<string, string> {
  const former = env["grpc_proxy"] ?? env["https_proxy"] ?? env["HTTPS_PROXY"];
  return former === undefined || leadsTo(former, proxy) ? { grpc_proxy: proxy } : {};
}

function leadsTo(url: string, proxy: string): boolean {
  return URL.parse(url)?.host === new URL(proxy).host;
}

/**
 * JAVA_TOOL_OPTIONS for a proxy without credentials, because Java reads none of the usual variables. A proxy
 * that the options or the command already name stays in force.
 */
export function javaOptions(env: Environment, proxy: string, program: readonly string[]): string {
  const { hostname, port } = new URL(proxy);
  const former = env["JAVA_TOOL_OPTIONS"] ?? "";
  const direct = directHosts(env).flatMap(javaPatternsOf);
  // An outer `grapevine run` has set the options for another workload.
  const isInherited = env["GRAPEVINE_WORKLOAD"] !== undefined;
  const own = [isInherited ? "" : former, ...program].join(" ");
  const options = ["http", "https"]
    .filter((scheme) => !own.includes(`-D${scheme}.proxyHost=`))
    .map((scheme) => `-D${scheme}.proxyHost=${hostname} -D${scheme}.proxyPort=${port}`);
  if (!own.includes("-Dhttp.nonProxyHosts="))
    options.push(`-Dhttp.nonProxyHosts=${direct.join("|")}`);
  // The last of two equal options counts.
  return [former, ...options].join(" ").trim();
}

function directHosts(env: Environment): string[] {
  const given = (env["no_proxy"] ?? env["NO_PROXY"] ?? "").split(",").filter(Boolean);
  return [...new Set([...given, "localhost", "127.0.0.1", "::1"])];
}

/** In no_proxy, a name includes its subdomains. Java has no notation for ports or address blocks. */
function javaPatternsOf(entry: string): string[] {
  const host = entry.trim().replace(/^\*?\./, "");
  if (host === "127.0.0.1") return ["127.*"];
  if (/^[\da-f]*:[\da-f]*:[\da-f:]*$/i.test(host)) return [`[${host}]`];
  if (/^(?:[\d.]+|\*|localhost)$/.test(host)) return [host];
  return /^[\w.-]+$/.test(host) ? [host, `*.${host}`] : [];
}
