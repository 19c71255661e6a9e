/**
 * node counter.ts STORE [PORT]: hosts the counters. With a port, it is an embedded node that serves
 * POST /KEY/add itself; otherwise it connects to its agent.
 */
import { createServer } from "node:http";
import { connect, createNode, defineActor } from "../../index.ts";

const Counter = defineActor("counter", (ctx) => ({ add: async () => ++ctx.state.total }), {
  state: () => ({ total: 0, padding: "x".repeat(180) }),
  http: ["add"],
});

async function serve(store: string, port: number): Promise<void> {
  const node = await createNode({ dev: true, actors: [Counter], store, logLevel: "error" });
  createServer((request, response) => {
    const [, key = ""] = (request.url ?? "").split("/");
    node
      .actor(Counter, key)
      .add()
      .then(
        (total) => response.end(`${total}`),
        (error) => response.writeHead(500).end(`${error}`),
      );
  }).listen(port, "127.0.0.1");
}

const [store = "", port] = process.argv.slice(2);
await (port === undefined ? connect({ actors: [Counter], store }) : serve(store, Number(port)));
