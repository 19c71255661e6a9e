/**
 * Default paths of the socket and the data directory, for root and for users, following the XDG
 * base directory specification. Agents and commands share them.
 */
import { existsSync, lstatSync, type Stats } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { GrapevineError, orUndefined } from "../../core/errors.ts";

/** sockaddr_un.sun_path without the terminating zero byte: 108 on Linux, 104 on macOS. */
export const SOCKET_PATH_BYTES_MAX = process.platform === "darwin" ? 103 : 107;

export type Environment = Readonly<Record<string, string | undefined>>;

/** What the defaults depend on, besides variables. */
export interface HostFacts {
  readonly uid: number;
  /** Undefined for a user without a home directory, as in many containers. */
  readonly home: string | undefined;
  readonly temporary: string;
}

export function hostFacts(): HostFacts {
  return { uid: process.getuid?.() ?? 0, home: home(), temporary: tmpdir() };
}

/** A user without $HOME or an entry in /etc/passwd has none; Docker then reports "/". */
function home(): string | undefined {
  const folder = orUndefined(homedir);
  return folder === "/" ? undefined : folder;
}

/** Has a predictable name in a world-writable directory, so it must be checked before use. */
function temporaryFolder(host: HostFacts): string {
  return join(host.temporary, `grapevine-${host.uid}`);
}

/**
 * Paths where a command looks for the socket, in this order, if neither flag nor variable is set.
 */
function socketCandidates(env: Environment, host: HostFacts): string[] {
  const runtime = env["XDG_RUNTIME_DIR"];
  return [
    ...(runtime ? [join(runtime, "grapevine", "agent.sock")] : []),
    "/run/grapevine/agent.sock",
    join(temporaryFolder(host), "agent.sock"),
  ];
}

/**
 * The given socket, or the first default path that exists. Throws `forbidden` if another user could
 * have created it.
 */
export function findSocket(
  named: string | undefined,
  env: Environment,
  host: HostFacts = hostFacts(),
): string {
  const given = named ?? env["GRAPEVINE_SOCKET"];
  const candidates = socketCandidates(env, host);
  const path =
    given !== undefined && given !== ""
      ? given
      : (candidates.find((candidate) => existsSync(candidate)) ?? (candidates[0] as string));
  if (existsSync(path)) refuseForeignFolder(path, "group", host);
  return path;
}

/**
 * Protects against a socket planted by another user. Throws `forbidden` if the socket is in our
 * directory under the temporary one, unless that is a real directory, belongs to this user, and is
 * closed to others, or to all others but a group.
 */
export function refuseForeignFolder(
  socket: string,
  openTo: "nobody" | "group",
  host: HostFacts = hostFacts(),
): void {
  const folder = temporaryFolder(host);
  if (dirname(socket) !== folder) return;
  const problem = validateFolder(lstatSync(folder), host.uid, openTo === "group" ? 0o027 : 0o077);
  if (problem === undefined) return;
  throw new GrapevineError(
    "forbidden",
    `${folder} ${problem}, so a socket in it cannot be trusted; remove the directory, or choose ` +
      "another path with --socket",
  );
}

function validateFolder(folder: Stats, uid: number, forbidden: number): string | undefined {
  if (!folder.isDirectory()) return "is not a directory";
  if (folder.uid !== uid) return `belongs to another user (uid ${folder.uid})`;
  if ((folder.mode & forbidden) === 0) return undefined;
  return `is accessible to other users (mode ${(folder.mode & 0o777).toString(8)} instead of 700)`;
}

/** The default socket of a new agent: the first candidate that its user may create. */
export function defaultSocketPath(env: Environment, host: HostFacts): string {
  const candidates = socketCandidates(env, host);
  const usable = candidates.filter((path) => host.uid === 0 || !path.startsWith("/run/grapevine/"));
  return usable[0] as string;
}

export function defaultDataDir(env: Environment, host: HostFacts): string {
  if (host.uid === 0) return "/var/lib/grapevine";
  if (env["XDG_STATE_HOME"]) return join(env["XDG_STATE_HOME"], "grapevine");
  if (host.home !== undefined) return join(host.home, ".local", "state", "grapevine");
  return join(host.temporary, `grapevine-${host.uid}`, "state");
}
