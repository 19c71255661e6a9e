import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tls from "node:tls";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { dial, type UpstreamTarget } from "../../../transport/http/dial.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";
import { LoopbackNetwork } from "./loopback-network.ts";

const root = mkdtempSync(join(tmpdir(), "gv-dial-"));
const folder = join(root, "targets");
const servers: net.Server[] = [];

async function serve(path: string): Promise<string> {
  const server = net.createServer((socket) => socket.end(path));
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(path, resolve));
  return path;
}

/** The server's first message, or the reason why the connection failed. */
function answer(unix: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = dial({ unix, within: folder });
    socket.on("data", (text) => resolve(String(text)));
    socket.on("error", (error) => resolve(error.message));
  });
}

beforeAll(() => mkdirSync(folder));
afterAll(() => {
  for (const server of servers) server.close();
  rmSync(root, { recursive: true, force: true });
});

describe("a Unix socket that must be in a certain folder", () => {
  it("can be reached there, even through a link", async () => {
    const path = await serve(join(folder, "a.sock"));
    symlinkSync(path, join(root, "link.sock"));
    expect(await answer(path)).toBe(path);
    expect(await answer(join(root, "link.sock"))).toBe(path);
  });

  it("cannot be reached if its path leads out of the folder", async () => {
    const secret = await serve(join(root, "secret.sock"));
    const path = await serve(join(folder, "b.sock"));
    expect(await answer(path)).toBe(path);
    symlinkSync(secret, join(folder, "evil"));
    renameSync(join(folder, "evil"), path);
    expect(await answer(path)).toBe(`it leads to ${secret}, outside ${folder}`);
  });

  it("fails like any other socket if it does not exist", async () => {
    expect(await answer(join(folder, "none.sock"))).toMatch(/^ENOENT/);
  });
});

/** What the server says to "hello", or the code of the error. */
function greet(target: UpstreamTarget, network = new LoopbackNetwork()): Promise<string> {
  return new Promise((resolve) => {
    const socket = dial(target, {}, network);
    socket.write("hello");
    socket.on("data", (text) => resolve(String(text)));
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  });
}

async function echo(host: string, port = 0, isSecure = false): Promise<number> {
  const reply = (socket: net.Socket) =>
    socket.on("error", () => {}).once("data", (text) => socket.end(`${text} from ${host}`));
  const server = isSecure
    ? tls.createServer({ cert: EXAMPLE_CERT, key: EXAMPLE_KEY }, reply)
    : net.createServer(reply);
  servers.push(server);
  await once(server.listen(port, host), "listening");
  return (server.address() as net.AddressInfo).port;
}

/** Its backlog is full until `release`, so the kernel drops a connection's first packet. */
async function busyServer() {
  const gate = new Int32Array(new SharedArrayBuffer(4));
  const program = `
    const { parentPort, workerData } = require("node:worker_threads");
    const server = require("node:net").createServer((socket) => socket.on("error", () => {}).end("late"));
    server.listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
      parentPort.postMessage(server.address().port);
      Atomics.wait(workerData, 0, 0);
    });`;
  const worker = new Worker(program, { eval: true, workerData: gate });
  const [port] = (await once(worker, "message")) as [number];
  const fillers = [0, 1].map(() => net.connect(port, "127.0.0.1").on("error", () => {}));
  await Promise.all(fillers.map((socket) => once(socket, "connect")));
  const release = () => {
    Atomics.store(gate, 0, 1);
    Atomics.notify(gate, 0);
  };
  onTestFinished(async () => {
    release();
    for (const socket of fillers) socket.destroy();
    await worker.terminate();
  });
  return { port, release };
}

const SECURE = { id: "1", serverName: "example.org", authorities: [EXAMPLE_CERT], protocols: [] };

describe("a name with several addresses", () => {
  const network = new LoopbackNetwork();
  network.names.set("two.test", ["127.0.0.1", "::1"]);

  it("is reached at a slow one if the next is dead", async () => {
    const { port, release } = await busyServer();
    setTimeout(release, 400);
    expect(await greet({ host: "two.test", port }, network)).toBe("late");
  });

  it.each([false, true])("is reached at the next if one is silent (TLS: %s)", async (isSecure) => {
    const { port } = await busyServer();
    await echo("::1", port, isSecure);
    const target = { host: "two.test", port, ...(isSecure ? { tls: SECURE } : {}) };
    expect(await greet(target, network)).toBe("hello from ::1");
  });

  it("must still show the right certificate", async () => {
    const port = await echo("::1", 0, true);
    const target = { host: "two.test", port, tls: { ...SECURE, serverName: "other.test" } };
    expect(await greet(target, network)).toBe("ERR_TLS_CERT_ALTNAME_INVALID");
  });

  it("fails if all refuse", async () => {
    const port = await echo("127.0.0.1");
    await once((servers.pop() as net.Server).close(), "close");
    expect(await greet({ host: "two.test", port }, network)).toBe("ECONNREFUSED");
  });
});

describe("an instance that was registered by its port", () => {
  it("is reached on ::1 while nothing listens on 127.0.0.1", async () => {
    // A port that is free on ::1 may well be taken on 127.0.0.1, by a client of another test.
    const port = await echo("127.0.0.1");
    await once((servers.pop() as net.Server).close(), "close");
    await echo("::1", port);
    const target = { host: "127.0.0.1", port };
    expect(await greet(target)).toBe("hello from ::1");
    expect(await greet({ ...target, isForRemote: false })).toBe("ECONNREFUSED");
    await echo("127.0.0.1", port);
    expect(await greet(target)).toBe("hello from 127.0.0.1");
    await once((servers.pop() as net.Server).close(), "close");
    await greet(target);
    expect(await greet(target)).toBe("hello from ::1");
  });
});

describe("TLS", () => {
  it("trusts the system's authorities unless others are named", async () => {
    const port = await echo("127.0.0.1", 0, true);
    const file = join(root, "authorities.pem");
    writeFileSync(file, EXAMPLE_CERT);
    // Node reads the store once for each process.
    const program = `
      import { dial } from ${JSON.stringify(new URL("../../../transport/http/dial.ts", import.meta.url))};
      for (const authorities of [undefined, []]) {
        const tls = { id: "", serverName: "example.org", authorities, protocols: [] };
        const socket = dial({ host: "127.0.0.1", port: ${port}, tls });
        console.log(await new Promise((tell) =>
          socket.on("secureConnect", () => tell("trusted")).on("error", () => tell("refused"))));
        socket.destroy();
      }`;
    const env = { SSL_CERT_FILE: file };
    const args = ["--input-type=module", "-e", program];
    const { stdout } = await promisify(execFile)(process.execPath, args, { env });
    expect(stdout).toBe("trusted\nrefused\n");
  });

  it("checks alternative names instead of the server's name", async () => {
    const port = await echo("127.0.0.1", 0, true);
    const ask = (serverName: string, ...subjectAltNames: string[]) =>
      greet({ host: "127.0.0.1", port, tls: { ...SECURE, serverName, subjectAltNames } });
    expect(await ask("other.test", "URI:a:b", "DNS:www.example.org")).toMatch(/^hello/);
    expect(await ask("example.org", "DNS:a.b.example.org", "URI:example.org")).toMatch(
      /^its certificate is for .*DNS:example.org.*, not for DNS:a.b.example.org or URI:example.org/,
    );
  });
});
