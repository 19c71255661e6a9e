/**
 * Whom telemetry describes. Metrics and logs are the agent's own. Spans belong to the service that sent the
 * request, because service maps would otherwise show the mesh as a hub.
 */
import { memoize } from "../../../core/collections/memoize.ts";
import { CLIENTS } from "../../../observe/history.ts";
import { VERSION } from "../../version.ts";
import { type Attribute, attribute } from "./values.ts";

export interface Resource {
  readonly attributes: readonly Attribute[];
}

type Attributes = Readonly<Record<string, string>>;

const SDK: Attributes = {
  "telemetry.sdk.name": "grapevine",
  "telemetry.sdk.language": "nodejs",
  "telemetry.sdk.version": VERSION,
};

export class Resources {
  readonly own: Resource;
  /** Takes "namespace/name", or what stands for unknown callers. */
  readonly ofCaller: (from: string) => Resource;

  /** `given`: the attributes of OTEL_RESOURCE_ATTRIBUTES and OTEL_SERVICE_NAME. */
  constructor(agent: string, given: Attributes) {
    const host = { "host.name": agent, ...SDK };
    const service = { "service.name": "grapevine", "service.version": VERSION };
    this.own = resourceOf({ ...service, "service.instance.id": agent, ...host, ...given });
    const shared = Object.entries(given).filter(([key]) => !key.startsWith("service."));
    this.ofCaller = memoize((from) => {
      // A name for the agent also stands for the callers that it cannot name, such as those of a gateway.
      if (from === CLIENTS) return resourceOf({ "service.name": from, ...host, ...given });
      const [name = "", namespace] = from.split("/").reverse();
      return resourceOf({
        "service.name": name,
        ...(namespace === undefined ? {} : { "service.namespace": namespace }),
        ...host,
        ...Object.fromEntries(shared),
      });
    });
  }
}

function resourceOf(attributes: Attributes): Resource {
  return { attributes: Object.entries(attributes).map(([key, value]) => attribute(key, value)) };
}
