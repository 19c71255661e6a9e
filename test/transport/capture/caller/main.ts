/** Dials SERVER from CALLER, and prints the address that the server sees. Run it only in a namespace of a test. */
import { once } from "node:events";
import { type AddressInfo, createServer, Socket } from "node:net";
import { CallerSockets } from "../../../../transport/capture/caller-sockets.ts";
import { HOST_NAMESPACE } from "../../../../transport/capture/contract.ts";

const [host = "", caller = ""] = process.argv.slice(2);
const server = createServer((socket) => socket.end(`${socket.remoteAddress}\n`)).listen(0, host);
await once(server, "listening");
const fd = new CallerSockets().open(HOST_NAMESPACE, caller);
// Node would otherwise read the socket before it is connected.
const options = { fd, manualStart: true };
const client = new Socket(options);
const { port } = server.address() as AddressInfo;
await once(client.connect({ host, port }), "connect", { signal: AbortSignal.timeout(10_000) });
const [seen] = await once(client, "data");
process.stdout.write(seen, () => process.exit());
