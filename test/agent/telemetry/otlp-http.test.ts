import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { HttpCollector } from "../../../agent/telemetry/otlp/http.ts";

it("does not take a web page for a collector's confirmation", async () => {
  const server = createServer((_request, response) => {
    response.writeHead(200, { "content-type": "text/html" }).end("<!DOCTYPE html><p>Sign in");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const endpoint = { url, protocol: "http/json", headers: {}, tls: {}, timeoutMs: 5_000 };
  const collector = new HttpCollector(endpoint as never);
  onTestFinished(() => {
    collector.close();
    server.close();
  });
  expect(await collector.send("traces", { resourceSpans: [] })).toMatchObject({
    outcome: "refused",
  });
});
