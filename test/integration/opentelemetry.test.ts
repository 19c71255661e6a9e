/** What real agents export, as a collector that demands a client certificate receives it. */

import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { expect, it } from "vitest";
import { createCertificates } from "../../bench/harness/certificates.ts";
import { Fleet, get } from "../support/fleet.ts";

interface Span {
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
}
interface Export {
  readonly resourceSpans: readonly { readonly scopeSpans: readonly { spans: Span[] }[] }[];
}

const TRACE = "0af7651916cd43dd8448eb211c80319c";
const CLIENT_SPAN = "b7ad6b7169203331";

it.each([
  { threads: "0", copied: /^traceparent$/, sent: { traceparent: `00-${TRACE}-${CLIENT_SPAN}-01` } },
  { threads: "1", copied: /^x-b3-/, sent: { b3: `${TRACE}-${CLIENT_SPAN}-1` } },
])(
  "nests the hops of services that copy $copied, with $threads data threads",
  async ({ threads, copied, sent }) => {
    await using fleet = new Fleet();
    createCertificates(fleet.directory);
    const file = (name: string) => join(fleet.directory, name);
    const spans: Span[] = [];
    const tls = {
      ca: readFileSync(file("ca.pem")),
      cert: readFileSync(file("back.crt")),
      key: readFileSync(file("back.key")),
    };
    await using collector = createServer(
      { ...tls, requestCert: true },
      async (request, response) => {
        const { resourceSpans } = (await json(request)) as Export;
        spans.push(
          ...resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap((each) => each.spans)),
        );
        response.end("{}");
      },
    );
    await new Promise<void>((resolve) => collector.listen(0, "127.0.0.1", resolve));
    const agent = await fleet.agent("a", {
      args: ["--data-threads", threads],
      env: {
        OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `https://127.0.0.1:${(collector.address() as AddressInfo).port}`,
        OTEL_EXPORTER_OTLP_CERTIFICATE: file("ca.pem"),
        OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: file("front.crt"),
        OTEL_EXPORTER_OTLP_CLIENT_KEY: file("front.key"),
        OTEL_PROPAGATORS: "tracecontext,b3multi",
        // Only the agent's end makes it send them.
        OTEL_BSP_SCHEDULE_DELAY: "600000",
      },
    });
    const chain = ["page", "reviews", "ratings"];
    for (const [at, name] of chain.entries()) {
      const port = await fleet.server(async ({ headers }, response) => {
        const trace = Object.entries(headers).filter(([field]) => copied.test(field));
        const next = chain[at + 1];
        if (next)
          await get(
            agent,
            `http://${next}.mesh/`,
            Object.fromEntries(trace) as Record<string, string>,
          );
        response.end();
      });
      await fleet.api(agent, "PUT", `/v1/services/default/${name}/_`, {
        ports: [{ port, servicePort: 80 }],
      });
    }
    expect((await get(agent, "http://page.mesh/", sent as Record<string, string>)).status).toBe(
      200,
    );
    agent.child.kill("SIGTERM");
    await agent.exited;
    const parents = spans.map(({ name, traceId, parentSpanId }) => [
      name,
      traceId,
      spans.find(({ spanId }) => spanId === parentSpanId)?.name ?? parentSpanId,
    ]);
    expect(parents.sort(), agent.log()).toEqual([
      ["GET page", TRACE, CLIENT_SPAN],
      ["GET ratings", TRACE, "GET reviews"],
      ["GET reviews", TRACE, "GET page"],
    ]);
  },
);
