/**
 * Creates the Unix socket's file with the right permissions and owner. The socket is created under
 * a random name, given its mode, and then linked to its path. So it is never open to other users,
 * not even briefly, and if two agents start at the same time, only one gets the path. The socket of
 * a running agent is kept; that of a dead one is replaced.
 */

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import type { Stats } from "node:fs";
import { chmod, chown, link, lstat, readFile, rename, unlink } from "node:fs/promises";
import { request } from "node:http";
import { connect, type Server } from "node:net";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { GrapevineError, messageOf } from "../../core/errors.ts";
import { makeFolder } from "../../transport/storage/make-folder.ts";
import { refuseForeignFolder, SOCKET_PATH_BYTES_MAX } from "../config/paths.ts";

const ANSWER_MS_MAX = 1_000;
/** Another agent may create or remove the path between two steps. */
const TRIES_MAX = 3;

export interface SocketFileOptions {
  readonly path: string;
  /** Name or id of the group that may also open it. */
  readonly group: string | undefined;
}

export interface SocketFile {
  /** Removes the file if it still belongs to this server. */
  remove(): Promise<void>;
}

/**
 * Makes `server` listen on the path. Throws `socket_in_use`, `forbidden` or `invalid_argument`.
 */
export async function listenOnSocketFile(
  server: Server,
  options: SocketFileOptions,
): Promise<SocketFile> {
  try {
    return await make(server, options);
  } catch (error) {
    if (error instanceof GrapevineError) throw error;
    throw new GrapevineError(
      "invalid_argument",
      `cannot create the socket ${options.path}: ${messageOf(error)}; choose another path with --socket`,
      { cause: error },
    );
  }
}

async function make(server: Server, { path, group }: SocketFileOptions): Promise<SocketFile> {
  // The temporary name must fit as well; it is longer if the socket's name is very short.
  const hidden = join(dirname(path), `.${randomBytes(3).toString("hex")}`);
  checkLength(path, Math.max(Buffer.byteLength(path), Buffer.byteLength(hidden)));
  const gid = group === undefined ? undefined : await findGroup(group);
  await prepareFolder(dirname(path), gid);
  refuseForeignFolder(path, gid === undefined ? "nobody" : "group");
  await refuseIfTaken(path);
  await listen(server, hidden);
  try {
    await chmod(hidden, gid === undefined ? 0o600 : 0o660);
    if (gid !== undefined) await setGroup(hidden, gid, group);
    await publish(hidden, path);
  } catch (error) {
    server.close();
    throw error;
  }
  const { ino } = await lstat(path);
  return {
    remove: async () => {
      const there = await lstat(path).catch(() => undefined);
      if (there?.ino === ino) await unlink(path).catch(() => undefined);
    },
  };
}

function checkLength(path: string, bytes: number): void {
  if (bytes <= SOCKET_PATH_BYTES_MAX) return;
  const limit = `the system allows ${SOCKET_PATH_BYTES_MAX} bytes for a Unix socket`;
  throw new GrapevineError(
    "invalid_argument",
    `the path of the socket is too long (${bytes} bytes; ${limit}): ${path}; choose a shorter ` +
      "--socket",
  );
}

async function prepareFolder(folder: string, gid: number | undefined): Promise<void> {
  const first = makeFolder(folder, gid === undefined ? 0o700 : 0o750);
  if (first === undefined || gid === undefined) return;
  await chown(folder, -1, gid);
}

/** Like refuseIfServed, but removes the socket of a dead agent. */
async function refuseIfTaken(path: string): Promise<void> {
  const dead = await refuseIfServed(path);
  if (dead === undefined) return;
  const again = await lstat(path).catch(() => undefined);
  if (again?.ino === dead.ino) await unlink(path).catch(() => undefined);
}

/** Throws if the path is taken, unless by the socket of a dead agent, which is returned. */
export async function refuseIfServed(path: string): Promise<Stats | undefined> {
  const there = await lstat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw error;
  });
  if (there === undefined) return undefined;
  if (!there.isSocket()) {
    const advice = "remove it or choose another --socket";
    throw new GrapevineError("socket_in_use", `${path} exists and is not a socket; ${advice}`);
  }
  const state = await stateOfSocket(path);
  if (state === "dead") return there;
  if (state === "forbidden") {
    const advice = "it belongs to another user; choose another --socket";
    throw new GrapevineError("socket_in_use", `the socket ${path} cannot be opened: ${advice}`);
  }
  const owner = await askOwner(path);
  throw new GrapevineError(
    "socket_in_use",
    `the socket ${path} is served by ${owner}; stop it or choose another --socket`,
  );
}

function stateOfSocket(path: string): Promise<"alive" | "dead" | "forbidden"> {
  return new Promise((resolve) => {
    const socket = connect({ path });
    socket.once("connect", () => {
      socket.destroy();
      resolve("alive");
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EACCES" || error.code === "EPERM") resolve("forbidden");
      // EAGAIN: a process is listening, but too busy to accept.
      else resolve(error.code === "EAGAIN" ? "alive" : "dead");
    });
  });
}

/** "a running agent (a, pid 4711)", if it answers. */
function askOwner(path: string): Promise<string> {
  const unknown = "another process";
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    const outgoing = request({ socketPath: path, path: "/v1/status", agent: false, signal });
    outgoing.on("error", () => resolve(unknown));
    outgoing.on("response", async (response) => {
      try {
        let text = "";
        for await (const chunk of response) {
          text += chunk;
          if (text.length > 65_536) throw new Error("the response is too long");
        }
        const status = JSON.parse(text);
        const known = typeof status.pid === "number" && typeof status.name === "string";
        resolve(known ? `a running agent (${status.name}, pid ${status.pid})` : unknown);
      } catch {
        resolve(unknown);
      }
    });
    outgoing.end();
  });
}

async function listen(server: Server, path: string): Promise<void> {
  await once(server.listen({ path }), "listening");
}

/** Moves the socket to its path, unless that has been taken in the meantime. */
async function publish(hidden: string, path: string): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await link(hidden, path);
      await unlink(hidden);
      return;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "EPERM" || code === "ENOTSUP" || code === "EOPNOTSUPP") {
        // This file system has no hard links: the last agent to start wins, as with other daemons.
        await rename(hidden, path);
        return;
      }
      if (code !== "EEXIST" || attempt === TRIES_MAX) throw error;
      await refuseIfTaken(path);
    }
  }
}

async function setGroup(path: string, gid: number, group: string | undefined): Promise<void> {
  try {
    await chown(path, -1, gid);
  } catch (error) {
    throw new GrapevineError(
      "forbidden",
      `cannot give ${basename(path)} to the group ${group}: this user is not a member`,
      { cause: error },
    );
  }
}

/** Node has no getgrnam; getent also covers sources such as LDAP. */
async function findGroup(group: string): Promise<number> {
  if (/^\d{1,9}$/.test(group)) return Number(group);
  const file = await readFile("/etc/group", "utf8").catch(() => "");
  let row = file.split("\n").find((line) => line.startsWith(`${group}:`));
  if (row === undefined && /^[\w.-]+$/.test(group)) {
    const found = await promisify(execFile)("getent", ["group", group]).catch(() => undefined);
    row = found?.stdout;
  }
  const gid = Number(row?.split(":")[2]);
  if (row !== undefined && Number.isInteger(gid)) return gid;
  const message = `--socket-group: group "${group}" does not exist`;
  throw new GrapevineError("invalid_argument", message);
}
