import { describe, expect, it } from "vitest";
import type { RequestHead } from "../../core/http/message.ts";
import type { ExchangeObserver } from "../../core/memory/exchange.ts";
import type { AttemptContext } from "../../core/memory/memory-instance.ts";
import type { Clock } from "../../core/seams.ts";
import { type Application, type ApplicationMode, serve } from "../../sim/node/application.ts";
import { type Payload, pathOf, requestContent } from "../../sim/workload/payload.ts";

const context = { requestId: "r" } as AttemptContext;
const observer = {} as ExchangeObserver;
const clock = { now: () => 0, at: () => ({ cancel: () => {} }) } as unknown as Clock;

/** What the application reports for a request with the body `bytes`. */
function execute(mode: ApplicationMode, payload: Payload, bytes: Uint8Array) {
  const executions: { status: number; flaw: string }[] = [];
  const application: Application = {
    mode,
    clock,
    onExecute: (_context, status, flaw) => executions.push({ status, flaw }),
  };
  const { body, trailers } = requestContent(payload);
  const head = { kind: "http", method: "PUT", path: pathOf(payload), body } as RequestHead;
  const exchange = serve(application, context, head, observer);
  exchange.writeBody(bytes);
  exchange.endBody(trailers);
  return executions;
}

describe("an application of the simulation", () => {
  it.each(["well", "slow", "errors", "hangs"] as const)(
    "executes a request once when it is %s, with and without a body",
    (mode) => {
      for (const requestBytes of [0, 16]) {
        const payload = { id: 1, requestBytes, responseBytes: 16 };
        const { bytes } = requestContent(payload);
        const status = mode === "errors" ? 503 : expect.any(Number);
        expect(execute(mode, payload, bytes)).toEqual([{ status, flaw: "" }]);
      }
    },
  );

  it("reports a body that differs from the one sent", () => {
    const payload = { id: 1, requestBytes: 16, responseBytes: 16 };
    const { bytes } = requestContent(payload);
    const [cut] = execute("well", payload, bytes.subarray(0, 9));
    expect(cut?.flaw).toBe("the body ends after 9 of 16 bytes");
    const [other] = execute("well", payload, requestContent({ ...payload, id: 2 }).bytes);
    expect(other?.flaw).toContain("the body differs from byte 0 on");
  });
});
