/** Logs what the link transport reports, in any thread. */
import type { Logger } from "pino";
import type { LinkTransportEvent } from "../../transport/link/link-transport.ts";

export function logLinks(logger: Logger, event: LinkTransportEvent): void {
  switch (event.kind) {
    case "cipher_fallback":
      logger.warn(`links use a slower cipher: ${event.detail}`);
      return;
    case "handshake_failed":
      logger.warn({ remote: event.remote }, `refused ${event.remote}: ${event.detail}`);
      return;
    case "handshakes_failed":
      logger.warn(event, `refused ${event.count} more connections`);
      return;
    case "certificate_refused": {
      const { remote, peer, by, detail } = event;
      const who = by === "us" ? `the certificate of ${remote}` : `our certificate by ${remote}`;
      logger.warn({ remote, peer }, `refused ${who}: ${detail}`);
    }
  }
}
