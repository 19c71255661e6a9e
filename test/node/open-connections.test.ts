/**
 * Random changes on a host, against a plain model of which connections are open. Time passes in steps
 * that are much longer than the node needs to notice a change, so the model is exact.
 */
import { expect, it } from "vitest";
import type { PolicyDocument } from "../../core/policy.ts";
import { SeededRandom } from "../../core/random.ts";
import type { Random } from "../../core/seams.ts";
import type { ServiceKey } from "../../core/types.ts";
import type { SimSocket } from "../../sim/wire/socket.ts";
import { accessPolicy } from "../policies/access/fixture.ts";
import { ORDERS, route, to } from "../policies/routes/fixture.ts";
import { seeds } from "../support/seeds.ts";
import { LoneHost, NAME, type Offered, PORT, PRIMARY } from "./lone-host.ts";

const STEP_MS = 20_000;
const STEPS = 25;
/** The drain timeout ends within the third step. */
const DRAIN_STEPS = 3;
const DRAIN_MS = 2.5 * STEP_MS;
const NAMES = ["blue", "green", "web"] as const;
type Name = (typeof NAMES)[number];

const HEADS = {
  websocket: "GET /feed HTTP/1.1\r\nHost: web\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
  events: "GET /events HTTP/1.1\r\nHost: web\r\n\r\n",
  request: "GET /address HTTP/1.1\r\nHost: web\r\n\r\n",
};

/** What the operators have set up. */
class Setup {
  readonly hosts = new Map<Name, string>(NAMES.map((name) => [name, NAME]));
  readonly failing = new Set<Name>();
  readonly closing = new Set<Name>();
  readonly denied = new Set<Name>();
  primary: Name = "blue";
  routed: Name = "blue";
  isFeedDenied = false;
  record = "10.0.1.1";

  change(random: Random): void {
    const name = NAMES[random.below(NAMES.length)] as Name;
    const toggle = (set: Set<Name>) => set.delete(name) || set.add(name);
    const other = (one: Name) => (one === "blue" ? "green" : "blue");
    const changes = [
      () => this.hosts.delete(name),
      () => this.hosts.set(name, NAME),
      () => this.hosts.set(name, `10.0.0.${1 + random.below(2)}`),
      () => toggle(this.failing),
      () => toggle(this.closing),
      () => toggle(this.denied),
      () => (this.primary = other(this.primary)),
      () => (this.routed = other(this.routed)),
      () => (this.isFeedDenied = !this.isFeedDenied),
      () => (this.record = this.record === "10.0.1.1" ? "10.0.1.2" : "10.0.1.1"),
    ];
    changes[random.below(changes.length)]?.();
  }

  addressOf(name: Name): string | undefined {
    const host = this.hosts.get(name);
    return host === NAME ? this.record : host;
  }

  isRefused(name: Name, kind: Connection["kind"]): boolean {
    if (this.failing.has(name) && this.closing.has(name) && this.hosts.has(name)) return true;
    return this.denied.has(name) || (kind === "websocket" && this.isFeedDenied);
  }

  instances(): Offered[] {
    return [...this.hosts].map(([name, host]) => ({
      service: `shop/${name}` as ServiceKey,
      id: name,
      protocol: name === "web" ? "http" : "tcp",
      ports: [PORT],
      host,
      isPrimary: name === this.primary,
      isFailing: this.failing.has(name),
    }));
  }

  policies(): PolicyDocument[] {
    const about = (name: Name) => ({ targetRefs: [{ kind: "Service", name }] });
    const feed = { ...about("web"), allow: [{ from: ["*"] }], deny: [{ paths: ["/feed"] }] };
    return [
      route([to(this.routed)], { kind: "TCPRoute" }),
      ...(this.isFeedDenied ? [accessPolicy(feed, "feed")] : []),
      ...[...this.denied].map((name) =>
        accessPolicy({ ...about(name), deny: [{ from: ["*"] }] }, name),
      ),
      ...[...this.closing].map((name) => {
        const policy = accessPolicy({ ...about(name), onUnhealthy: "CloseConnections" }, name);
        const kind = "ServicePolicy";
        return { ...policy, kind, object: { ...policy.object, kind } };
      }),
    ];
  }
}

const KINDS = ["direct", "selected", "routed", "websocket", "events", "request"] as const;

class Connection {
  readonly kind: (typeof KINDS)[number];
  /** What its client and its server have seen. */
  readonly seen = { text: "", isClosed: false };
  /** The rest is the model. */
  isOpen: boolean;
  readonly #name: Name;
  readonly #host: string | undefined;
  readonly #address: string | undefined;
  #stepsWithoutTarget = 0;
  #stepsWithoutRoute = 0;

