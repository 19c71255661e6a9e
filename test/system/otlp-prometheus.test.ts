/** Agents that send their metrics by OTLP to a real Prometheus, which evaluates the shipped alerts. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { beforeAll, expect, it } from "vitest";
import { connect, defineActor, withOptions } from "../../index.ts";
import { meshReleasesUpTo } from "../compatibility/releases.ts";
import { setup as buildReleases } from "../compatibility/setup/main.ts";
import { Prometheus, shippedAlerts } from "../integration/prometheus.ts";
import { isMissing } from "../programs/programs.ts";
import { type AgentProcess, Fleet, get } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";
import { forgerOf } from "./forger.ts";
import { OPERATOR, TrustedHosts } from "./trusted-hosts.ts";

const WITHIN_MS = 40_000;
const PASSPHRASE = { GRAPEVINE_CA_PASSPHRASE: "only for this test" };

// One alert is about agents of earlier releases.
beforeAll(buildReleases, 300_000);

interface Behaviour {
  readonly status?: number;
  readonly delayMs?: number;
  /** It resets the connection of every second request. */
  readonly isFlaky?: boolean;
}

const ignore = () => {};

function actorNamed(type: string, stuckMs = 600_000) {
  return defineActor(
    type,
    (ctx) => ({
      async add() {
        ctx.state += 1;
      },
      hang: () => new Promise(ignore),
      hangLater: async () => ctx.remind("hang", { afterMs: 0 }),
    }),
    { state: () => 0, stuckMs },
  );
}

/** A healthy mesh of the agents a and b, and the means to cause trouble in it. */
class Scene implements AsyncDisposable {
  readonly fleet = new Fleet();
  readonly stack = new AsyncDisposableStack();
  readonly #loops: Promise<void>[] = [];
  #isOver = false;
  env: Record<string, string> = {};
  a!: AgentProcess;
  b!: AgentProcess;

  /** Registers an instance with agent a for each behaviour, and calls the service until the end. */
  async serve(name: string, ...instances: Behaviour[]): Promise<void> {
    for (const [id, { status = 200, delayMs = 0, isFlaky = false }] of instances.entries()) {
      let requests = 0;
      const port = await this.fleet.server(({ socket }, response) => {
        requests += 1;
        if (isFlaky && requests % 2 === 0) socket.resetAndDestroy();
        else setTimeout(() => response.writeHead(status).end(), delayMs);
      });
      await this.register(this.a, `${name}/i${id}`, port);
    }
    this.repeat(async () => {
      await Promise.all([1, 2, 3, 4].map(() => get(this.a, `http://${name}.mesh/`)));
      await delay(200);
    });
  }

  async register(agent: AgentProcess, path: string, port: number, more = {}): Promise<void> {
    const body = { ports: [{ port, servicePort: 80 }], ...more };
    expect(
      await this.fleet.api(agent, "PUT", `/v1/services/default/${path}`, body),
    ).not.toHaveProperty("code");
  }

  async serveUnder(
    kind: string,
    name: string,
    spec: object,
    instances: Behaviour[] = [{}],
  ): Promise<void> {
    const object = {
      apiVersion: "grapevine.dev/v1",
      kind,
      metadata: { name },
      spec: { targetRefs: [{ name }], ...spec },
    };
    expect(
      await this.fleet.api(this.a, "PUT", "/v1/policies", { objects: [object] }),
    ).not.toHaveProperty("code");
    await this.serve(name, ...instances);
  }

  /** An agent that joins nobody. */
  alone(name: string, ...args: string[]): Promise<AgentProcess> {
    return this.fleet.agent(name, { env: this.env, args });
  }

  /** Hosts the type at agent a, with a store of its own. */
  async host(name: string, stuckMs?: number) {
    const [type, store] = [actorNamed(name, stuckMs), join(this.fleet.directory, `${name}.db`)];
    const options = { socket: this.a.socket, actors: [type], store, onProblem: ignore };
    const mesh = await connect(options);
    // Closing would wait for the turns that hang, until the agent has gone.
    this.stack.defer(() => void mesh.close().catch(ignore));
    return { store, actor: mesh.actor(type, "k") };
  }

  /** Another mesh, with a real authority. */
  async trusted(): Promise<TrustedHosts> {
    const hosts = this.stack.use(new TrustedHosts());
    await hosts.run(OPERATOR, "ca init ./ca --trust-domain example.org");
    return hosts;
  }

