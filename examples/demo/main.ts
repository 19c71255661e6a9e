/**
 * The demo: four agents, HTTP services that communicate through the mesh, an ordinary client that
 * sends requests at a steady rate, shoppers whose carts are durable actors, and faults. The exit code
 * is 1 if any request of the client failed, or a cart is wrong. With --keep, the mesh keeps running
 * with recurring faults until Ctrl-C, to be watched on its dashboard.
 */
import { fire } from "./fire.ts";
import { type CartOutcome, Ledger } from "./ledger.ts";
import { failed, measure, type Outcome, type Phase } from "./measure.ts";
import { type DemoAgent, local, Processes, type Service } from "./processes.ts";
import { type MemberRow, table, View } from "./view.ts";

const RATE_PER_SECOND = 100;
const PHASE_MS = 4_500;
const WARM_UP_MS = 1_500;
/** The number of carts, and the pause between two items in each. */
const CARTS = 10;
const ITEM_PAUSE_MS = 200;
const POLL_MS = 20;
const isKept = process.argv.includes("--keep");
/** Called by orders; they make a watched mesh more interesting. */
const BACKENDS = isKept ? ["stock", "payments"] : [];
const SERVICES = 2 + BACKENDS.length;
const DRAW_INTERVAL_MS = 250;

interface ServiceRow {
  readonly instances: readonly unknown[];
}

const processes = new Processes();
const outcomes: Outcome[] = [];
const ledger = new Ledger();
const phases: Phase[] = [];
const events: string[] = [];
const startedAt = Date.now();

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function begin(title: string, awaits?: string): void {
  phases.push({ title, startedAt: Date.now(), ...(awaits === undefined ? {} : { awaits }) });
  note(title);
}

function note(text: string): void {
  events.push(`${((Date.now() - startedAt) / 1000).toFixed(1).padStart(5)} s  ${text}`);
}

async function host(agent: DemoAgent, withShop: boolean): Promise<readonly Service[]> {
  const calls = BACKENDS.map((name) => `http://${name}.mesh`);
  const backends = BACKENDS.map((name) => processes.service(name, agent));
  const orders = processes.service("orders", agent, { calls });
  const shop = withShop
    ? [processes.service("shop", agent, { calls: ["http://orders.mesh"] })]
    : [];
  return Promise.all([orders, ...shop, ...backends]);
}

/** Waits until the agent knows this many instances of each service. */
async function known(agent: DemoAgent, instances: number): Promise<void> {
  for (;;) {
    const services = (await local(agent, "GET", "/v1/services")) as readonly ServiceRow[];
    const enough = services.filter((service) => service.instances.length >= instances);
    if (enough.length === SERVICES) return;
    await sleep(POLL_MS);
  }
}

/** Waits until the agent knows this many hosts of carts. */
async function hosted(agent: DemoAgent, hosts: number): Promise<void> {
  for (;;) {
    const [type] = (await local(agent, "GET", "/v1/actors")) as readonly { hosts: unknown[] }[];
    if ((type?.hosts.length ?? 0) >= hosts) return;
    await sleep(POLL_MS);
  }
}

function watch(agent: DemoAgent): () => void {
  const view = new View(process.stdout);
  let members: readonly MemberRow[] = [];
  const timer = setInterval(() => {
    local(agent, "GET", "/v1/members").then(
      (answer) => {
        members = answer as MemberRow[];
      },
      () => {},
    );
    view.draw({ elapsedMs: Date.now() - startedAt, members, outcomes, events });
  }, DRAW_INTERVAL_MS);
  return () => {
    clearInterval(timer);
    view.draw({ elapsedMs: Date.now() - startedAt, members, outcomes, events });
  };
}

async function startAgents(): Promise<[DemoAgent, DemoAgent, DemoAgent, DemoAgent]> {
  process.stdout.write("starting four agents:");
  const start = async (name: string, seed: DemoAgent | undefined) => {
    const agent = await processes.agent(name, seed);
    process.stdout.write(` ${name}`);
    return agent;
  };
  const a = await start("a", undefined);
  return [a, ...(await Promise.all([start("b", a), start("c", a), start("d", a)]))];
}

async function run(): Promise<number> {
  const [a, b, c, d] = await startAgents();
  process.stdout.write(
    "\nstarting three instances of orders, three of shop, and three hosts of carts …\n",
  );
  const [onB = []] = await Promise.all([host(b, true), host(c, true), host(d, true)]);
  const [cartsOnB] = await Promise.all([b, c, d].map((agent) => processes.cartHost(agent)));
  await Promise.all([known(a, 3), hosted(a, 3)]);
  process.stdout.write(`dashboard: ${a.admin}/\n`);
  const unwatch = watch(a);
  processes.client(a, "http://shop.mesh/checkout", RATE_PER_SECOND, (line) =>
    outcomes.push(JSON.parse(line) as Outcome),
  );
  processes.shoppers(a, CARTS, ITEM_PAUSE_MS, (line) =>
    ledger.take(JSON.parse(line) as CartOutcome),
  );
  while (outcomes.length === 0) await sleep(10);
  begin("first requests of new processes");
  await sleep(WARM_UP_MS);
  begin("calm");
  await sleep(PHASE_MS);

  begin("kill -9 orders-b and carts-b");
  cartsOnB?.kill("SIGKILL");
  onB[0]?.process.kill("SIGKILL");
  await sleep(PHASE_MS);

  begin("kill -9 agent c");
  c.process.kill("SIGKILL");
  await sleep(PHASE_MS);

  begin("agent e joins with new instances", "-e");
  const e = await processes.agent("e", a);
  const onE = await host(e, true);
  await sleep(PHASE_MS);

  begin("agent d leaves");
  await local(d, "POST", "/v1/leave");
  await sleep(PHASE_MS);

  unwatch();
  const code = report();
  if (!isKept) {
    process.stdout.write(
      "npm run demo -- --keep leaves the mesh running, with a dashboard to watch it\n",
    );
    return code;
  }
  process.stdout.write(`\nthe mesh stays under fire until Ctrl-C; watch it at ${a.admin}/\n`);
  const services = [...onB.slice(1), ...onE];
  const say = (text: string) =>
    process.stdout.write(`${new Date().toISOString().slice(11, 19)}  ${text}\n`);
  return await fire({ services, agents: [b, e], note: say });
}

function report(): number {
  const results = measure(phases, outcomes);
  const failures = outcomes.filter(failed);
  process.stdout.write(`\n${table(results)}\n\n`);
  process.stdout.write(
    `${outcomes.length} requests, ${failures.length} failed, as measured by the client\n`,
  );
  for (const { status, error, by, at } of failures.slice(0, 10)) {
    const why = error ?? `answered by ${by}`;
    process.stdout.write(`  ${((at - startedAt) / 1000).toFixed(2)} s  ${status} ${why}\n`);
  }
  process.stdout.write(`${ledger.describe()}\n`);
  return failures.length === 0 && outcomes.length > 0 && ledger.isRight ? 0 : 1;
}

function end(code: number): never {
  processes.stop();
  process.exit(code);
}

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.once(signal, () => end(isKept ? 0 : 130));
}
function give(error: unknown): never {
  process.stderr.write(
    `${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`,
  );
  end(1);
}
process.once("uncaughtException", give);
run().then(end, give);
