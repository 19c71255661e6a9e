/** Backends that follow the contract and record their calls, and views. */

import { GrapevineError } from "../../../core/errors.ts";
import type { RawHeaders, RequestHead, ResponseHead } from "../../../core/http/message.ts";
import type { Exchange, ExchangeObserver } from "../../../core/memory/exchange.ts";
import type { AttemptContext, ServeInMemory } from "../../../core/memory/memory-instance.ts";
import { NO_EXTERNAL_HOSTS } from "../../../core/router/external-hosts.ts";
import type { OutboundRequest } from "../../../core/router/front.ts";
import type { Routing } from "../../../core/router/routing.ts";
import type { MemberState, Millis, NodeId, ServiceKey } from "../../../core/types.ts";
import {
  compareInstances,
  type InstanceView,
  type MemberView,
  type MeshView,
  type ServiceView,
} from "../../../core/view.ts";
import { leaversAfter } from "../../../membership/view.ts";

export { VirtualClock } from "../../support/virtual-clock.ts";

/** Records each event as a line. Events after the end or during `open` are errors. */
export class NotingObserver implements ExchangeObserver {
  readonly lines: string[] = [];
  readonly errors: GrapevineError[] = [];
  body: number[] = [];
  isOver = false;
  isForbidden = false;
  onHeadDo: (() => void) | undefined;

  onRequestDrain(): void {
    this.#note("drain");
  }
  onInformational(head: ResponseHead): void {
    this.#note(`informational ${head.status}`);
  }
  onHead(head: ResponseHead): void {
    this.#note(`head ${head.status}`);
    this.onHeadDo?.();
  }
  onBody(chunk: Uint8Array): void {
    this.#note(`body ${chunk.length}`);
    this.body.push(...chunk);
  }
  onEnd(): void {
    this.#note("end");
    this.isOver = true;
  }
  onError(error: GrapevineError): void {
    this.#note(`error ${error.short}`);
    this.errors.push(error);
    this.isOver = true;
  }
  #note(line: string): void {
    if (this.isOver) throw new Error(`"${line}" after the end: ${this.lines.join(", ")}`);
    if (this.isForbidden) throw new Error(`"${line}" where the observer must not be called`);
    this.lines.push(line);
  }
}

/** An attempt as seen by its backend; the test acts as the instance. */
export class FakeAttempt implements Exchange {
  readonly instance: string;
  readonly context: AttemptContext;
  readonly request: RequestHead;
  readonly observer: ExchangeObserver;
  body: number[] = [];
  isBodyEnded = false;
  trailers: RawHeaders | undefined;
  canceled: GrapevineError | undefined;
  isPaused = false;
  /** The result of writeBody. */
  takesMore = true;
  onWrite: (() => void) | undefined;

  constructor(
    instance: string,
    context: AttemptContext,
    request: RequestHead,
    observer: ExchangeObserver,
  ) {
    this.instance = instance;
    this.context = context;
    this.request = request;
    this.observer = observer;
  }

  writeBody(chunk: Uint8Array): boolean {
    this.body.push(...chunk);
    // The receiver owns the chunk, and may encrypt it in place.
    chunk.fill(0xee);
    this.onWrite?.();
    return this.takesMore;
  }
  endBody(trailers: RawHeaders): void {
    if (this.isBodyEnded) throw new Error("the body ended twice");
    this.isBodyEnded = true;
    this.trailers = trailers;
  }
  cancel(reason: GrapevineError): void {
    this.canceled = reason;
  }
  pause(): void {
    this.isPaused = true;
  }
  resume(): void {
    this.isPaused = false;
  }

  answer(status = 200, body = "ok", headers: RawHeaders = []): void {
    this.head(status, headers);
    if (body !== "") this.observer.onBody(new TextEncoder().encode(body));
    this.observer.onEnd([]);
  }
  head(status = 200, headers: RawHeaders = []): void {
    this.observer.onHead({ status, reason: "", headers, body: "chunked" });
  }
  fail(code: GrapevineError["short"], executed?: "no" | "unknown"): void {
    const options = executed === undefined ? {} : { executed };
    this.observer.onError(new GrapevineError(code, `${this.instance} failed`, options));
  }
}

export class FakeBackends {
  readonly attempts: FakeAttempt[] = [];
  onOpen: ((attempt: FakeAttempt) => void) | undefined;

  readonly serve: ServeInMemory<{ readonly id: string }> = (found, context, request, observer) => {
    const attempt = new FakeAttempt(found.id, context, request, observer);
    this.attempts.push(attempt);
    this.onOpen?.(attempt);
    return attempt;
  };

  get last(): FakeAttempt {
    const last = this.attempts.at(-1);
    if (last === undefined) throw new Error("no attempt was made");
    return last;
  }
}

export function member(name: string, more: Partial<MemberView> = {}): MemberView {
  return {
    id: name as NodeId,
    name,
    state: "alive" as MemberState,
    leaving: false,
    self: false,
    bind: "",
    link: "",
    zone: "",
    region: "",
    epoch: 1,
    incarnation: 0,
    version: "0.1.0",
    since: 0 as Millis,
    ...more,
  };
}

export function instance(
  id: string,
  agent: string,
  more: Partial<InstanceView> = {},
): InstanceView {
  return {
    id,
    service: "default/web" as ServiceKey,
    agent: agent as NodeId,
    agentName: agent,
    agentEpoch: 1,
    protocol: "http",
    ports: [80],
    address: "127.0.0.1:8080",
    version: "",
    weight: 1,
    tags: {},
    health: "passing",
    zone: "",
    region: "",
    since: 0 as Millis,
    conflict: false,
    ...more,
  };
}

let versions = 0;

/** A view of the instances' services, with an alive member for each agent not given. */
export function meshView(instances: InstanceView[], members: MemberView[] = []): MeshView {
  versions += 1;
  const services = new Map<ServiceKey, ServiceView>();
  for (const each of instances) {
    const [namespace = "", name = ""] = each.service.split("/");
    const others = services.get(each.service)?.instances ?? [];
    services.set(each.service, {
      key: each.service,
      namespace,
      name,
      protocol: each.protocol,
      instances: [...others, each].sort(compareInstances),
    });
  }
  const byId = new Map(instances.map((each) => [each.agent, member(each.agent)]));
  for (const each of members) byId.set(each.id, each);
  const leavers = leaversAfter(new Set(), byId);
  return { version: versions, self: "self" as NodeId, members: byId, leavers, services };
}

export function front(
  head: Partial<RequestHead> = {},
  more: Partial<OutboundRequest> = {},
): OutboundRequest {
  return {
    head: {
      kind: "http",
      method: "GET",
      path: "/",
      authority: "web.mesh",
      headers: ["Host", "web.mesh"],
      body: 0,
      upgrade: undefined,
      expectContinue: false,
      ...head,
    },
    destination: {
      kind: "mesh",
      service: "default/web" as ServiceKey,
      instance: undefined,
      port: 80,
    },
    key: undefined,
    listener: "proxy",
    remote: "127.0.0.1:50000",
    ...more,
  };
}

/** A mesh without any policies. */
export const NO_ROUTES: Routing = {
  find: () => undefined,
  isDeclared: () => false,
  speaksHttp2: () => false,
  externalHosts: NO_EXTERNAL_HOSTS,
};
