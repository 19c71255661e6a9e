/**
 * Opens a listener at its configured address. Default ports of development agents are movable: if
 * one is taken, the next free one is used. Several agents may start at the same time, so losing the
 * race for a port only leads to another attempt.
 */
import { GrapevineError } from "../../core/errors.ts";
import { formatHostPort } from "../../transport/addresses.ts";
import { firstFreePort } from "../../transport/storage/dev-host.ts";
import type { ListenAddress } from "../config/config.ts";

const RACES_MAX = 20;

/** `flag` is the setting named in errors. Rejects with `address_in_use`. */
export async function listenAt<Listener>(
  wanted: ListenAddress,
  flag: string,
  open: (host: string, port: number) => Promise<Listener>,
): Promise<Listener> {
  let { port } = wanted;
  for (let race = 1; ; race += 1) {
    // After a lost race, skip the port: it may be free for TCP but taken for UDP.
    if (wanted.movable) port = await firstFreePort(wanted.host, race === 1 ? port : port + 1);
    try {
      return await open(wanted.host, port);
    } catch (error) {
      if (!isInUse(error)) throw error;
      if (wanted.movable && race < RACES_MAX) continue;
      throw new GrapevineError(
        "address_in_use",
        `${flag} ${formatHostPort(wanted.host, port)} is in use by another process; stop it, or ` +
          `set another address with ${flag} HOST:PORT (port 0 picks a free one)`,
        { cause: error },
      );
    }
  }
}

function isInUse(error: unknown): boolean {
  if (error instanceof GrapevineError && error.short === "address_in_use") return true;
  return (error as NodeJS.ErrnoException | undefined)?.code === "EADDRINUSE";
}
