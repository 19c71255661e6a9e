/** Who has opened a connection from 127.0.0.1 to a port of this process there, according to /proc. */
import { open, readdir, readFile, readlink } from "node:fs/promises";
import { endianness } from "node:os";

/** The kernel prints addresses as words in the order of the processor. */
const [LOOPBACK, MAPPED] =
  endianness() === "LE" ? ["0100007F", "FFFF0000"] : ["7F000001", "0000FFFF"];
/** Java connects through IPv6 sockets, with mapped addresses. */
const TABLES = [
  { file: "/proc/net/tcp6", address: `${"0".repeat(16)}${MAPPED}${LOOPBACK}` },
  { file: "/proc/net/tcp", address: LOOPBACK },
];

/**
 * Whether the client runs as this process's user, who could read the workload's password anyway, or is a
 * descendant of this process that has changed its user.
 */
export async function isOwnClient(clientPort: number, ownPort: number): Promise<boolean> {
  const socket = await findSocket(clientPort, ownPort);
  if (socket === undefined) return false;
  return socket.uid === process.geteuid?.() || (await isHeldBelow(`${process.pid}`, socket.inode));
}

async function findSocket(
  clientPort: number,
  ownPort: number,
): Promise<{ readonly uid: number; readonly inode: string } | undefined> {
  for (const { file, address } of TABLES) {
    const [from, to] = [clientPort, ownPort].map(
      (port) => `${address}:${port.toString(16).toUpperCase().padStart(4, "0")}`,
    );
    // A socket that its process has closed has the inode 0, and seems to belong to root.
    const row = new RegExp(`: ${from} ${to}(?: +\\S+){4} +(\\d+) +\\S+ +([1-9]\\d*)`);
    // The table is missing without IPv6.
    await using table = await open(file).catch(() => undefined);
    for await (const line of table?.readLines() ?? []) {
      const [, uid, inode] = row.exec(line) ?? [];
      if (inode !== undefined) return { uid: Number(uid), inode };
    }
  }
  return undefined;
}

async function isHeldBelow(pid: string, inode: string): Promise<boolean> {
  const list = (folder: string) => readdir(folder).catch(() => []);
  for (const thread of await list(`/proc/${pid}/task`)) {
    const children = await readFile(`/proc/${pid}/task/${thread}/children`, "latin1").catch(
      () => "",
    );
    for (const child of children.match(/\d+/g) ?? []) {
      const descriptors = await list(`/proc/${child}/fd`);
      const links = descriptors.map((each) =>
        readlink(`/proc/${child}/fd/${each}`).catch(() => ""),
      );
      if ((await Promise.all(links)).includes(`socket:[${inode}]`)) return true;
      if (await isHeldBelow(child, inode)) return true;
    }
  }
  return false;
}
