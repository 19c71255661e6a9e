/** Whether the backends of routes exist. Routes are compiled from policies alone, so they cannot know. */
import { type MeshView, portsOf } from "../view.ts";
import type { BackendCheck, Routing } from "./routing.ts";

const checks = new WeakMap<
  MeshView,
  { readonly routing: Routing; readonly exists: BackendCheck }
>();

/** Returns the same function until the view or the routes change. */
export function backendCheckOf(view: MeshView, routing: Routing): BackendCheck {
  const known = checks.get(view);
  if (known?.routing === routing) return known.exists;
  const exists = createCheck(view, routing);
  checks.set(view, { routing, exists });
  return exists;
}

/** A service whose instances are down still exists. */
function createCheck({ services }: MeshView, routing: Routing): BackendCheck {
  return ({ service, port }) => {
    if (routing.externalHosts.get(service) !== undefined) return true;
    const found = services.get(service);
    if (found === undefined || found.isUnregistered === true) return routing.isDeclared(service);
    return found.instances.length === 0 || portsOf(found).has(port);
  };
}
