import { describe, expect, it } from "vitest";
import { readText } from "../../../core/bytes/arena.ts";
import { section } from "../../../core/http/field-lines.ts";
import { head } from "../../../core/http/head.ts";
import { addForwarded } from "../../../core/outbound/forwarded.ts";
import { readRequest } from "../http/parsed.ts";

/** The fields after Host, once a client at `address` has sent these without TLS. */
function passed(fields: readonly string[], isTrusted: boolean, address = "10.0.0.5"): string[] {
  readRequest(["GET / HTTP/1.1", "Host: web", ...fields, "", ""].join("\r\n"));
  addForwarded(address, "web", "http", isTrusted);
  return readText(section.start, head.end).split("\r\n").slice(1, -1);
}

describe("the forwarding fields", () => {
  it.each([
    "X-Forwarded-For",
    "X-FORWARDED-PROTO",
    "X-Forwarded-Host",
    "X-Forwarded-Port",
    "X-Forwarded-Ssl",
    "X-Forwarded-By",
    "X-Forwarded-Prefix",
    "X-Forwarded-Client-Cert",
    "X_Forwarded_For",
    "X-Forwarded_Proto",
    "Forwarded",
    "X-Real-IP",
    "x_real_ip",
  ])("cannot be forged with %s", (name) => {
    expect(passed([`${name}: a`, "X-Realm-A: Forwarded", `${name}: b`], false)).toEqual([
      "X-Realm-A: Forwarded",
      "x-forwarded-for: 10.0.0.5",
      "x-forwarded-proto: http",
      "x-forwarded-host: web",
    ]);
  });

  it("of a trusted proxy keep their scheme and host, and gain its address", () => {
    const kept = ["X-Forwarded-Proto: https", "X-Forwarded-Host: shop", "X-Real-IP: 192.0.2.1"];
    expect(passed([...kept, "X-Forwarded-For: 192.0.2.1"], true)).toEqual([
      ...kept,
      "X-Forwarded-For: 192.0.2.1, 10.0.0.5",
    ]);
  });

  it("that are added agree with those of a trusted proxy", () => {
    const field = 'Forwarded: for=192.0.2.1;Proto=https;host="shop:8443", for=b;proto=http';
    expect(passed([field], true, "fd00::5")).toEqual([
      `${field}, for="[fd00::5]"`,
      "x-forwarded-for: fd00::5",
      "x-forwarded-proto: https",
      "x-forwarded-host: shop:8443",
    ]);
    expect(passed(["X-Forwarded-Ssl: on"], true)).toContain("x-forwarded-proto: https");
    expect(passed(["X-Forwarded-Ssl: off"], true)).toContain("x-forwarded-proto: http");
  });
});
