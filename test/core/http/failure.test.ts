import { describe, expect, it } from "vitest";
import { GrapevineError } from "../../../core/errors.ts";
import { encodeFailure } from "../../../core/http/failure.ts";

const error = new GrapevineError("no_instance", 'nobody\r\nX-Evil: 1\r\nis "there"');

describe("an error response", () => {
  it("gives the reason in one line, even if it contains remote input", () => {
    const text = encodeFailure(error, { isHead: false, isOld: false }, "ab12", true);
    const [head = "", body = ""] = text.split("\r\n\r\n");
    expect(head.split("\r\n")).toEqual([
      "HTTP/1.1 503 Service Unavailable",
      "Content-Type: text/plain; charset=utf-8",
      `Content-Length: ${body.length}`,
      'grapevine-error: no_instance; nobody X-Evil: 1 is "there"',
      "grapevine-request-id: ab12",
    ]);
    expect(body).toBe('nobody X-Evil: 1 is "there"\n');
  });

  it("keeps the ellipsis of a hidden path", () => {
    const denied = new GrapevineError("access_denied", "GET /… is refused");
    expect(encodeFailure(denied, undefined, undefined, false)).toContain("GET /... is refused");
  });

  it("has no body for HEAD, and announces keep-alive to HTTP/1.0 clients", () => {
    const asked = { isHead: true, isOld: true };
    expect(encodeFailure(error, asked, undefined, true)).toMatch(/Connection: keep-alive\r\n\r\n$/);
    expect(encodeFailure(error, asked, undefined, false)).toMatch(/Connection: close\r\n\r\n$/);
  });

  it("truncates a very long message", () => {
    const long = new GrapevineError("internal", "x".repeat(9_000));
    expect(encodeFailure(long, undefined, undefined, false).length).toBeLessThan(1_200);
  });
});
