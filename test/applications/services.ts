/** The services that the snippets call; each responds with its name. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { chownSync, mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Server, ServerCredentials, type ServerUnaryCall } from "@grpc/grpc-js";
import { findProgram } from "../programs/programs.ts";
import { freePort } from "../support/ports.ts";

const START_MS_MAX = 20_000;

/** A server on 127.0.0.1 that can be stopped. */
export interface Service {
  readonly port: number;
  stop(): Promise<void>;
}

/** In place of a server whose program is missing: nothing calls it. */
export const UNUSED: Service = { port: 1, stop: async () => undefined };

/**
 * A real server without authentication; PostgreSQL refuses to run as root, so the user postgres
 * runs it.
 */
export async function startPostgres(): Promise<Service> {
  const bin = dirname(findProgram("postgres") ?? "");
  const data = mkdtempSync(join(tmpdir(), "grapevine-postgres-"));
  const uid = Number(execFileSync("id", ["-u", "postgres"], { encoding: "utf8" }));
  const gid = Number(execFileSync("id", ["-g", "postgres"], { encoding: "utf8" }));
  chownSync(data, uid, gid);
  const user = { uid, gid, cwd: "/" };
  execFileSync(`${bin}/initdb`, ["-D", data, "-A", "trust", "--no-sync", "--no-locale"], {
    ...user,
    stdio: "ignore",
  });
  const port = await freePort();
  const settings = ["listen_addresses=127.0.0.1", "unix_socket_directories=", "fsync=off"];
  const options = settings.flatMap((setting) => ["-c", setting]);
  const child = spawn(`${bin}/postgres`, ["-D", data, "-p", String(port), ...options], {
    ...user,
    stdio: "ignore",
  });
  // SIGINT: the fast shutdown, which ends sessions.
  const service = await started(child, port, "SIGINT");
  return {
    port,
    stop: async () => {
      await service.stop();
      rmSync(data, { recursive: true, force: true });
    },
  };
}

export async function startRedis(folder: string): Promise<Service> {
  const port = await freePort();
  const options = ["--port", String(port), "--bind", "127.0.0.1", "--save", "", "--dir", folder];
  const service = await started(
    spawn("redis-server", options, { stdio: "ignore" }),
    port,
    "SIGTERM",
  );
  const greeting = ["set", "greeting", "hello from cache"];
  execFileSync("redis-cli", ["-p", String(port), ...greeting], { stdio: "ignore" });
  return service;
}

/** Answers /Greeter/Greet with the received text, its name and that of the caller. */
export async function startGreeter(): Promise<Service> {
  const server = new Server();
  const greet = {
    path: "/Greeter/Greet",
    requestStream: false,
    responseStream: false,
    requestSerialize: Buffer.from,
    requestDeserialize: String,
    responseSerialize: Buffer.from,
    responseDeserialize: String,
  };
  server.addService(
    { greet },
    {
      greet: (
        { request, metadata }: ServerUnaryCall<string, string>,
        answer: (error: null, text: string) => void,
      ) => answer(null, `${request} from greeter to ${metadata.get("grapevine-caller")}`),
    },
  );
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return {
    port,
    stop: async () => server.forceShutdown(),
  };
}

async function started(
  child: ChildProcess,
  port: number,
  signal: NodeJS.Signals,
): Promise<Service> {
  const exited = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  const stop = () => {
    child.kill(signal);
    return exited;
  };
  const deadline = performance.now() + START_MS_MAX;
  while (!(await accepts(port))) {
    if (child.exitCode !== null || performance.now() > deadline) {
      await stop();
      throw new Error(`${child.spawnfile} does not listen on port ${port}`);
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return { port, stop };
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: "127.0.0.1" });
    socket.on("error", () => resolve(false));
    socket.on("connect", () => {
      socket.destroy();
      resolve(true);
    });
  });
}
