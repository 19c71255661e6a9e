/** The Faults in force: which attempts they strike, and what then happens to these. */

import type { PolicyDocument } from "../../core/policy.ts";
import {
  answerWith,
  type InjectedFault,
  neverAnswer,
  resetStream,
} from "../../core/router/injected-faults.ts";
import { conforms } from "../../core/schema/schema.ts";
import type { Random } from "../../core/seams.ts";
import type { AcceptStream, Carrier } from "../../core/stream/carrier.ts";
import type { ServiceKey, WallMillis } from "../../core/types.ts";
import { type InstanceView, POD_TAG } from "../../core/view.ts";
import { durationMs } from "../documents/duration.ts";
import {
  endOf,
  FAULT_KIND,
  hasEnded,
  INJECTED_FAULT_SCHEMA,
  type InjectedFaultSpec,
} from "../documents/injected-faults.ts";
import { OWN_GROUP } from "../documents/kind-schema.ts";
import { targetsOf } from "../documents/targets.ts";
import { type Condition, headerConditions, headersFit } from "../routes/conditions.ts";

export interface ActiveFault {
  /** "NAMESPACE/NAME" of the Fault. */
  readonly name: string;
  readonly services: readonly ServiceKey[];
  /** "10% of the attempts answered with 503" */
  readonly effect: string;
  readonly since: WallMillis;
  readonly until: WallMillis;
}

interface Injected extends ActiveFault {
  readonly document: PolicyDocument;
  readonly share: number;
  readonly instances: readonly string[] | undefined;
  readonly headers: readonly Condition[];
  readonly fault: InjectedFault;
}

const NONE: readonly string[] = [];

export interface InjectionOptions {
  readonly random: Random;
  readonly wall: () => WallMillis;
  /** Carries attempts to `accept`, on this agent. */
  readonly carrierTo: (accept: AcceptStream) => Carrier;
}

export class FaultInjection {
  readonly #options: InjectionOptions;
  #faults: readonly Injected[] = [];

  constructor(options: InjectionOptions) {
    this.#options = options;
  }

  compile(documents: Iterable<PolicyDocument>): void {
    const former = new Map(this.#faults.map((fault) => [fault.document, fault]));
    const wall = this.#options.wall();
    this.#faults = [...documents]
      .filter((document) => isInjectedFault(document) && !hasEnded(document, wall))
      .filter(
        (document) => former.has(document) || conforms(INJECTED_FAULT_SCHEMA, document.object),
      )
      .map((document) => former.get(document) ?? this.#read(document));
  }

  get active(): readonly ActiveFault[] {
    this.#dropEnded();
    return this.#faults;
  }

  /** Returns the names of the faults with conditions on headers that a request meets. */
  matching(header: (name: string) => string | undefined): readonly string[] {
    if (this.#faults.length === 0) return NONE;
    return this.#faults
      .filter(({ headers }) => headers.length > 0 && headersFit(headers, { header }))
      .map(({ name }) => name);
  }

  /** The first fault that strikes an attempt at the instance. */
  faultAt(
    { service, id, registered, tags }: InstanceView,
    parent?: ServiceKey,
    matching = NONE,
  ): InjectedFault | undefined {
    if (this.#faults.length === 0) return undefined;
    this.#dropEnded();
    for (const { name, services, instances, share, fault } of this.#faults) {
      if (fault.isSelective === true && !matching.includes(name)) continue;
      const isTarget = services.some(
        (each) => each === service || each === parent || each === registered?.service,
      );
      const isNamed = (each: string) => each === (registered?.id ?? id) || each === tags[POD_TAG];
      if (!isTarget || instances?.some(isNamed) === false) continue;
      if (share === 1 || this.#options.random.float() < share) return fault;
    }
    return undefined;
  }

  #dropEnded(): void {
    const wall = this.#options.wall();
    if (this.#faults.every(({ until }) => wall < until)) return;
    this.#faults = this.#faults.filter(({ until }) => wall < until);
  }

  #read(document: PolicyDocument): Injected {
    const spec = document.object["spec"] as InjectedFaultSpec;
    const { percent = 100, delay, instances } = spec;
    const name = `${document.namespace}/${document.name}`;
    const delayMs = delay === undefined ? 0 : durationMs(delay);
    const accept = acceptOf(spec);
    const what = effectOf(spec);
    const carrier = accept && this.#options.carrierTo(accept);
    const headers = headerConditions(spec.headers);
    // The values stay out of it: they may identify a user, and the verdict repeats this text.
    const whose =
      headers.length > 0
        ? `with a matching ${headers.map((each) => each.name).join(" and ")} `
        : "";
    return {
      document,
      name,
      services: targetsOf(document),
      effect: `${percent}% of the attempts ${whose}${instances ? `at ${instances.join(", ")} ` : ""}${what}`,
      since: document.createdAt,
      until: endOf(document) as WallMillis,
      share: percent / 100,
      instances,
      headers,
      fault: { note: `Fault ${name}: ${what}`, delayMs, carrier, isSelective: headers.length > 0 },
    };
  }
}

export function isInjectedFault({ group, kind }: Pick<PolicyDocument, "group" | "kind">): boolean {
  return group === OWN_GROUP && kind === FAULT_KIND;
}

function acceptOf({ abort, reset, blackhole }: InjectedFaultSpec): AcceptStream | undefined {
  if (abort !== undefined) return answerWith(abort);
  if (reset === true) return resetStream;
  return blackhole === true ? neverAnswer : undefined;
}

function effectOf({ delay, abort, reset, blackhole }: InjectedFaultSpec): string {
  const parts = [
    ...(delay === undefined ? [] : [`delayed by ${delay}`]),
    ...(abort === undefined ? [] : [`answered with ${abort}`]),
    ...(reset === true ? ["reset"] : []),
    ...(blackhole === true ? ["never answered"] : []),
  ];
  return parts.join(" and ");
}
