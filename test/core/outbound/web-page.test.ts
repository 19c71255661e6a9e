import { describe, expect, it } from "vitest";
import { destinationOf } from "../../../core/outbound/destination.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { readRequest } from "../http/parsed.ts";

const service = "shop/web" as ServiceKey;

/**
 * Returns how a listener of shop/web handles a request with these fields: "served", or the error
 * code.
 */
function verdict(fields: readonly string[], refusesPages = true): string {
  const request = readRequest(["GET / HTTP/1.1", ...fields, "", ""].join("\r\n"));
  if ("code" in request) throw new Error(request.message);
  const destination = destinationOf(request, { kind: "service", service, port: 80, refusesPages });
  return "code" in destination ? destination.code : "served";
}

describe("a listener for local programs", () => {
  it.each([
    ["127.0.0.1:9000"],
    ["[::1]:9000"],
    ["localhost:9000"],
    ["shop.localhost"],
    ["WEB.shop.mesh"],
    ["one.web.shop.mesh."],
    ["web"],
    ["192.0.2.1"],
  ])("accepts %s as host", (host) => {
    expect(verdict([`Host: ${host}`])).toBe("served");
  });

  it.each([
    ["rebound.example.org"],
    ["web.mesh"],
    ["web.shop.mesh.example.org"],
    ["127.0.0.1.example.org:9000"],
    ["localhost.example.org"],
  ])("refuses %s as host, which a page may have rebound to loopback", (host) => {
    expect(verdict([`Host: ${host}`])).toBe("cross_origin");
    expect(verdict([`Host: ${host}`, "X-Forwarded-For: 192.0.2.1"])).toBe("cross_origin");
  });

  it.each([
    ["Sec-Fetch-Site: cross-site"],
    ["Origin: https://example.org"],
    ["Origin: http://192.0.2.1:80"],
    ["Origin: http://127.0.0.1.example.org"],
    ["Origin: null"],
  ])("refuses requests from pages of other sites: %s", (field) => {
    expect(verdict(["Host: localhost:9000", field])).toBe("cross_origin");
  });

  it.each([
    ["Sec-Fetch-Site: same-site"],
    ["Sec-Fetch-Site: none"],
    ["Origin: http://localhost:3000"],
    ["Origin: http://web.shop.mesh"],
  ])("accepts pages of its own host, and addresses typed by a person: %s", (field) => {
    expect(verdict(["Host: localhost:9000", field])).toBe("served");
  });

  it("accepts the visitors of a reverse proxy on its host", () => {
    const fields = ["Host: 127.0.0.1:9000", "X-Forwarded-For: 192.0.2.1"];
    const visitor = ["Sec-Fetch-Site: cross-site", "Origin: https://shop.example.org"];
    expect(verdict([...fields, ...visitor])).toBe("served");
  });

  it("is unrestricted on addresses other than loopback", () => {
    expect(verdict(["Host: shop.example.org", "Sec-Fetch-Site: cross-site"], false)).toBe("served");
  });
});
