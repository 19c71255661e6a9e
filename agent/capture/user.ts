/** The user as whom a capturing agent runs, and the folders that it must own, which may be an earlier user's. */
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { GrapevineError } from "../../core/errors.ts";
import { dataDirHolder, unusable } from "../../transport/storage/data-dir.ts";
import { makeFolder } from "../../transport/storage/make-folder.ts";
import type { AgentConfig } from "../config/config.ts";

export interface User {
  readonly uid: number;
  readonly gid: number;
}

const NOBODY: User = { uid: 65_534, gid: 65_534 };
/** Node has no name for it. It opens anything, without an effect on it. */
const O_PATH = 0o10_000_000;
/** The folder of a node of Kubernetes has a data directory for each of its two agents. */
const SLOT = /^slot-\d$/;
const OWN_ENTRY = /^(?:key\.json|agent\.lock|slot\.json|slot-\d)$/;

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

/** Throws `data_dir_invalid`, `data_dir_in_use` or `config_invalid`. */
export function handOverFolders(
  { dataDir, socket }: Pick<AgentConfig, "dataDir" | "socket">,
  user: User,
): void {
  const former = inDataDir(dataDir, () => {
    makeFolder(dirname(dataDir), 0o755);
    makeFolder(dataDir, 0o700);
    const { uid } = statSync(dataDir);
    if (uid !== user.uid) checkOurs(dataDir, uid);
    return uid;
  });
  // It comes first, because only the data directory tells who the earlier user was.
  if (!socket.startsWith(`${dataDir}/`)) handOverSocket(socket, former, user);
  inDataDir(dataDir, () => handOverData(realpathSync(dataDir), former, user));
  if (socket.startsWith(`${dataDir}/`)) handOverSocket(socket, former, user);
}

function inDataDir<Result>(dataDir: string, work: () => Result): Result {
  try {
    return work();
  } catch (cause) {
    throw cause instanceof GrapevineError ? cause : unusable(dataDir, cause);
  }
}

function checkOurs(dataDir: string, owner: number): void {
  const names = readdirSync(dataDir).filter((name) => name !== "lost+found");
  if (names.length > 0 && !names.some((name) => OWN_ENTRY.test(name))) {
    const whose = owner === 0 ? "root" : `user ${owner}`;
    throw new Error(`it belongs to ${whose} and holds files of others`);
  }
  if (!isInUse(dataDir)) return;
  const what = `data directory ${dataDir} is in use by an agent of user ${owner}`;
  throw new GrapevineError(
    "data_dir_in_use",
    `${what}; stop it, or choose another with --data-dir`,
  );
}

function handOverSocket(socket: string, former: number, user: User): void {
  const folder = dirname(socket);
  makeFolder(folder, 0o755);
  const { uid, mode } = statSync(folder);
  if (uid === user.uid || (mode & 0o002) !== 0) return;
  // A folder such as /run must not change hands.
  const isShared = readdirSync(folder).some((name) => join(folder, name) !== socket);
  if (isShared || (uid !== 0 && uid !== former)) {
    const remedy = "give the socket a directory of its own with --socket";
    throw new GrapevineError(
      "config_invalid",
      `user ${user.uid} cannot write to ${folder}; ${remedy}`,
    );
  }
  handOver(realpathSync(folder), user);
}

/** A predecessor that still runs keeps its slot, and the way to it. A later start takes that over. */
function handOverData(folder: string, former: number, user: User): void {
  const isMine = former === user.uid;
  const { mode } = statSync(folder);
  if (isMine && (mode & 0o001) === 0) return;
  const isKept = (name: string) => SLOT.test(name) && isInUse(join(folder, name));
  const names = readdirSync(folder);
  if (isMine && !names.some((name) => SLOT.test(name))) return;
  const kept = names.filter(isKept);
  for (const name of names) if (!kept.includes(name)) handOver(join(folder, name), user);
  const isShared = kept.some((name) => statSync(join(folder, name)).uid !== user.uid);
  // Only the owner may change the mode.
  chownSync(folder, 0, 0);
  chmodSync(folder, isShared ? 0o711 : 0o700);
  chownSync(folder, user.uid, user.gid);
}

/** Trying its lock would make root write where another user can lay links. */
function isInUse(dataDir: string): boolean {
  const holder = statSync(`/proc/${dataDirHolder(dataDir)}`, { throwIfNoEntry: false });
  return holder !== undefined && holder.uid === statSync(dataDir).uid;
}

/** It works on descriptors and skips links, so that no earlier user can lead it to the files of others. */
function handOver(path: string, user: User): void {
  const descriptor = openSync(path, O_PATH | constants.O_NOFOLLOW);
  try {
    const stats = fstatSync(descriptor);
    const opened = `/proc/self/fd/${descriptor}`;
    if (stats.isDirectory()) {
      for (const name of readdirSync(opened)) handOver(`${opened}/${name}`, user);
    } else if (stats.isSymbolicLink() || stats.nlink > 1) return;
    chownSync(opened, user.uid, user.gid);
  } finally {
    closeSync(descriptor);
  }
}
