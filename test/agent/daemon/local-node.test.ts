import { describe, expect, it } from "vitest";
import type { Agent } from "../../../agent/daemon/agent.ts";
import { createLocalNode } from "../../../agent/daemon/local-node.ts";
import type { Registration } from "../../../agent/registrations/registration.ts";
import type { MemberView } from "../../../core/view.ts";
import { instanceView, memberView, meshView, nodeId } from "../views.ts";

/** Registers web/one with agent b, while `holder` has it. */
function registerBeside(holder: MemberView) {
  const view = meshView({
    members: [memberView("b", { self: true, epoch: 2 }), holder],
    instances: [instanceView("web", "one", holder.name, { agent: holder.id })],
  });
  const parts = {
    config: { kubernetes: "off" },
    node: { view: () => view },
    isRevoked: () => false,
    trust: { refuseUncertified: () => undefined },
    registrations: { register: async () => ({ created: true, instance: {} }) },
    maintenance: { covers: () => false },
  };
  const registration = { namespace: "default", name: "web", id: "one" } as Registration;
  return createLocalNode({ parts, certificates: {} } as unknown as Agent).register(registration);
}

describe("an instance id that a suspected member holds", () => {
  it("is free for the host that has replaced it", async () => {
    const predecessor = memberView("b", { id: nodeId("old"), state: "suspect" });
    expect(await registerBeside(predecessor)).toMatchObject({ created: true });
  });

  it("is refused to any other host", async () => {
    const other = memberView("c", { state: "suspect" });
    await expect(registerBeside(other)).rejects.toThrow("is registered on agent c");
  });
});
