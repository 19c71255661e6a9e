/**
 * A user's session with every command and route of a release. It notes the facts of each output, so
 * that sessions of different versions can be compared. Add steps for what a new release has added.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { get, request } from "../support/fleet.ts";
import { eventually } from "../support/polling.ts";
import { freePort } from "../support/ports.ts";
import { factsOf, factsOfFolder, factsOfMetrics, factsOfState, parsed } from "./facts.ts";
import { asYaml, ORDINARY, route } from "./policies.ts";
import { Recorder, type Transcript } from "./recorder.ts";
import { isSince, type Release, type Version } from "./releases.ts";
import { answers, User } from "./user.ts";

const PROGRAM = fileURLToPath(new URL("program/main.ts", import.meta.url));
const ACTOR_HOST = `const { connect, defineActor } = await import(process.argv[1]);
  const actors = [defineActor("echo", () => ({ say: async (word) => ({ word }) }))];
  await connect({ socket: process.argv[2], actors });
  process.stdin.resume().on("end", () => process.exit());
  process.stdout.write("ready");`;
const DURABLE_HOST = `const { connect, defineActor } = await import(process.argv[1]);
  const create = (ctx) => ({ async add() {
    await ctx.collection("items").set("book", ++ctx.state.count);
    ctx.remind("add", { afterMs: 3_600_000 });
  } });
  const cart = defineActor("cart", create, { state: () => ({ count: 0 }) });
  const connection = await connect({ socket: process.argv[2], actors: [cart], store: "actors.db" });
  await connection.actor(cart, "one").add();
  await connection.close();`;

/** Other events depend on timing, or are merged if they follow each other closely. */
const CERTAIN_EVENTS =
  /"(?:agent\.\w+|forward\.\w+|member\.joined|link\.opened|instance\.(?:de)?registered)"/;

/** Runs the steps that `release` knows, with the commands and SDK of `client` against agents of `server`. */
export async function transcribe(
  release: Release,
  client: Version,
  server: Version,
  original?: Transcript,
): Promise<Transcript> {
  await using user = new User();
  using session = new Recorder(user, client, server, original);
  const hasPolicies = isSince(release, "bb759c6a");
  await start(session, hasPolicies);
  await register(session);
  await call(session);
  if (hasPolicies) await observe(session);
  await useActors(session, release);
  if (hasPolicies) await administer(session);
  if (isSince(release, "1f3ea542")) {
    await audit(session);
    await certify(session);
    await inspectStore(session);
  }
  await end(session, hasPolicies);
  return session.notes;
}

async function start(session: Recorder, hasPolicies: boolean): Promise<void> {
  const { user, server } = session;
  const rights = hasPolicies ? "--any-service --policies */* --observe */*" : "--services */*";
  await session.commands(
    "version",
    "completion bash",
    "ca init ca --trust-domain example.org",
    `ca issue --ca ca --name a --zone north --region eu --ttl 6d ${rights} -o a.id`,
    "ca issue --ca ca --name b --services shop/* --output b.id",
    "ca inspect a.id",
    "ca inspect ca",
    "! status",
    "! status --no-such-flag",
  );
  session.note("identity", factsOf(parsed(readFileSync(user.path("a.id"), "utf8"))));
  session.note("authority", factsOfFolder(user.path("ca")));
  const port = await user.fleet.server((_, response) => response.end("hello"));
  const services = [{ name: "declared", ports: [{ port }] }];
  const config = user.write("a.yaml", { drainTimeout: "5s", labels: { rack: "7" }, services });
  [session.a, session.b] = await Promise.all([
    user.start(server, "a", "--identity", user.path("a.id"), "--config", config),
    user.start(server, "b", "--identity", user.path("b.id"), "--zone", "north"),
  ]);
  Object.assign(session.variables, { PORT: port, B: session.b.bind, FREE: await freePort() });
  await session.commands("join $B");
  await session.requests('POST /v1/join {"address": "$B"}');
  await user.fleet.api(session.b, "PUT", "/v1/services/shop/far/one", { ports: [{ port }] });
  await answers(session.a, "http://far.shop.mesh/");
}

