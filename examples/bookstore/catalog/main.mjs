// The catalog of books.
import { createServer } from "node:http";

const BOOKS = new Map([
  ["/books/1", { title: "Middlemarch", author: "George Eliot" }],
  ["/books/2", { title: "Moby-Dick", author: "Herman Melville" }],
]);

const server = createServer(({ url }, response) => {
  const found = url === "/healthz" ? {} : BOOKS.get(url);
  response.writeHead(found === undefined ? 404 : 200, { "content-type": "application/json" });
  response.end(JSON.stringify(found ?? { error: "no such book" }));
}).listen(Number(process.env.PORT ?? 9080));

process.on("SIGTERM", () => server.close());
