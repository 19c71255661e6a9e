// The stars of each book.
import { createServer } from "node:http";

const STARS = new Map([
  ["/ratings/1", { stars: 5 }],
  ["/ratings/2", { stars: 4 }],
]);

const server = createServer(({ url }, response) => {
  const found = url === "/healthz" ? {} : STARS.get(url);
  response.writeHead(found === undefined ? 404 : 200, { "content-type": "application/json" });
  response.end(JSON.stringify(found ?? { error: "no such book" }));
}).listen(Number(process.env.PORT ?? 9080));

process.on("SIGTERM", () => server.close());
