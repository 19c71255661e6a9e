/** The user as whom a capturing agent runs, and the folders that it must own. */
import { spawnSync } from "node:child_process";
import { chmodSync, lchownSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import { unusable } from "../../transport/storage/data-dir.ts";
import { makeFolder } from "../../transport/storage/make-folder.ts";
import type { AgentConfig } from "../config/config.ts";

export interface User {
  readonly uid: number;
  readonly gid: number;
}

const NOBODY: User = { uid: 65_534, gid: 65_534 };

/** A number needs no entry in the system's list of users. Throws `config_invalid`. */
export function findUser(given: string | undefined): User {
  if (given === undefined) return lookUp("grapevine") ?? lookUp("nobody") ?? NOBODY;
  const numbered = /^\d{1,9}$/.test(given) ? { uid: Number(given), gid: Number(given) } : undefined;
  const user = lookUp(given) ?? numbered;
  if (user !== undefined && user.uid !== 0 && user.gid !== 0) return user;
  const why = user === undefined ? "there is no such user" : "it is root, or in root's group";
  throw new GrapevineError(
    "config_invalid",
    `--capture-user ${given}: ${why}; name an ordinary user`,
  );
}

function lookUp(user: string): User | undefined {
  // The program knows users of a directory service, too, but small images lack it.
  const { stdout, error } = spawnSync("getent", ["passwd", "--", user], { encoding: "utf8" });
  const lines = (error === undefined ? stdout : readFileSync("/etc/passwd", "utf8")).split("\n");
  const entry = lines
    .map((line) => line.split(":"))
    .find(([name, , uid]) => name === user || uid === user);
  return entry && { uid: Number(entry[2]), gid: Number(entry[3]) };
}

/** Throws `data_dir_invalid` or `config_invalid`. */
export function handOverFolders({ dataDir, socket }: AgentConfig, user: User): void {
  try {
    makeFolder(dirname(dataDir), 0o755);
    makeFolder(dataDir, 0o700);
    if (statSync(dataDir).uid === 0) handOverData(dataDir, user);
  } catch (cause) {
    throw unusable(dataDir, cause);
  }
  const folder = dirname(socket);
  makeFolder(folder, 0o755);
  const { uid, mode } = statSync(folder);
  if (uid === user.uid || (mode & 0o002) !== 0) return;
  // A folder such as /run must not change hands.
  if (uid !== 0 || readdirSync(folder).some((name) => join(folder, name) !== socket)) {
    const remedy = "give the socket a directory of its own with --socket";
    throw new GrapevineError(
      "config_invalid",
      `user ${user.uid} cannot write to ${folder}; ${remedy}`,
    );
  }
  lchownSync(folder, user.uid, user.gid);
}

/** The user cannot enter the folder before all of it has changed hands, so it cannot slip in a link. */
function handOverData(folder: string, { uid, gid }: User): void {
  const names = readdirSync(folder);
  if (names.length > 0 && !names.some((name) => name === "key.json" || name === "agent.lock")) {
    if (names.join() !== "lost+found")
      throw new Error("it belongs to root and holds files of others");
  }
  chmodSync(folder, 0o700);
  const handOver = (at: string) => {
    for (const entry of readdirSync(at, { withFileTypes: true })) {
      if (entry.isDirectory()) handOver(join(at, entry.name));
      else lchownSync(join(at, entry.name), uid, gid);
    }
    lchownSync(at, uid, gid);
  };
  handOver(folder);
}
