/**
 * The HTTP check: a GET that must return 2xx or 3xx, over HTTP/1.1, or HTTP/2 for h2c and grpc.
 */
import { request, STATUS_CODES } from "node:http";
import { dial, type UpstreamTarget } from "../../../transport/http/dial.ts";
import type { CheckRequest } from "../registration.ts";
import { authorityOf, checkedTarget } from "./check-target.ts";
import { requestHttp2 } from "./http2-request.ts";
import { type CheckResult, type CheckTask, failed } from "./run-check.ts";

const USER_AGENT = "grapevine-health-check";

export async function checkHttp(
  path: string,
  task: CheckTask,
  signal: AbortSignal,
): Promise<CheckResult> {
  const isHttp2 = task.protocol === "h2c" || task.protocol === "grpc";
  const target = checkedTarget(task.spec, task.target, isHttp2);
  try {
    const status = isHttp2
      ? await statusOverHttp2(path, task.spec, target, signal)
      : await statusOverHttp1(path, task.spec, target, signal);
    const name = STATUS_CODES[status];
    const message = name === undefined ? `HTTP ${status}` : `HTTP ${status} ${name}`;
    return { ok: status >= 200 && status < 400, message };
  } catch (error) {
    return failed(signal.aborted ? signal.reason : error, target);
  }
}

function statusOverHttp1(
  path: string,
  added: CheckRequest,
  target: UpstreamTarget,
  signal: AbortSignal,
): Promise<number> {
  const host = authorityOf(target, added);
  return new Promise((resolve, reject) => {
    const outgoing = request({
      createConnection: () => dial(target),
      path,
      signal,
      headers: {
        host,
        "user-agent": USER_AGENT,
        accept: "*/*",
        connection: "close",
        ...added.headers,
      },
    });
    outgoing.on("error", reject);
    outgoing.on("response", (response) => {
      // Only the status matters; the body may be endless.
      response.on("error", () => undefined);
      resolve(response.statusCode ?? 0);
      outgoing.destroy();
    });
    outgoing.on("upgrade", (_response, socket) => {
      resolve(101);
      socket.destroy();
    });
    outgoing.end();
  });
}

async function statusOverHttp2(
  path: string,
  added: CheckRequest,
  target: UpstreamTarget,
  signal: AbortSignal,
): Promise<number> {
  const headers = { ":method": "GET", ":path": path, "user-agent": USER_AGENT };
  const answer = await requestHttp2(target, added, headers, undefined, signal);
  return answer.status;
}
