/**
 * Finds the port on which all data threads will listen. The system lets any number of a user's processes share
 * such a port, and would spread connections over two agents that use the same one by mistake. Each agent
 * therefore also claims a name, which only one process can have.
 */
import net from "node:net";
import { formatHostPort } from "../../transport/addresses.ts";

/** Data threads can share a port. */
export const CAN_SHARE_PORTS = process.platform === "linux";

export interface ReservedPort {
  /** HOST:PORT with the actual port. */
  readonly address: string;
  /** Called once the data threads listen; the claim remains. */
  release(): void;
  /** Called once they no longer do. */
  end(): void;
}

/** Rejects with the system's error, such as EADDRINUSE. */
export async function reservePort(host: string, port: number): Promise<ReservedPort> {
  // Unlike a shared one, this listener fails if any other process listens there.
  const probe = await listen({ host, port });
  const { port: actual } = probe.address() as net.AddressInfo;
  await new Promise((closed) => probe.close(closed));
  const address = formatHostPort(host, actual);
  if (!CAN_SHARE_PORTS) return { address, release: () => {}, end: () => {} };
  const claim = await listen({ path: `\0grapevine listens on ${address}` });
  claim.unref();
  try {
    const holder = await listen({ host, port: actual, reusePort: true });
    return { address, release: () => holder.close(), end: () => claim.close() };
  } catch (error) {
    claim.close();
    throw error;
  }
}

/** For a port that systemd or a Gateway has bound already. */
export function heldElsewhere(host: string, port: number): ReservedPort {
  return { address: formatHostPort(host, port), release: () => {}, end: () => {} };
}

function listen(options: net.ListenOptions): Promise<net.Server> {
  const server = net.createServer((socket) => socket.destroy());
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(options, () => resolve(server));
  });
}
