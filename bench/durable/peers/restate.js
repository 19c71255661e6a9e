/** node restate.js FOLDER PORT: the counter as a virtual object, with the SDK in that folder. */
import { createServer } from "node:http2";
import { createRequire } from "node:module";

const [folder, port] = process.argv.slice(2);
const { createEndpointHandler, object } = createRequire(`${folder}/`)("@restatedev/restate-sdk");

async function add(ctx) {
  const state = (await ctx.get("state")) ?? { total: 0, padding: "x".repeat(180) };
  state.total += 1;
  ctx.set("state", state);
  return state.total;
}

const services = [object({ name: "counter", handlers: { add } })];
const handler = createEndpointHandler({ services, logger: () => undefined });
createServer(handler).listen(Number(port), "127.0.0.1");
