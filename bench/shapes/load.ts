/** The shapes of traffic, and how wrk and h2load send them. A single wrong response fails the run. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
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
}

export const SHAPES: readonly Shape[] = [
  { id: "get", title: "GET, keep-alive" },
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

/** Returns the number of responses since it has called `onCounting`. */
export async function sendLoad(
  shape: Shape,
  port: number,
  seconds: number,
  onCounting = () => {},
): Promise<number> {
  const url = `${shape.isSecure ? "https" : "http"}://127.0.0.1:${port}${shape.path ?? "/"}`;
  const { completed, isRight, output } = await (shape.isHttp2
    ? runH2load(url, seconds, onCounting)
    : runWrk(shape, url, seconds, onCounting));
  if (isRight) return completed;
  throw new Error(`${shape.title}: wrong responses from ${url}:\n${output}`);
}

async function runWrk(shape: Shape, url: string, seconds: number, onCounting: () => void) {
  const { closes, postBytes = 0, isSecure } = shape;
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
    ...(closes ? ["-H", "Connection: close"] : []),
    ...[url, "--", RESPONSE, `${postBytes}`, `${skippedSeconds}`],
  ]);
  running.child.stdout?.once("data", onCounting);
  const { stdout: output } = await running;
  const [, completed, failed] = /^completed (\d+), failed (\d+)$/m.exec(output) ?? [];
  return { completed: Number(completed), isRight: failed === "0", output };
}

/** h2load does not show bodies, so only their total length is checked. */
async function runH2load(url: string, seconds: number, onCounting: () => void) {
  onCounting();
  const { stdout: output } = await promisify(execFile)("h2load", [
    ...[`-c${HTTP2_CONNECTIONS}`, `-m${IN_FLIGHT / HTTP2_CONNECTIONS}`, `-D${seconds}`],
    ...["-H", `:authority: ${SERVICE_HOST}`, url],
  ]);
  const completed = Number(/(\d+) succeeded, 0 failed, 0 errored/.exec(output)?.[1]);
  const bodies = Number(/\((\d+)\) data/.exec(output)?.[1]) / BODY_BYTES;
  const isHttp2 = output.includes("Application protocol: h2");
  return { completed, isRight: isHttp2 && Math.abs(bodies - completed) <= IN_FLIGHT, output };
}
