/** Finds out whether a program listens on a port, without taking the port on all addresses. */
import { createServer } from "node:net";
import { readOutwardHosts } from "../addresses.ts";

/** Tries the host's usual addresses, so it misses a program on another address of loopback. */
export async function isPortHeld(port: number): Promise<boolean> {
  for (const host of ["127.0.0.1", "::1", ...(readOutwardHosts() ?? [])]) {
    if (await isInUse(host, port)) return true;
  }
  return false;
}

function isInUse(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "EADDRINUSE"));
    server.listen({ host, port }, () => server.close(() => resolve(false)));
  });
}
