/** The address of a database, which a test can point at another server, as a load balancer or DNS would. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import type { PostgresServer } from "./postgres-server.ts";

export class ServerAddress implements Disposable {
  readonly #sockets = new Set<Socket>();
  readonly #listener = createServer({ noDelay: true }, (client) => this.#relay(client));
  #server: PostgresServer;

  private constructor(server: PostgresServer) {
    this.#server = server;
  }

  static async of(server: PostgresServer): Promise<ServerAddress> {
    const address = new ServerAddress(server);
    await once(address.#listener.listen(0, "127.0.0.1"), "listening");
    return address;
  }

  url(database = "postgres"): string {
    const { port } = this.#listener.address() as AddressInfo;
    return `postgres://postgres@127.0.0.1:${port}/${database}`;
  }

  /** Also cuts the connections that are open. */
  pointAt(server: PostgresServer): void {
    this.#server = server;
    for (const socket of this.#sockets) socket.destroy();
  }

  [Symbol.dispose](): void {
    this.#listener.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #relay(client: Socket): void {
    const server = connect({ port: this.#server.port, host: "127.0.0.1", noDelay: true });
    const follow = (from: Socket, to: Socket) => {
      this.#sockets.add(from);
      from.on("error", () => undefined).pipe(to);
      from.once("close", () => {
        this.#sockets.delete(from);
        to.end();
      });
    };
    follow(client, server);
    follow(server, client);
  }
}
