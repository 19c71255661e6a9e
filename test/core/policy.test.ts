import { expect, it } from "vitest";
import { titleOf } from "../../core/policy.ts";

it("a title has a namespace only if the object has one", () => {
  expect(titleOf({ kind: "HTTPRoute", namespace: "shop", name: "web" })).toBe("HTTPRoute shop/web");
  expect(titleOf({ kind: "Namespace", namespace: "", name: "shop" })).toBe("Namespace shop");
});
