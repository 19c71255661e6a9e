// The server of docs/start.md: node hello.js VERSION PORT. It knows nothing of the mesh.
import { createServer } from "node:http";

const [version, port] = process.argv.slice(2);

createServer((_request, response) => response.end(`hello from ${version}\n`)).listen(
  Number(port),
  "127.0.0.1",
);