  repeat(step: () => Promise<void>): void {
    const loop = async () => {
      while (!this.#isOver) await step();
    };
    this.#loops.push(loop());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await Promise.allSettled(this.#loops);
    await this.stack.disposeAsync();
    await this.fleet[Symbol.asyncDispose]();
  }
}

interface Case {
  readonly cause: (scene: Scene) => Promise<unknown>;
  /** Those that the alert must have. */
  readonly labels?: Readonly<Record<string, string>>;
  /** The cause would end the other conditions. */
  readonly isLast?: boolean;
}

const killB: Case = { cause: async ({ b }) => b.child.kill("SIGKILL"), isLast: true };

const CASES: Readonly<Record<string, Case>> = {
  GrapevineServiceFailing: {
    cause: (scene) => scene.serve("broken", { status: 500 }),
    labels: { service: "default/broken" },
  },
  GrapevineServiceWithoutInstance: {
    cause: async (scene) =>
      scene.register(scene.a, "absent/only", await freePort(), { check: { type: "tcp" } }),
    labels: { service: "default/absent" },
  },
  GrapevineViewsDiffer: { cause: (scene) => scene.alone("apart") },
  GrapevineInstanceFailing: { cause: (scene) => scene.serve("uneven", {}, {}, { status: 500 }) },
  GrapevineInstanceSlow: { cause: (scene) => scene.serve("slow", {}, { delayMs: 400 }) },
  GrapevineActorCallsFailing: {
    async cause(scene) {
      const { actor } = await scene.host("slow");
      scene.repeat(
        async () =>
          void (await actor[withOptions]({ timeoutMs: 300 })
            .hang()
            .catch(() => delay(100))),
      );
    },
    labels: { service: "default/actor--slow" },
  },
  GrapevineActorStoreDown: {
    async cause(scene) {
      const { actor, store } = await scene.host("lost");
      await actor.add();
      rmSync(store);
      scene.repeat(() =>
        actor[withOptions]({ timeoutMs: 500 })
          .add()
          .catch(() => delay(200)),
      );
    },
    labels: { service: "default/actor--lost" },
  },
  GrapevineActorStuck: {
    async cause(scene) {
      const { actor } = await scene.host("stuck", 100);
      scene.repeat(
        async () =>
          void (await actor[withOptions]({ timeoutMs: 500 })
            .hang()
            .catch(() => delay(100))),
      );
    },
    labels: { service: "default/actor--stuck" },
  },
  GrapevineActorMessagesLate: {
    cause: async (scene) => (await scene.host("late")).actor.hangLater(),
    labels: { service: "default/actor--late" },
  },
  GrapevineRenewalFailing: {
    async cause(scene) {
      const hosts = await scene.trusted();
      await hosts.certify("issuer", "--services none --issuer web-*");
      const seed = hosts.addressOf("issuer");
      await hosts.run(
        OPERATOR,
        `ca invite --name web-1 --services none --join ${seed} -o web.invite`,
      );
      await hosts.start("web-1", "--invite web.invite", scene.env);
      await hosts.stop("issuer");
    },
  },
  GrapevineBadSignatures: {
    async cause(scene) {
      const hosts = await scene.trusted();
      await hosts.run(OPERATOR, "ca issue --ca ./ca --name victim --services none -o victim.id");
      await hosts.start("victim", "--identity victim.id", scene.env);
      await scene.stack.use(await forgerOf(hosts, "victim")).flood(2_000);
    },
  },
  GrapevineRevocationIgnored: {
    async cause(scene) {
      const hosts = await scene.trusted();
      for (const name of ["new", "old", "one", "two"]) {
        await hosts.run(
          OPERATOR,
          `ca issue --ca ./ca --name ${name} --services none -o ${name}.id`,
        );
      }
      await hosts.start("new", "--identity new.id", scene.env);
      const args = `--identity old.id --join ${hosts.addressOf("new")}`;
      await hosts.start("old", args, {}, meshReleasesUpTo("1f3ea542").at(-1)?.command);
      hosts.copy("ca", "backup");
      for (const name of ["one", "two"]) {
        hosts.copy("backup", "ca");
        await hosts.run(OPERATOR, `ca revoke --name ${name}`);
        await hosts.run("new", "revoke ./ca/revocations.json");
      }
    },
  },
  GrapevineNodeDead: killB,
  GrapevineAgentDown: { ...killB, labels: { instance: "b" } },
  GrapevineBreakerOpen: {
    cause: (scene) => scene.serve("avoided", {}, {}, { status: 500 }),
    labels: { service: "default/avoided" },
  },
  GrapevineRetriesExhausted: {
    cause: (scene) =>
      scene.serveUnder(
        "ServicePolicy",
        "retried",
        { retryBudget: { percent: 1, minPerSecond: 1 } },
        [{ isFlaky: true }, { isFlaky: true }],
      ),
    labels: { service: "default/retried" },
  },
  GrapevineCallerRefused: {
    cause: (scene) =>
      scene.serveUnder("AccessPolicy", "closed", { allow: [{ from: ["shop/other"] }] }),
  },
  GrapevineLimitReached: {
    cause: (scene) =>
      scene.serveUnder("RateLimit", "limited", { limit: { requests: 1, interval: "1h" } }),
  },
  GrapevineInstanceConflict: {
    async cause(scene) {
      const port = await scene.fleet.server((_, response) => response.end());
      // An agent refuses an id that it knows from another, so both register before they meet.
      const twin = await scene.alone("twin");
      for (const agent of [scene.a, twin]) await scene.register(agent, "twice/same", port);
      await scene.fleet.command(twin, ["join", scene.a.bind]);
    },
  },
  GrapevineCertificateExpires: {
    async cause(scene) {
      const [ca, file] = [join(scene.fleet.directory, "ca"), join(scene.fleet.directory, "old.id")];
      const run = (...args: string[]) =>
        scene.fleet.command(undefined, ["ca", ...args], PASSPHRASE);
      await run("init", ca, "--trust-domain", "example.org");
      await run("issue", "--ca", ca, "--name", "old", "--any-service", "--ttl", "20s", "-o", file);
      await scene.alone("old", "--identity", file);
    },
    labels: { instance: "old" },
  },
  GrapevineEventLoopSlow: {
    async cause(scene) {
      const { child } = await scene.alone("starved");
      scene.repeat(async () => {
        child.kill("SIGSTOP");
        await delay(300);
        child.kill("SIGCONT");
        await delay(150);
      });
    },
    labels: { instance: "starved" },
  },
};

/** Causes the conditions, which last, and waits until each alert has been seen. */
async function provoke(scene: Scene, prometheus: Prometheus, isLast: boolean): Promise<void> {
  const cases = Object.entries(CASES).filter(([, each]) => (each.isLast ?? false) === isLast);
  const silent = new Map(cases);
  const early = await prometheus.alerts();
  expect(early.filter((name) => isLast && silent.has(name))).toEqual([]);
  for (const [, { cause }] of cases) await cause(scene);
  const ask = async () => {
    await delay(500);
    for (const [name, { labels }] of silent) {
      if ((await prometheus.alerts(labels)).includes(name)) silent.delete(name);
    }
    return [...silent.keys()];
  };
  await eventually("every alert fires", WITHIN_MS, ask, ({ length }) => length === 0);
}

it("has a case for every shipped alert", () => {
  expect(Object.keys(CASES).sort()).toEqual(shippedAlerts().sort());
});

it.skipIf(isMissing("prometheus3")).each(["http/json", "http/protobuf"])(
  "metrics sent as %s keep their names, and fire every alert",
  async (protocol) => {
    await using scene = new Scene();
    using stack = new DisposableStack();
    const prometheus = await Prometheus.start(scene.fleet.directory, "otlp");
    stack.defer(() => prometheus.stop());
    const env = {
      OTEL_EXPORTER_OTLP_METRICS_ENDPOINT: prometheus.otlpUrl,
      OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
      OTEL_METRIC_EXPORT_INTERVAL: "500",
    };
    const a = await scene.fleet.agent("a", { env });
    Object.assign(scene, { env, a, b: await scene.fleet.agent("b", { env, join: a.bind }) });
    await scene.serve("web", {}, {});
    await eventually(
      "a request is served",
      WITHIN_MS,
      () => get(a, "http://web.mesh/"),
      ({ status }) => status === 200,
    );

    const scraped = await (await fetch(`http://${a.admin}/metrics`)).text();
    const names = [...new Set(scraped.match(/^\w+/gm))];
    expect(names).toContain("grapevine_members");
    await eventually(
      "every scraped metric is stored under its name",
      WITHIN_MS,
      () => prometheus.names().then((stored) => names.filter((name) => !stored.includes(name))),
      (missing) => missing.length === 0,
    );
    await eventually(
      "the instances of an agent keep their own series",
      WITHIN_MS,
      () =>
        prometheus.count('grapevine_admission_refused_total{instance="a",exported_instance=~"i."}'),
      (series) => series === 2,
    );
    // An alert needs two evaluations to fire.
    await delay(2_500);
    await eventually(
      "no alert fires",
      WITHIN_MS,
      () => prometheus.alerts(),
      ({ length }) => length === 0,
    );

    await provoke(scene, prometheus, false);
    await provoke(scene, prometheus, true);
    expect(a.log()).not.toContain("rejected");
  },
);
