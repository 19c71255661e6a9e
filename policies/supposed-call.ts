/** Evaluates a hypothetical call, so that policies can be tested before they are applied. */
import { serviceKey } from "../core/names.ts";
import type { PolicyDocument, PolicyObject } from "../core/policy.ts";
import { SeededRandom } from "../core/random.ts";
import type { ServiceKey, WallMillis } from "../core/types.ts";
import { AccessTable } from "./access/access-table.ts";
import type { AccessVerdict } from "./access/rule-set.ts";
import { CompiledRouting } from "./compiled-routing.ts";
import { keyOfObject } from "./kinds.ts";

const HTTP_PORT = 80;

export interface SupposedCall {
  /** "shop/web" or "node:web-17". */
  readonly from: string;
  readonly service: string;
  /** "" for a TCP connection. */
  readonly method: string;
  /** "" for anything but HTTP. */
  readonly target: string;
  /** Without it, a `deny` with ports matches, and an `allow` with ports does not. */
  readonly port?: number | undefined;
}

export interface SupposedVerdict extends AccessVerdict {
  /** The verdict if dry-run policies were enforced; null if there are none. */
  readonly dryRun: string | null;
}

/** A service whose policies judge the call, and the path that they see. */
interface Stop {
  readonly service: ServiceKey;
  readonly path: string;
}

/**
 * If several objects have the same name, the last one applies. A call is refused if any service
 * that it may reach refuses it. `registeredAs`: the services whose instances a service selects.
 */
export function judgeSupposed(
  objects: readonly PolicyObject[],
  call: SupposedCall,
  registeredAs: (service: ServiceKey) => readonly ServiceKey[] = () => [],
): SupposedVerdict {
  const documents = new Map<string, PolicyDocument>();
  for (const object of objects) {
    const key = keyOfObject(object, "default");
    const at = 0 as WallMillis;
    const document = { ...key, generation: 1, createdAt: at, acceptedAt: at, object };
    documents.set(`${key.group} ${key.kind} ${key.namespace}/${key.name}`, document);
  }
  const { from, method, target, port } = call;
  const ports = port === undefined ? undefined : { servicePorts: [port], podPort: port };
  const table = new AccessTable(documents.values());
  const kind = method === "" ? "tcp" : target === "" ? "actor" : "http";
  const stops = stopsOf([...documents.values()], call, registeredAs);
  const judge = (which: "enforced" | "trial") => {
    const verdicts = stops.flatMap(({ service, path }) => {
      const verdict = table
        .find(service)
        ?.[which]?.judge(from, { kind, method, path }, () => ports);
      if (verdict === undefined || service === call.service) return verdict ?? [];
      return { ...verdict, rule: `${verdict.rule} (at ${service})` };
    });
    return verdicts.find(({ isAdmitted }) => !isAdmitted) ?? verdicts[0];
  };
  const verdict = judge("enforced") ?? {
    isAdmitted: true,
    rule: `no AccessPolicy is enforced for ${call.service}`,
  };
  const trial = judge("trial");
  const dryRun = trial && `${trial.isAdmitted ? "admitted" : "refused"}: ${trial.rule}`;
  return { ...verdict, dryRun: dryRun ?? null };
}

/** The service that is addressed, the backends of its routes, and what their selectors match. */
function stopsOf(
  documents: readonly PolicyDocument[],
  call: SupposedCall,
  registeredAs: (service: ServiceKey) => readonly ServiceKey[],
): readonly Stop[] {
  const addressed = call.service as ServiceKey;
  const routing = new CompiledRouting(documents, new SeededRandom(1));
  const declared = (service: ServiceKey) => routing.declarations.find(({ key }) => key === service);
  const [namespace = ""] = (call.from.includes("/") ? call.from : addressed).split("/");
  const ports = [...(declared(addressed)?.routedPorts ?? []), HTTP_PORT];
  const routed = ports.flatMap((port) => {
    const table = routing.find(addressed, port, namespace);
    if (table === undefined || (table.kind === "http" && call.target === "")) return [];
    const { method, target } = call;
    const request = { method, target, authority: "", port, scheme: "http", fields: [] } as const;
    const decision = table.decide(request);
    const path = (decision.kind === "forward" ? decision.target : undefined) ?? target;
    return table.preview(request).services.map((service) => ({ service, path }));
  });
  const own = { service: addressed, path: call.target };
  const selected = (routed.length > 0 ? routed : [own]).flatMap(({ service, path }) => {
    const app = declared(service)?.selector?.["app"];
    const named = app === undefined ? [] : [serviceKey(service.split("/")[0] ?? "", app)];
    return [...named, ...registeredAs(service)].map((each) => ({ service: each, path }));
  });
  return [own, ...routed, ...selected];
}
