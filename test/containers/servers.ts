/** Small programs that tests run on a ContainerHost or in its containers. */
import { type ContainerHost, IMAGE, ROOT } from "./host.ts";

/** On port 8080, it answers with its name and its caller; on 7000, it greets and echoes bytes. */
const ECHO = `const [name] = process.argv.slice(2);
require("node:http").createServer(({ headers, url }, response) =>
  response.end(url === "/headers" ? JSON.stringify(headers) : name + " to " + (headers["grapevine-caller"] ?? "nobody").split("/ns/").at(-1)),
).listen(8080, "::");
require("node:net").createServer((socket) => {
  socket.on("error", () => {}).write("bytes from " + name + "\\n");
  socket.pipe(socket);
}).listen(7000, "::");
`;

/** The host's DNS server: it knows outside.example and six.example, over UDP and TCP. */
const DNS = `const packet = require("${ROOT}/node_modules/dns-packet");
const answer = ({ id, questions }) => {
  const [{ name, type }] = questions;
  const records = { "outside.example": { A: "10.200.0.9" }, "six.example": { AAAA: "fd00:200::9" } }[name];
  const isKnown = records !== undefined;
  const answers = records?.[type] ? [{ name, type, data: records[type] }] : [];
  return { id, type: "response", flags: packet.RECURSION_AVAILABLE | (isKnown ? 0 : 3), questions, answers };
};
const udp = require("node:dgram").createSocket("udp4");
udp.on("message", (query, from) => udp.send(packet.encode(answer(packet.decode(query))), from.port, from.address));
require("node:net").createServer((socket) => {
  socket.on("error", () => {}).on("data", (query) => socket.write(packet.streamEncode(answer(packet.streamDecode(query)))));
}).listen(53, "10.200.0.1", () => udp.bind(53, "10.200.0.1", () => console.log("ready")));
`;

export async function startDns(host: ContainerHost): Promise<void> {
  await host.start(`node ${host.write("dns.cjs", DNS)}`, /ready/);
}

export function echoCommand(host: ContainerHost, name: string): string {
  return `node ${host.write(`echo-${name}.cjs`, ECHO)} ${name}`;
}

/** `labels`: without the prefix grapevine.dev/. */
export async function runContainer(
  host: ContainerHost,
  name: string,
  labels: Readonly<Record<string, string>>,
  flags = "",
  command = "sleep infinity",
): Promise<void> {
  const labelled = Object.entries(labels).map(
    ([key, value]) => `--label 'grapevine.dev/${key}=${value}'`,
  );
  await host.run(
    `${host.engine} run --detach --name ${name} ${labelled.join(" ")} ${flags} ${host.volumes} ${IMAGE} ${command}`,
  );
}
