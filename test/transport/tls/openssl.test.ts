import { once } from "node:events";
import { connect } from "node:tls";
import { afterEach, expect, it, vi } from "vitest";
import { openDataLoop } from "../../../transport/loop/data-loop.ts";
import { tlsLoop } from "../../../transport/tls/openssl.ts";
import { serveEcho } from "./echo-server.ts";

vi.mock(import("../../../transport/koffi.ts"), async (original) => {
  const { loadKoffi } = await original();
  return {
    loadKoffi: (): ReturnType<typeof loadKoffi> => {
      const { koffi, find } = loadKoffi();
      return {
        koffi,
        find: (name, ...types) => find(name.replace("SSL_read", "SSL_gone"), ...types),
      };
    },
  };
});

afterEach(() => openDataLoop("net"));

it("has no problem to report where the data loop is net", async () => {
  await openDataLoop("net");
  expect(tlsLoop()).toEqual({ loop: "net", problem: "" });
});

it.runIf(process.platform === "linux")(
  "leaves TLS to Node if a function is missing, and says which",
  async () => {
    await openDataLoop("epoll");
    expect(tlsLoop()).toEqual({ loop: "net", problem: expect.stringContaining("SSL_gone") });
    const { server, port } = await serveEcho();
    const client = connect({ host: "127.0.0.1", port, rejectUnauthorized: false });
    client.write("hello");
    expect(String((await once(client, "data"))[0])).toBe("hello");
    client.destroy();
    server.close();
  },
);
