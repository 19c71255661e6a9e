import { describe, expect, it } from "vitest";
import { matchRoute } from "../../../agent/api/match-route.ts";
import { QueryParameters } from "../../../agent/api/query.ts";
import { serviceRoutes } from "../../../agent/api/service-routes.ts";
import type { MemberView } from "../../../core/view.ts";
import { instanceView, memberView, meshView, nodeId } from "../views.ts";
import { hostIn } from "./host.ts";

/** Registers web/one with agent b, while `holder` has it. */
function registerBeside(holder: MemberView) {
  const view = meshView({
    members: [memberView("b", { self: true, epoch: 2 }), holder],
    instances: [instanceView("web", "one", holder.name, { agent: holder.id })],
  });
  const routes = serviceRoutes(hostIn(view));
  const { route, params } = matchRoute(routes, "PUT", "/v1/services/default/web/one");
  const query = new QueryParameters(new URLSearchParams(), []);
  return route.handle({ params, query, body: { ports: [{ port: 8080 }] } });
}

describe("an instance id that a suspected member holds", () => {
  it("is free for the host that has replaced it", async () => {
    const predecessor = memberView("b", { id: nodeId("old"), state: "suspect" });
    expect(await registerBeside(predecessor)).toMatchObject({ status: 201 });
  });

  it("is refused to any other host", async () => {
    const other = memberView("c", { state: "suspect" });
    await expect(registerBeside(other)).rejects.toThrow("is registered on agent c");
  });
});
