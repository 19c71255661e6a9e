/**
 * Real programs must behave the same without the label, with it, and in a closed namespace whose policy
 * admits them. The tests of each program build on each other.
 */
import { existsSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { CONDA_PREFIX, isMissing } from "../programs/programs.ts";
import { PROMETHEUS, serversImage } from "./images.ts";
import { until } from "./lab.ts";
import { ensureMesh } from "./mesh.ts";
import { east, HAS_NO_LAB, IS_LONG, lab } from "./shared-lab.ts";
import { MODES, running, Site } from "./twins/site.ts";
import { object } from "./workloads.ts";

function sitesOf(name: string) {
  const sites = MODES.map((mode) => new Site(name, mode));
  const all = <Result>(step: (site: Site) => Promise<Result>) => Promise.all(sites.map(step));
  afterAll(() => all((site) => site.remove()));
  /** Waits until all show the same, which must be this. */
  const agree = (expected: unknown, look: (site: Site) => Promise<unknown>) =>
    until(async () => {
      const seen = await all(async (site) => [site.mode, await look(site).catch(String)]);
      expect(seen).toEqual(MODES.map((mode) => [mode, expected]));
    });
  const expectCaptured = async (name: string) =>
    expect(await all((site) => site.isCaptured(name))).toEqual([false, true, true]);
  return { all, agree, expectCaptured };
}

const isLeftOut =
  HAS_NO_LAB || !IS_LONG || isMissing("redis-server", "redis-cli", "postgres", "psql");

describe.skipIf(isLeftOut)("with and without the label", () => {
  beforeAll(async () => {
    if (!existsSync(PROMETHEUS)) {
      throw new Error(
        `${PROMETHEUS} is missing; remove ${CONDA_PREFIX}, and run: npm run programs`,
      );
    }
    await lab.load(serversImage(lab.folder));
    await ensureMesh(east);
  });

  describe("Redis with Sentinel", () => {
    const { all, agree, expectCaptured } = sitesOf("redis");
    const PODS = ["redis-0", "redis-1", "redis-2"];
    const KEYS = 1_000;
    const HOLD = "/tmp/hold";

    /** It keeps nothing on disk. After a crash, it starts as at first, once the file HOLD is gone. */
    const redis = (options: string) => `cd /tmp; while true; do
      rm -f dump.rdb
      redis-server --save '' --protected-mode no --repl-diskless-sync-delay 0 --pidfile pid ${options} || true
      while [ -e ${HOLD} ]; do sleep 0.2; done
    done`;
    const sentinel = (master: string) => `cd /tmp
      until address=$(nslookup -type=a ${master} | sed -n 's/^Address: \\([0-9.]*\\)$/\\1/p' | grep .); do sleep 1; done
      printf '%s\\n' "sentinel monitor main $address 6379 2" "sentinel down-after-milliseconds main 5000" \\
        "sentinel failover-timeout main 15000" >sentinel.conf
      exec redis-server sentinel.conf --sentinel --protected-mode no`;
    /** No pod announces an address, so Redis and Sentinel go by those that they see. */
    const start = async (site: Site, name: string, master: string) => {
      const host = `${master}.redis.${site.namespace}.svc.cluster.local`;
      // The first failover then has one outcome.
      const priority = `--replica-priority ${name === "redis-1" ? 1 : name === "redis-2" ? 2 : 3}`;
      const role = name === master ? "" : `--replicaof ${host} 6379`;
      const containers = [
        running("redis", redis(`${priority} ${role}`)),
        running("sentinel", sentinel(host)),
      ];
      const spec = { hostname: name, subdomain: "redis", containers };
      await site.startPod(name, name === "redis-1" ? "n1" : "n2", "redis", spec);
      await site.offered("redis", name);
    };
    const fieldsOf = (site: Site, text: string, pattern: RegExp) =>
      [...site.named(text).matchAll(pattern)].map(([, value]) => value).sort();

    const survey = (pods: readonly string[]) => async (site: Site) => {
      const script = `redis-cli info replication; echo keys=$(redis-cli dbsize)
        redis-cli -p 26379 info sentinel`;
      const entries = pods.map(async (name) => {
        const text = await site.exec(name, script);
        const [master] = fieldsOf(site, text, /status=ok,address=([^:]+)/g);
        const replicas = fieldsOf(site, text, /ip=([^,]+),port=6379,state=online/g);
        return [name, { master, replicas, keys: Number(/keys=(\d+)/.exec(text)?.[1]) }];
      });
      return Object.fromEntries(await Promise.all(entries));
    };
    /** All Sentinels name the master, that names its replicas, and all have the data. */
    const expectLedBy = (master: string, pods: readonly string[], keys: number) => {
      const others = pods.filter((name) => name !== master);
      const states = pods.map((name) => [
        name,
        { master, replicas: name === master ? others : [], keys },
      ]);
      return agree(Object.fromEntries(states), survey(pods));
    };
    const write = (from: string, master: string, first: number) =>
      all((site) =>
        site.exec(
          from,
          `seq ${first} ${first + KEYS - 1} | sed 's/.*/set & &/' | redis-cli -h ${master}.redis`,
        ),
      );
    /** A failover needs Sentinels that know each other, and can reach the replicas. */
    const expectWatched = (from: string, replicas: readonly string[]) =>
      agree({ replicas, sentinels: PODS.filter((name) => name !== from) }, async (site) => {
        const healthy = async (what: string) => {
          const text = await site.exec(from, `redis-cli -p 26379 sentinel ${what} main | xargs`);
          return fieldsOf(site, text, /ip (\S+) port \d+ runid \w+ flags (?:slave|sentinel) /g);
        };
        return { replicas: await healthy("replicas"), sentinels: await healthy("sentinels") };
      });

    it("replicates, and the master knows its replicas by their addresses", async () => {
      await all(async (site) => {
        await site.create();
        await site.addService("redis", {
          clusterIP: "None",
          selector: { app: "redis" },
          ports: [
            { name: "redis", port: 6379 },
            { name: "sentinel", port: 26_379 },
          ],
        });
        for (const name of PODS) await start(site, name, "redis-0");
      });
      await write("redis-1", "redis-0", 0);
      await expectLedBy("redis-0", PODS, KEYS);
      for (const name of PODS) await expectWatched(name, ["redis-1", "redis-2"]);
      await expectCaptured("redis-1");
    });

    it("fails over when the master crashes", async () => {
      await all((site) => site.exec("redis-0", `touch ${HOLD}; kill -9 $(cat /tmp/pid)`));
      await expectLedBy("redis-1", ["redis-1", "redis-2"], KEYS);
      await write("redis-2", "redis-1", KEYS);
    });

    it("keeps its data when that master starts again, empty", async () => {
      await all((site) => site.exec("redis-0", `rm ${HOLD}`));
      await expectLedBy("redis-1", PODS, 2 * KEYS);
      for (const name of PODS) await expectWatched(name, ["redis-0", "redis-2"]);
    });

    it("fails over when the master's pod is replaced by one with another address", async () => {
      await all((site) => site.kubectl("delete", "pod", "redis-1"));
      await expectLedBy("redis-2", ["redis-0", "redis-2"], 2 * KEYS);
      await all((site) => start(site, "redis-1", "redis-2"));
      await write("redis-0", "redis-2", 2 * KEYS);
      await expectLedBy("redis-2", PODS, 3 * KEYS);
    });
  });

  describe("PostgreSQL with a streaming replica", () => {
    const { all, agree, expectCaptured } = sitesOf("postgres");
    const ROWS = 200_000;
    const SERVE = "exec postgres -D /tmp/data -k /tmp -h '*' -c jit=off -c fsync=off";
    const PRIMARY = `initdb -D /tmp/data --no-sync --auth trust
      printf 'host %s all all trust\\n' all replication >>/tmp/data/pg_hba.conf
      ${SERVE}`;
    const REPLICA = `until pg_basebackup -h primary -D /tmp/data -R --no-sync -c fast; do sleep 1; done
      ${SERVE}`;
    const start = async (site: Site, name: string, node: string, script: string) => {
      const exec = { command: ["pg_isready", "-h", "127.0.0.1"] };
      const readinessProbe = { exec, periodSeconds: 2, timeoutSeconds: 20 };
      const containers = [running("postgres", script, { readinessProbe })];
      await site.startPod(name, node, script === PRIMARY ? "primary" : "replica", { containers });
      await site.kubectl("wait", "--for=condition=Ready", "--timeout=300s", `pod/${name}`);
    };
    const query = (host: string, sql: string) => async (site: Site) =>
      site.named(await site.exec("client", `psql -h ${host} -Atc "${sql}" 2>&1`));
    const INSERT = `insert into items select generate_series(1, ${ROWS})`;
    const COUNT = "select count(*), pg_is_in_recovery(), inet_client_addr() from items";
    const STREAMS = "select client_addr, state from pg_stat_replication";

    it("clones the primary and follows it, and both see their clients", async () => {
      await all(async (site) => {
        await site.create();
        for (const app of ["primary", "replica"]) {
          await site.addService(app, { selector: { app }, ports: [{ name: "sql", port: 5432 }] });
        }
        await site.startPod("client", "n1", "client", {
          containers: [running("idle", "sleep 1d")],
        });
        await start(site, "db-0", "n2", PRIMARY);
        await site.offered("primary", "db-0");
        await start(site, "db-1", "n1", REPLICA);
      });
      await agree("db-1|streaming", query("primary", STREAMS));
      await all(query("primary", `create table items (id int); ${INSERT}`));
      await agree(`${ROWS}|f|client`, query("primary", COUNT));
      await agree(`${ROWS}|t|client`, query("replica", COUNT));
      await expectCaptured("db-1");
    });

    it("tells a client why its session ends, and refuses others while there is no primary", async () => {
      const sleep = `psql -h primary -c "select pg_sleep(3600)" >/tmp/said 2>&1 &`;
      await all((site) => site.exec("client", sleep));
      const sleepers = "select client_addr from pg_stat_activity where wait_event = 'PgSleep'";
      await agree("client", query("primary", sleepers));
      await all(async (site) => {
        // SIGINT asks for a fast shutdown. The pod's deletion keeps it from starting again.
        await site.kubectl("delete", "pod", "db-0", "--grace-period=120", "--wait=false");
        await site.exec("db-0", "(sleep 1; kill -INT 1) >/dev/null 2>&1 &");
        await site.kubectl("wait", "--for=delete", "pod/db-0", "--timeout=180s");
      });
      await agree("FATAL:  terminating connection due to administrator command", (site) =>
        site.exec(
          "client",
          "grep -q 'connection to server was lost' /tmp/said && head -1 /tmp/said",
        ),
      );
      await agree("Connection refused", (site) =>
        site.exec("client", "psql -h primary -c '' 2>&1 | sed -n 's/.*failed: //p'"),
      );
    });

    it("promotes the replica, which a new one then follows", async () => {
      await all(async (site) => {
        await query("replica", "select pg_promote()")(site);
        await site.kubectl("label", "pod", "db-1", "app=primary", "--overwrite");
        await site.offered("primary", "db-1");
        await start(site, "db-2", "n2", REPLICA);
      });
      await agree("db-2|streaming", query("primary", STREAMS));
      await all(query("primary", INSERT));
      await agree(`${2 * ROWS}|t|client`, query("replica", COUNT));
      await expectCaptured("db-2");
    });
  });

  describe("Prometheus with the discovery of pods", () => {
    const { all, agree } = sitesOf("scraped");
    const monitors = {
      inside: new Site("monitor", "labelled"),
      outside: new Site("monitor", "plain"),
    };
    /** The closed namespace admits the inside one on the first port, and anyone on the second. */
    const PORTS = { inside: 9090, outside: 9100 };
    const EXPORTER = `for (const port of [${Object.values(PORTS)}])
      require("node:http").createServer(({ socket }, response) =>
        response.end("scraper{address=" + JSON.stringify(socket.remoteAddress) + "} 1\\n")).listen(port, "0.0.0.0")`;
    const exporter = (more: object = {}) => ({
      containers: [running("exporter", `exec node -e '${EXPORTER}'`, more)],
    });
    const ports = [{ name: "http-metrics", containerPort: PORTS.inside }];
    const EXPORTERS = ["listed", "loner", "undeclared", "unready"];

    const jobOf = (job_name: string, port: number) => ({
      job_name,
      kubernetes_sd_configs: [
        { role: "pod", namespaces: { names: MODES.map((mode) => `scraped-${mode}`) } },
      ],
      relabel_configs: [
        { source_labels: ["__meta_kubernetes_pod_ip"], regex: ".+", action: "keep" },
        {
          source_labels: ["__meta_kubernetes_pod_ip"],
          target_label: "__address__",
          replacement: `$1:${port}`,
        },
        { source_labels: ["__meta_kubernetes_namespace"], target_label: "namespace" },
        { source_labels: ["__meta_kubernetes_pod_name"], target_label: "pod" },
      ],
    });
    const startPrometheus = async (monitor: Site) => {
      const { namespace } = monitor;
      const config = JSON.stringify({
        global: { scrape_interval: "3s" },
        scrape_configs: Object.entries(PORTS).map(([job, port]) => jobOf(job, port)),
      });
      await monitor.create();
      await east.apply([
        object("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", namespace, {
          roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "view" },
          subjects: [{ kind: "ServiceAccount", name: "prometheus", namespace }],
        }),
      ]);
      const script = `cd /tmp; echo '${config}' >prometheus.yml; exec prometheus`;
      const containers = [running("prometheus", script)];
      await monitor.startPod("prometheus", "n1", "prometheus", { containers });
    };
    /** For each pod that a job has scraped, whom that pod has seen. */
    const scraped = (monitor: Site, job: string) => async (site: Site) => {
      const query = `scraper{job="${job}",namespace="${site.namespace}"}`;
      const script = `curl -sS 127.0.0.1:9090/api/v1/query --data-urlencode 'query=${query}'`;
      const { data } = JSON.parse(monitor.named(await monitor.exec("prometheus", script)));
      const series: { metric: { pod: string; address: string } }[] = data.result;
      return series.map(({ metric }) => `${metric.pod} by ${metric.address}`).sort();
    };
    const byPrometheus = (pods: readonly string[]) => pods.map((name) => `${name} by prometheus`);

    beforeAll(async () => {
      await all(async (site) => {
        const from = [`${monitors.inside.namespace}/prometheus`];
        await site.create([
          { allow: [{ from, ports: [PORTS.inside] }] },
          { plaintextPorts: [PORTS.outside] },
        ]);
        const listing = [{ name: "http", port: 80, targetPort: "http-metrics" }];
        await site.addService("listed", { selector: { app: "listed" }, ports: listing });
        const readinessProbe = { tcpSocket: { port: 1 } };
        await site.startPod("listed", "n2", "listed", exporter({ ports }));
        await site.startPod("loner", "n1", "loner", exporter({ ports }));
        await site.startPod("undeclared", "n2", "loner", exporter());
        await site.startPod("unready", "n2", "listed", exporter({ ports, readinessProbe }));
      });
      await Promise.all(Object.values(monitors).map(startPrometheus));
    });
    afterAll(async () => {
      for (const monitor of Object.values(monitors)) {
        await monitor.remove();
        await east.kubectl("delete", "clusterrolebinding", monitor.namespace, "--ignore-not-found");
      }
    });

    it("scrapes all pods from inside the mesh, where a policy allows it", async () => {
      await agree(byPrometheus(EXPORTERS), scraped(monitors.inside, "inside"));
      expect(await monitors.inside.isCaptured("prometheus")).toBe(true);
    });

    it("scrapes them from outside the mesh through a plaintext port, and through no other", async () => {
      await agree(byPrometheus(EXPORTERS), scraped(monitors.outside, "outside"));
      await until(async () => {
        const seen = await all(scraped(monitors.outside, "inside"));
        expect(seen).toEqual([byPrometheus(EXPORTERS), byPrometheus(EXPORTERS), []]);
      });
    });

    it("follows pods that come and go", async () => {
      await all(async (site) => {
        await site.kubectl("delete", "pod", "listed");
        await site.startPod("successor", "n2", "listed", exporter({ ports }));
      });
      const expected = byPrometheus(["loner", "successor", "undeclared", "unready"]);
      for (const [job, monitor] of Object.entries(monitors)) {
        await agree(expected, scraped(monitor, job));
      }
    });
  });
});
