/** Starts the services that the snippets call, and registers them with the agent at the usual socket. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { isMissing } from "../../programs/programs.ts";
import { startGreeter, startPostgres, startRedis, UNUSED } from "../services.ts";

const orders = createServer(({ headers }, response) =>
  response.end(`hello from orders to ${headers["grapevine-caller"]}`),
);
const [db, cache, greeter] = await Promise.all([
  isMissing("postgres") ? UNUSED : startPostgres(),
  isMissing("redis-server", "redis-cli") ? UNUSED : startRedis(tmpdir()),
  startGreeter(),
  once(orders.listen(8_080, "127.0.0.1"), "listening"),
]);
for (const service of [
  "orders --port 8080",
  `db --port ${db.port}:5432 --protocol tcp`,
  `cache --port ${cache.port}:6379 --protocol tcp`,
  `greeter --port ${greeter.port}:50051 --protocol grpc`,
]) {
  execFileSync("grapevine", ["register", ...service.split(" ")]);
}
process.stdout.write("ready\n");
