import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { isMissing } from "../../programs/programs.ts";
import { portOf, Rig } from "./rig.ts";

async function curl(...flags: readonly string[]): Promise<string> {
  const env = { PATH: process.env["PATH"] };
  return (await promisify(execFile)("curl", ["-qsS", ...flags], { env })).stdout;
}

describe.skipIf(isMissing("curl"))("curl through the proxy", () => {
  let rig: Rig;
  beforeEach(() => {
    rig = new Rig();
  });
  afterEach(() => rig.close());

  it("sends raw UTF-8 and a fragment", async () => {
    await rig.serveRaw("web", (socket) =>
      socket.once("data", (bytes: Buffer) =>
        socket.end(`HTTP/1.1 200 OK\r\n\r\n${bytes.toString().split(" ")[1]}`),
      ),
    );
    const { address } = await rig.listen();
    const target = ["--request-target", "/?q=voilà語#x"];
    for (const version of ["--http1.1", "--http2-prior-knowledge"]) {
      expect(await curl(version, ...target, "-H", "Host: web.mesh", address)).toBe("/?q=voilà語#x");
    }
  });

  it.each([
    "HTTP/1.1 200 OK\nContent-Length: 2\n\nok",
    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n",
    "HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n2 \nok\n0\nX: y\n\n",
  ])("reads what it reads directly, in clean form: %j", async (response) => {
    let connections = 0;
    const server = await rig.serveRaw("web", (socket) => {
      connections += 1;
      socket.on("data", () => socket.write(response));
    });
    const { address } = await rig.listen();
    expect(await curl(`127.0.0.1:${portOf(server)}`)).toBe("ok");
    expect(await curl("-x", address, "web.mesh")).toBe("ok");
    const raw = await curl("-i", "--raw", "-x", address, "web.mesh");
    expect(raw).not.toMatch(/[^\r]\n| \r|chunked.*chunked/s);
    // Such a server may frame its responses wrongly, so callers do not share its connections.
    expect(connections).toBe(3);
  });
});
