import { describe, expect, it } from "vitest";
import { parseAuthority } from "../../../core/http/authority.ts";
import { destinationOf } from "../../../core/outbound/destination.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { readRequest } from "../http/parsed.ts";

function where(host: string) {
  const request = readRequest(`GET / HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
  return "code" in request ? request : destinationOf(request, { kind: "proxy" });
}

describe("the host dialled by a client", () => {
  it("names services and instances of the mesh", () => {
    expect(where("web.mesh")).toMatchObject({ kind: "mesh", service: "default/web", port: 80 });
    expect(where("WEB.Shop.Mesh.:8080")).toMatchObject({ service: "shop/web", port: 8080 });
    expect(where("a-1.web.shop.mesh")).toMatchObject({ service: "shop/web", instance: "a-1" });
  });

  it("is outside the mesh otherwise", () => {
    expect(where("example.com")).toEqual({ kind: "outside", host: "example.com", port: 80 });
    expect(where("[::1]:81")).toEqual({ kind: "outside", host: "::1", port: 81 });
    expect(where("mesh")).toMatchObject({ kind: "outside", host: "mesh" });
  });

  it("is explained if it cannot name a service", () => {
    expect(where("we_b.mesh")).toMatchObject({ code: "unknown_service" });
    expect(where("")).toMatchObject({ code: "bad_request" });
  });

  it("is irrelevant to a listener for one service", () => {
    const request = readRequest("GET / HTTP/1.0\r\n\r\n");
    if ("code" in request) throw new Error(request.message);
    const mode = { kind: "service", service: "default/db" as ServiceKey, port: 80 } as const;
    expect(destinationOf(request, mode)).toMatchObject({ kind: "mesh", service: "default/db" });
  });

  it("goes to the port that such a listener chooses at the time", () => {
    const request = readRequest("GET / HTTP/1.0\r\n\r\n");
    if ("code" in request) throw new Error(request.message);
    const mode = { kind: "service" as const, service: "default/db" as ServiceKey, port: 80 };
    expect(destinationOf(request, mode)).toMatchObject({ port: 80 });
    // A forward without a port takes one of its service, which may be registered later.
    mode.port = 8080;
    expect(destinationOf(request, mode)).toMatchObject({ port: 8080 });
  });

  it.each(["a:b", "a:0", "a:65536", "a:1:2", "[::1", "[::1]x", "[g]:1", ":80", ".", "a b", "a/b"])(
    "is refused if it is %j",
    (text) => {
      expect(parseAuthority(text)).toBeUndefined();
    },
  );
});
