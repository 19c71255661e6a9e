import { once } from "node:events";
import net from "node:net";
import type { Conn, SocketError } from "../../../core/sockets.ts";
import { secureServer } from "../../../transport/http/secure-server.ts";
import { readServerName } from "../../../transport/http/server-name.ts";
import { SERVER_OPTIONS } from "../../../transport/loop/acceptor.ts";
import { EXAMPLE_CERT, EXAMPLE_KEY } from "../../integration/example-certificate.ts";

export interface EchoServer {
  readonly server: net.Server;
  readonly port: number;
  readonly conns: Conn[];
  /** "drain", "end", and "close" with the code of its error. */
  readonly events: string[];
}

/** Terminates TLS, returns all input, and ends after its client. */
export async function serveEcho(): Promise<EchoServer> {
  const conns: Conn[] = [];
  const events: string[] = [];
  const pair = { cert: EXAMPLE_CERT, key: EXAMPLE_KEY };
  const decrypt = secureServer(
    () => pair,
    undefined,
    () => "bytes",
    (accept) => {
      const conn = accept({
        onConnect: () => {},
        onData: (at, end) => {
          conn.write(at, end - at);
          return end;
        },
        onEnd: () => {
          events.push("end");
          conn.end();
        },
        onDrain: () => events.push("drain"),
        onClose: (error: SocketError | undefined) =>
          events.push(`close ${error?.code ?? ""}`.trim()),
      });
      conns.push(conn);
    },
  );
  const server = net.createServer(SERVER_OPTIONS, (socket) => {
    readServerName(socket, (name, first) => decrypt(socket, name, first));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { server, port: (server.address() as net.AddressInfo).port, conns, events };
}