async function register(session: Recorder): Promise<void> {
  await session.commands(
    "register shop/web --port $PORT:80 --instance one --version v1 --weight 2 --tag a=b --check http:/ --check-interval 1s",
    "register shop/web-v2 --address 127.0.0.1:$PORT --instance one --protocol http",
    "register gone --unix /nowhere.sock --instance one",
    "deregister gone --instance one",
    "! deregister gone",
    `run job --port $PORT --instance one -- ${process.execPath} --eval 0`,
    "forward shop/web 127.0.0.1:$FREE",
    "forward",
    "forward shop/web 127.0.0.1:$FREE --remove",
    "reload",
  );
  await session.requests(
    'PUT /v1/services/default/ttl/one {"ports": [{"port": $PORT, "servicePort": 81}], "check": {"type": "ttl", "ttlMs": 600000}}',
    'POST /v1/services/default/ttl/one/fail {"message": "out of disk"}',
    "POST /v1/services/default/ttl/one/pass",
    'PUT /v1/services/default/leased/one {"address": "127.0.0.1:$PORT", "protocol": "tcp", "servicePort": 5432, "leaseMs": 600000}',
    "DELETE /v1/services/default/leased/one",
    'PUT /v1/services/default/wrong/_ {"weigth": 1}',
    "GET /v1/services/default/none",
    'PUT /v1/forwards {"service": "ttl", "listen": "127.0.0.1:$FREE", "port": 81}',
    "DELETE /v1/forwards?service=ttl&listen=127.0.0.1:$FREE",
    'PUT /v1/forwards {"service": "shop/web", "listen": "127.0.0.1:$FREE"}',
    "GET /v1/forwards",
    "POST /v1/reload",
  );
  await answers(session.a, "http://web.shop.mesh/");
}

async function call(session: Recorder): Promise<void> {
  const { a, user } = session;
  for (const host of ["none", "web.shop", "far.shop"]) {
    const { status, headers, text } = await get(a, `http://${host}.mesh/`);
    session.note(`request to ${host}`, [
      `status ${status}`,
      ...Object.keys(headers),
      ...factsOf(parsed(text)),
    ]);
    session.variables["ID"] = String(headers["grapevine-request-id"]);
  }
  await session.commands(
    "members",
    "services",
    "services shop/web",
    "status",
    "explain $ID",
    "explain --last 3",
  );
  const paths = [
    "status",
    "members",
    "services",
    "services/shop/far",
    "requests?last=3",
    "requests/$ID",
  ];
  await session.requests(...paths.map((path) => `GET /v1/${path}`));
  const provoke = async () => {
    await user.fleet.api(a, "POST", "/v1/reload");
  };
  await Promise.all([session.follow("events", provoke), session.follow("monitor", provoke)]);
  const events = await session.stream("/v1/events?replay=1000", "agent.reloaded");
  const certain = events.filter((event) => CERTAIN_EVENTS.test(JSON.stringify(event)));
  session.note(
    "events",
    factsOf(certain).filter((fact) => !fact.startsWith("[].service =")),
  );
  const [line] = await session.stream("/v1/logs?level=info&replay=1", "{");
  session.note(
    "log",
    Object.keys(line ?? {}).filter((key) => /^(?:level|time|msg|message)$/.test(key)),
  );
}

async function useActors(session: Recorder, release: Release): Promise<void> {
  const args = [session.client.sdk, session.a.socket];
  const program = await session.user.node([PROGRAM, ...args]);
  if (program.code !== 0) throw new Error(program.stderr);
  const { connected, embedded, names } = program.json as Record<string, object>;
  for (const [step, results] of Object.entries({ connected, embedded, names })) {
    // That release cut a nested call short, which the one before it did not.
    const entries = Object.entries(results ?? {}).filter(
      ([name]) => name !== "nested" || release.name !== "bb759c6a",
    );
    session.note(
      `SDK ${step}`,
      entries.map(([name, result]) => `${name} ${JSON.stringify(result)}`),
    );
  }
  const host = spawn(process.execPath, ["--input-type=module", "--eval", ACTOR_HOST, ...args]);
  session.cleanups.push(() => host.kill());
  await once(host.stdout, "data");
  await session.commands('call echo/one say "hi" --namespace default --timeout 20s', "actors");
  await session.requests("GET /v1/actors");
}

async function observe(session: Recorder): Promise<void> {
  // One finding is certain, so that its fields are compared.
  const verdict = async () => {
    await get(session.a, "http://none.mesh/");
    return JSON.stringify(await session.user.fleet.api(session.a, "GET", "/v1/mesh/verdict"));
  };
  await eventually("a finding", 30_000, verdict, (text) => text.includes('"default/none"'));
  await session.commands("top --once", "? check", "dashboard", "debug bundle --out bundle.json.gz");
  const paths = ["verdict", "overview", "timeline", "nodes", "events", "services/shop/far"];
  await session.requests(
    ...paths.map((path) => `GET /v1/mesh/${path}`),
    "GET /v1/mesh/requests?which=all&service=shop/far",
    "GET /v1/mesh/requests/$ID",
    "POST /v1/dashboard/link",
  );
}