  constructor(kind: Connection["kind"], setup: Setup, host: LoneHost) {
    const names = { direct: "blue", selected: setup.primary, routed: setup.routed } as const;
    const name = kind in names ? names[kind as keyof typeof names] : "web";
    const service = kind === "selected" ? PRIMARY : kind === "routed" ? ORDERS : `shop/${name}`;
    this.kind = kind;
    this.#name = name;
    this.#host = setup.hosts.get(name);
    this.#address = setup.addressOf(name);
    this.isOpen = this.#host !== undefined && !setup.isRefused(name, kind);
    const socket = host.connect(service as ServiceKey, name === "web");
    socket.onData = (bytes) => {
      this.seen.text += bytes;
    };
    socket.onEnd = socket.onReset = () => {
      this.seen.isClosed = true;
      socket.end();
    };
    socket.write(Buffer.from(HEADS[kind as keyof typeof HEADS] ?? "hello"));
  }

  get hasArrived(): boolean {
    return this.seen.text.includes(`at ${this.#address}.`);
  }

  /** A step has passed with this setup. */
  onStep(setup: Setup): void {
    const name = this.#name;
    const hasTarget =
      setup.hosts.get(name) === this.#host &&
      setup.addressOf(name) === this.#address &&
      (this.kind !== "selected" || setup.primary === name);
    const hasRoute = this.kind !== "routed" || setup.routed === name;
    this.#stepsWithoutTarget = hasTarget ? 0 : this.#stepsWithoutTarget + 1;
    this.#stepsWithoutRoute = hasRoute ? 0 : this.#stepsWithoutRoute + 1;
    const isDrained = Math.max(this.#stepsWithoutTarget, this.#stepsWithoutRoute) >= DRAIN_STEPS;
    if (isDrained || setup.isRefused(name, this.kind)) this.isOpen = false;
  }
}

/** Says where it is. `lasting` has its connections that carry more than ordinary requests. */
function serve(socket: SimSocket, address: string, lasting: Set<SimSocket>): void {
  const body = `at ${address}.`;
  socket.onEnd = socket.onReset = () => {
    lasting.delete(socket);
    socket.end();
  };
  let text = "";
  socket.onData = (bytes) => {
    text += bytes;
    if (text !== "hello" && !text.endsWith("\r\n\r\n")) return;
    const heads: Readonly<Record<string, string>> = {
      "/feed": "HTTP/1.1 101 Go\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
      "/events": "HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\n",
      "/address": `HTTP/1.1 200 OK\r\nKeep-Alive: timeout=60\r\nContent-Length: ${body.length}\r\n\r\n`,
    };
    const [, path = ""] = text.split(" ");
    text = "";
    if (path !== "/address") lasting.add(socket);
    socket.write(Buffer.from((heads[path] ?? "") + body));
  };
}

it.each(seeds(8))("keeps exactly the connections that the model keeps, seed %i", async (seed) => {
  const random = new SeededRandom(seed).fork("changes");
  const lasting = new Set<SimSocket>();
  const host = new LoneHost(seed, DRAIN_MS, (socket, address) => serve(socket, address, lasting));
  const setup = new Setup();
  let open: Connection[] = [];
  for (let step = 0; step < STEPS; step += 1) {
    if (step > 0) setup.change(random);
    host.record = setup.record;
    host.offer(setup.instances());
    host.node.compile(setup.policies());
    await host.run(STEP_MS / 2);
    // An outage of DNS is no reason to close anything.
    host.isDnsDown = random.below(4) === 0;
    await host.run(STEP_MS / 4);
    host.isDnsDown = false;
    for (const connection of open) connection.onStep(setup);

    // The request finds the connection of the last step in the pool.
    const added = KINDS.map((kind) => new Connection(kind, setup, host));
    await host.run(STEP_MS / 4);
    const arrivals = (isModel: boolean) =>
      added.map((each) => [each.kind, isModel ? each.isOpen : each.hasArrived]);
    expect(arrivals(false), `new in step ${step}`).toEqual(arrivals(true));
    const states = (isModel: boolean) =>
      open.map((each) => [each.kind, isModel ? each.isOpen : !each.seen.isClosed]);
    expect(states(false), `open in step ${step}`).toEqual(states(true));
    open = [...open, ...added].filter(({ isOpen, kind }) => isOpen && kind !== "request");
    expect(lasting.size, `at the servers in step ${step}`).toBe(open.length);
  }
});
