/**
 * An alternative to Grapevine's two agents: two proxies with mutual TLS between them, each
 * configured by a file in which @NAMES@ are replaced.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePort } from "../../test/support/ports.ts";
import { BACK_NAME } from "./certificates.ts";
import type { Workplace } from "./processes.ts";

export interface Pair {
  readonly name: string;
  /** The port that clients connect to. */
  readonly port: number;
  readonly pids: readonly number[];
}

/** What the service speaks: HTTP/1.1 or HTTP/2. */
export type ServiceHttp = "http" | "http2";

export interface ProxyKind {
  readonly name: string;
  /** The protocol between the two. */
  readonly protocol: string;
  readonly front: URL;
  readonly back: URL;
  /** The command line for a configuration file. */
  readonly args: (config: string) => readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export async function startProxyPair(
  place: Workplace,
  { name, protocol, front, back, args, env }: ProxyKind,
  program: string,
  servicePort: number,
  serviceHttp: ServiceHttp = "http",
): Promise<Pair> {
  const [port, backPort] = [await freePort(), await freePort()];
  const values: Record<string, string> = {
    DIRECTORY: place.directory,
    FRONT_PORT: `${port}`,
    BACK_PORT: `${backPort}`,
    SERVICE_PORT: `${servicePort}`,
    SERVICE_HTTP: serviceHttp,
    BACK_NAME,
    PROTOCOL: protocol,
  };
  const write = (file: URL) => writeConfig(place, file, port, values);
  const home = { ...env, HOME: place.directory };
  const pids = [
    await place.serve(program, args(write(back)), backPort, home),
    await place.serve(program, args(write(front)), port, home),
  ];
  return { name, port, pids };
}

/** Writes a configuration with its @NAMES@ replaced, and returns its path, which `port` makes unique. */
export function writeConfig(
  place: Workplace,
  template: URL,
  port: number,
  values: Readonly<Record<string, string>>,
): string {
  const path = join(place.directory, `${port}-${basename(fileURLToPath(template))}`);
  const text = readFileSync(template, "utf8");
  writeFileSync(
    path,
    text.replace(/@([A-Z_]+)@/g, (_, key: string) => values[key] ?? ""),
  );
  return path;
}
