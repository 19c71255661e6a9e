/** Environment variables that make unmodified programs use the agent's proxy. */

export type Environment = Readonly<Record<string, string | undefined>>;

/** `proxy`: its URL. */
export function proxyVariables(env: Environment, proxy: string): Record<string, string> {
  const noProxy = directHosts(env).join(",");
  const former = env["https_proxy"] ?? env["HTTPS_PROXY"];
  const isOwn =
    former === undefined ||
    URL.parse(former)?.host === new URL(proxy).host ||
    isInherited(env, former);
  return {
    http_proxy: proxy,
    HTTP_PROXY: proxy,
    // grpc-go reads only these, even without TLS. Another proxy may be the only way to the internet.
    ...(isOwn ? { https_proxy: proxy, HTTPS_PROXY: proxy } : {}),
    no_proxy: noProxy,
    NO_PROXY: noProxy,
    // Node's own HTTP clients read http_proxy only if this is set.
    NODE_USE_ENV_PROXY: env["NODE_USE_ENV_PROXY"] ?? "1",
  };
}

/**
 * JAVA_TOOL_OPTIONS for a proxy without credentials, because Java reads none of the usual variables. A proxy
 * that the options or the command already name stays in force.
 */
export function javaOptions(env: Environment, proxy: string, program: readonly string[]): string {
  const { hostname, port } = new URL(proxy);
  const former = env["JAVA_TOOL_OPTIONS"] ?? "";
  const direct = directHosts(env).flatMap(javaPatternsOf);
  const own = [isInherited(env, env["http_proxy"]) ? "" : former, ...program].join(" ");
  const options = ["http", "https"]
    .filter((scheme) => !own.includes(`-D${scheme}.proxyHost=`))
    .map((scheme) => `-D${scheme}.proxyHost=${hostname} -D${scheme}.proxyPort=${port}`);
  if (!own.includes("-Dhttp.nonProxyHosts="))
    options.push(`-Dhttp.nonProxyHosts=${direct.join("|")}`);
  // The last of two equal options counts.
  return [former, ...options].join(" ").trim();
}

/** Whether an outer `grapevine run` has set the variable, for another workload. */
function isInherited(env: Environment, proxy: string | undefined): boolean {
  return env["GRAPEVINE_WORKLOAD"] !== undefined && proxy === env["http_proxy"];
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
