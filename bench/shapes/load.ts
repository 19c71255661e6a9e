/** The shapes of traffic, and how wrk and h2load send them. A single wrong response fails the run. */
import { type ChildProcess, execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { findProgram } from "../harness/machine.ts";
import type { Skipped } from "../harness/report.ts";
import { BODIES, BODY_BYTES } from "../http/bodies.ts";
import { SERVICE_HOST } from "../http/pairs.ts";

export interface Shape {
  /** For --only. */
  readonly id: string;
  readonly title: string;
  /** Through an HTTPS Gateway instead of the proxy. */
  readonly isSecure?: boolean;
  readonly isHttp2?: boolean;
  readonly closes?: boolean;
  readonly postBytes?: number;
  readonly path?: string;
  readonly headers?: readonly string[];
}

export interface LoadEvents {
  onStart?(client: ChildProcess): void;
  /** Responses count from now on. */
  onCounting?(): void;
}

/** What a browser sends once its user has logged in. With wrk's own lines, the head has 1.7 KB. */
const BROWSER_HEADERS = [
  "User-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36",
  "Accept: text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8",
  "Accept-Language: en-GB,en;q=0.9,de;q=0.8",
  "Accept-Encoding: gzip, deflate, br, zstd",
  "Cache-Control: max-age=0",
  "Referer: https://shop.example/catalog/books?page=2&order=price",
  `Authorization: Bearer ${"eyJzdWIiOiJyZWFkZXIi".repeat(35)}`,
  `Cookie: session=${"3f9a1c7e".repeat(48)}; theme=dark; consent=${"a1b2".repeat(32)}`,
  "X-Client-Version: 14.2.0",
];

export const SHAPES: readonly Shape[] = [
  { id: "get", title: "GET, keep-alive" },
  { id: "headers", title: "GET with 1.7 KB of headers", headers: BROWSER_HEADERS },
  { id: "close", title: "GET, a new connection each", closes: true },
  { id: "post-unread", title: "POST of 4 KB, answered unread", postBytes: 4_096 },
  { id: "post-read", title: "POST of 4 KB, read", postBytes: 4_096, path: "/read" },
  { id: "https-h1", title: "HTTP/1.1 at an HTTPS Gateway", isSecure: true },
  { id: "https-h2", title: "HTTP/2 at an HTTPS Gateway", isSecure: true, isHttp2: true },
];

export const RESPONSE = String(BODIES[0]);
export const IN_FLIGHT = 64;
export const HTTP2_CONNECTIONS = 4;
/** In a short run, 64 handshakes would weigh as much as thousands of requests. */
const HANDSHAKES_SECONDS = 1;
const CHECK = fileURLToPath(new URL("check.lua", import.meta.url));

/** Debian's packages of the programs. */
const PACKAGES = { nginx: "nginx", haproxy: "haproxy", wrk: "wrk", h2load: "nghttp2-client" };

export function missingPrograms(): Skipped[] {
  return Object.entries(PACKAGES)
    .filter(([program]) => findProgram(program) === undefined)
    .map(([program, name]) => ({
      subject: "all shapes",
      why: `${program} is not installed: apt-get install ${name}`,
    }));
}

/** Returns the number of responses that count. */
export async function sendLoad(
  shape: Shape,
  port: number,
  seconds: number,
  events: LoadEvents = {},
): Promise<number> {
  const url = `${shape.isSecure ? "https" : "http"}://127.0.0.1:${port}${shape.path ?? "/"}`;
  const { completed, isRight, output } = await (shape.isHttp2
    ? runH2load(url, seconds, events)
    : runWrk(shape, url, seconds, events));
  if (isRight && completed > 0) return completed;
  throw new Error(`${shape.title}: wrong responses, or none, from ${url}:\n${output}`);
}

async function runWrk(shape: Shape, url: string, seconds: number, events: LoadEvents) {
  const { closes, headers = [], postBytes = 0, isSecure } = shape;
  const skippedSeconds = isSecure ? HANDSHAKES_SECONDS : 0;
  const running = promisify(execFile)("wrk", [
    ...[
      "-t1",
      `-c${IN_FLIGHT}`,
      `-d${skippedSeconds + seconds}`,
      "-s",
      CHECK,
      "-H",
      `Host: ${SERVICE_HOST}`,
    ],
    ...headers.flatMap((header) => ["-H", header]),
    ...(closes ? ["-H", "Connection: close"] : []),
    ...[url, "--", RESPONSE, `${postBytes}`, `${skippedSeconds}`],
  ]);
  events.onStart?.(running.child);
  running.child.stdout?.once("data", () => events.onCounting?.());
  const { stdout: output } = await running;
  const [, completed, failed] = /^completed (\d+), failed (\d+)$/m.exec(output) ?? [];
  return { completed: Number(completed), isRight: failed === "0", output };
}

/** h2load does not show bodies, so only their total length is checked. */
async function runH2load(url: string, seconds: number, events: LoadEvents) {
  events.onCounting?.();
  const running = promisify(execFile)("h2load", [
    ...[`-c${HTTP2_CONNECTIONS}`, `-m${IN_FLIGHT / HTTP2_CONNECTIONS}`, `-D${seconds}`],
    ...["-H", `:authority: ${SERVICE_HOST}`, url],
  ]);
  events.onStart?.(running.child);
  const { stdout: output } = await running;
  const completed = Number(/(\d+) succeeded, 0 failed, 0 errored/.exec(output)?.[1]);
  const bodies = Number(/\((\d+)\) data/.exec(output)?.[1]) / BODY_BYTES;
  const isHttp2 = output.includes("Application protocol: h2");
  return { completed, isRight: isHttp2 && Math.abs(bodies - completed) <= IN_FLIGHT, output };
}
