/** Real registrations and maintenance of a host, in a mesh that a test describes. */
import { Maintenance } from "../../../agent/registrations/maintenance.ts";
import { Registrations } from "../../../agent/registrations/registrations.ts";
import { SeededRandom } from "../../../core/random.ts";
import type { InstanceView, MeshView } from "../../../core/view.ts";
import { SystemClock } from "../../../transport/clock.ts";

export function hostIn(view: MeshView, inFlight = () => 0) {
  const clock = new SystemClock({ unref: true });
  return {
    clock,
    view: () => view,
    registrations: new Registrations({
      clock,
      random: new SeededRandom(1),
      store: { put: async () => {}, delete: async () => {}, all: () => [] },
      agentName: "a",
      allowExecChecks: false,
      onChange: () => {},
    }),
    maintenance: new Maintenance({
      clock,
      state: { maintenance: () => ({}), putMaintenance: async () => {} },
      offer: () => {},
      inFlight,
      active: inFlight,
      settled: async () => {},
    }),
    trust: { refuseUncertified: () => {} },
    isRevoked: () => false,
    breakerOf: ({ id }: InstanceView) => (id === "one" ? ("open" as const) : ("closed" as const)),
    virtualAddress: () => undefined,
    activations: () => [],
  };
}
