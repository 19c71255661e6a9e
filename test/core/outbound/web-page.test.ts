import { describe, expect, it } from "vitest";
import { validatePage } from "../../../core/outbound/web-page.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { readRequest } from "../http/parsed.ts";

/** What a page cannot remove from a request to a site without TLS. */
const UNFORGEABLE = ["Connection: keep-alive", "Accept-Encoding: gzip, deflate"];
const BROWSER = [...UNFORGEABLE, "User-Agent: Mozilla/5.0"];
const FORWARDED = "X-Forwarded-For: 192.0.2.1";

/** The message with which a listener of shop/web refuses a request with these fields. */
function refusal(
  fields: readonly string[],
  { port = 9000, version = "1.1", allowedHosts = [] as string[] } = {},
): string | undefined {
  const request = readRequest([`GET / HTTP/${version}`, ...fields, "", ""].join("\r\n"));
  if ("code" in request) throw new Error(request.message);
  const isOwnAddress = (_: string, other: number) => other === port;
  return validatePage(request, "shop/web" as ServiceKey, { isOwnAddress, allowedHosts })?.message;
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
    expect(refusal([`Host: ${host}`, ...BROWSER])).toBeUndefined();
  });

  it.each([
    ["rebound.example.org"],
    ["web.mesh"],
    ["web.shop.mesh.example.org"],
    ["127.0.0.1.example.org"],
    ["localhost.example.org"],
  ])("refuses a page at %s, whatever fields it sets", (host) => {
    const remedy = `--allow-host ${host}`;
    for (const own of [[], [FORWARDED], ["User-Agent: curl", "X-Real-IP: ::1", "Forwarded: x"]]) {
      const fields = [...UNFORGEABLE, ...own];
      expect(refusal([`Host: ${host}:9000`, ...fields])).toContain(remedy);
      expect(refusal([`Host: ${host}`, ...fields], { port: 80 })).toContain(remedy);
      // Through a tunnel.
      expect(refusal([`Host: ${host}:8080`, ...fields])).toContain(remedy);
    }
    const socket = ["Connection: Upgrade", "Upgrade: websocket", "User-Agent: Mozilla/5.0"];
    expect(refusal([`Host: ${host}`, ...socket], { port: 80 })).toContain(remedy);
  });

  it.each([
    ["Sec-Fetch-Site: cross-site"],
    ["Origin: https://example.org"],
    ["Origin: http://192.0.2.1:80"],
    ["Origin: http://127.0.0.1.example.org"],
    ["Origin: null"],
  ])("refuses requests from pages of other sites: %s", (field) => {
    const fields = ["Host: localhost:9000", field, ...BROWSER];
    expect(refusal(fields)).toContain("--allow-host");
    expect(refusal(fields, { allowedHosts: ["*"] })).toBeUndefined();
  });

  it.each([
    ["Sec-Fetch-Site: same-site"],
    ["Sec-Fetch-Site: none"],
    ["Origin: http://localhost:3000"],
    ["Origin: http://web.shop.mesh"],
  ])("accepts pages of its own host, and addresses typed by a person: %s", (field) => {
    expect(refusal(["Host: localhost:9000", field, ...BROWSER])).toBeUndefined();
  });

  it.each([9000, 80])("on port %d accepts the visitors of a reverse proxy", (port) => {
    const visitor = [
      "Sec-Fetch-Site: cross-site",
      "Origin: https://pay.example",
      "Range: bytes=1-",
    ];
    const site = ["Host: shop.example.org", ...visitor];
    for (const fields of [
      [`Host: 127.0.0.1:${port}`, FORWARDED, ...visitor, ...BROWSER],
      [...site, FORWARDED],
      [...site, "X-Real-IP: 192.0.2.1", "Connection: close"],
      [...site, FORWARDED, "Connection: upgrade", "Upgrade: websocket"],
      [...site, "Via: 1.1 proxy", ...BROWSER],
    ]) {
      expect(refusal(fields, { port })).toBeUndefined();
    }
    expect(refusal(site, { port, version: "1.0" })).toBeUndefined();
  });

  it("accepts programs that send another Host or Origin", () => {
    expect(refusal(["Host: shop.example", ...UNFORGEABLE])).toBeUndefined();
    expect(refusal(["Host: shop.example", "User-Agent: curl/8"], { port: 80 })).toBeUndefined();
    expect(refusal(["Host: web", "Origin: https://shop.example", ...UNFORGEABLE])).toBeUndefined();
  });

  it("accepts the hosts and origins that are allowed, and no others", () => {
    const options = { allowedHosts: ["shop.example", "*.example.org"] };
    const isServed = (host: string) =>
      [
        refusal([`Host: ${host}:9000`, `Origin: http://${host}:9000`, ...BROWSER], options),
        refusal(["Host: web", `Origin: https://${host}`, "Sec-Fetch-Site: cross-site"], options),
      ].map((message) => message === undefined);
    for (const host of ["SHOP.example", "a.b.example.org"]) {
      expect(isServed(host)).toEqual([true, true]);
    }
    for (const host of ["a.shop.example", "example.org", "badexample.org"]) {
      expect(isServed(host)).toEqual([false, false]);
    }
  });
});
