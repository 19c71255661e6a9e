import { describe, expect, it } from "vitest";
import { inheritedProxy, refuseInheritedProxy } from "../../agent/systemd.ts";

const GIVEN = { LISTEN_PID: "7", LISTEN_FDS: "2", LISTEN_FDNAMES: "other:http-proxy" };

describe("the proxy listener opened by systemd", () => {
  it("is found by its name", () => {
    expect(inheritedProxy(GIVEN, 7)).toBe(4);
    expect(inheritedProxy({ ...GIVEN, LISTEN_FDNAMES: "other:unknown" }, 7)).toBeUndefined();
    expect(inheritedProxy({}, 7)).toBeUndefined();
  });

  it("is ignored by a process that inherited only the variables", () => {
    expect(inheritedProxy(GIVEN, 8)).toBeUndefined();
  });

  it("is an error if the proxy is off, because its clients would wait forever", () => {
    expect(() => refuseInheritedProxy(GIVEN, 7)).toThrow(/disable --now grapevine.socket/);
    expect(() => refuseInheritedProxy({}, 7)).not.toThrow();
  });
});
