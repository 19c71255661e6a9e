/** node counter.ts STORE PORT: hosts the counters, and serves POST /KEY/add. */
import { createServer } from "node:http";
import { createNode, defineActor } from "../../index.ts";

const Counter = defineActor("counter", (ctx) => ({ add: async () => ++ctx.state.total }), {
  state: () => ({ total: 0, padding: "x".repeat(180) }),
});

const [store = "", port = ""] = process.argv.slice(2);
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
}).listen(Number(port), "127.0.0.1");