async function administer(session: Recorder): Promise<void> {
  session.user.write("policies.yaml", asYaml(ORDINARY));
  await session.commands("policy check -f policies.yaml --replay", "policy apply -f policies.yaml");
  // Enough to reach both backends.
  for (let sent = 0; sent < 40; sent += 1) await get(session.a, "http://web.shop.mesh/");
  for (const path of ["/", "/admin"]) {
    const { status, headers } = await get(session.a, `http://web.shop.mesh${path}`);
    session.note(`request to ${path}`, [`status ${status}`, ...Object.keys(headers)]);
  }
  const objects = JSON.stringify({ objects: [route("other", ["far"])] });
  await session.requests(
    `POST /v1/policies/replay?namespace=shop ${objects}`,
    `PUT /v1/policies?namespace=shop ${objects}`,
    "GET /v1/policies?kind=HTTPRoute&namespace=shop&name=web",
    "GET /v1/policies/versions?group=grapevine.dev&kind=RateLimit&namespace=shop&name=web",
    "GET /v1/policies/signing",
    'POST /v1/explain {"host": "other.shop.mesh", "path": "/", "method": "GET", "headers": {}, "from": "shop"}',
    `DELETE /v1/policies?namespace=shop ${objects}`,
    "GET /v1/mesh/callers?namespace=shop",
    "PUT /v1/workloads/shop/job",
    "GET /v1/workloads",
    "DELETE /v1/workloads/shop/job",
    'PUT /v1/maintenance {"service": "ttl", "instance": "one", "reason": "test"}',
    "GET /v1/maintenance",
    "DELETE /v1/maintenance?service=ttl&instance=one",
  );
  await session.commands(
    "policy get",
    "access check --from shop/job --to shop/web GET /",
    "! access check --from shop/job --to shop/web GET /admin",
    "access suggest shop",
    "access default-deny lab --dry-run --signer a.id",
    "policy delete ratelimit/web --namespace shop",
    "workload add shop/job",
    "workload add shop/kept",
    "workload list",
    "workload remove shop/job",
    "maintenance on ttl --instance one --reason test",
    "maintenance off ttl",
    "ca issue --ca ca --renew b.id -o renewed.id",
  );
}

async function audit(session: Recorder): Promise<void> {
  const limit = "kind=RateLimit&namespace=shop&name=web";
  await session.commands(
    "? policy diff -f policies.yaml",
    "policy history ratelimit/web --namespace shop",
    "policy rollback ratelimit/web --namespace shop",
    "audit publish",
    "audit verify",
    "report",
    "capture list",
    "sim capture -o captured.yaml",
  );
  await session.requests(
    `GET /v1/policies/history?group=grapevine.dev&${limit}`,
    "GET /v1/mesh/policies",
    `GET /v1/mesh/policy?${limit}`,
    "GET /v1/mesh/profile",
    "GET /v1/capture",
    "POST /v1/audit/heads",
    "GET /v1/audit/heads/a",
    "GET /v1/audit/verification",
    "GET /v1/report?namespace=shop&days=1",
    'POST /v1/requirements/check {"version": 1, "rules": [{"rule": "egress-denied"}]}',
  );
}

async function certify(session: Recorder): Promise<void> {
  await session.commands(
    "identity request --name a -o a.req",
    "ca sign a.req --ca ca --zone north --region eu --any-service --policies */* --observe */* --issuer * -o a.crt",
    "identity install a.crt",
    "identity export --all -o fleet.crt",
    "ca renew fleet.crt -o renewed.crt",
    "ca invite --name c --join $B --services shop/* -o c.invite",
    "ca list --all",
    "ca init other --trust-domain example.net",
    "ca rotate --ca other",
  );
  await session.requests(
    "GET /v1/certificates?of=all",
    'POST /v1/certificates/request {"name": "a"}',
    'POST /v1/certificates {"histories": [], "certificates": []}',
  );
}

async function inspectStore(session: Recorder): Promise<void> {
  await session.commands("store init");
  const args = [session.client.sdk, session.a.socket];
  const host = await session.user.node(["--input-type=module", "--eval", DURABLE_HOST, ...args]);
  if (host.code !== 0) throw new Error(host.stderr);
  await session.commands(
    "store list",
    "store list cart",
    "store get cart/one",
    "store messages cart",
    "store retry --parked",
    "store backup backup.db",
    "store erase cart/one",
    "store move backup.db moved.db",
    "store unseal --store backup.db",
  );
}

async function end(session: Recorder, hasRevocations: boolean): Promise<void> {
  const { a, b, user } = session;
  const [host, port] = a.admin.split(":");
  for (const path of ["/healthz", "/readyz", "/metrics"]) {
    await session.ask(path, async () => {
      const { status, text } = await request({ host, port, path });
      return [`status ${status}`, ...(path === "/metrics" ? factsOfMetrics(text) : [])];
    });
  }
  await user.must(session.client, "leave", b);
  const members = () => user.fleet.api(a, "GET", "/v1/members");
  await eventually("b has left", 20_000, members, (all) => JSON.stringify(all).includes('"left"'));
  await session.commands("members", "forget b");
  await session.requests("DELETE /v1/members/a");
  if (hasRevocations) {
    await session.commands("ca revoke --ca ca --name b", "revoke ca/revocations.json");
    await session.requests('POST /v1/revocations {"list": "AAAA"}');
    session.note("authority", factsOfFolder(user.path("ca")));
  }
  await session.commands("leave");
  await a.exited;
  session.note("data directory", [...factsOfFolder(a.dataDir), ...factsOfState(a.dataDir)]);
}
