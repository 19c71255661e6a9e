/** HTTP/2 on both sides of the mesh, with Node's client and server as the other ends. */
import { randomBytes } from "node:crypto";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { until } from "../../support/polling.ts";
import { Rig } from "./rig.ts";

let rig: Rig;
const cleanups: (() => void)[] = [];
beforeEach(() => {
  rig = new Rig();
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) cleanup();
  await rig.close();
});

/** An HTTP/2 server as the service "default/NAME". */
async function serve2(
  name: string,
  onStream: (stream: http2.ServerHttp2Stream, fields: http2.IncomingHttpHeaders) => void,
): Promise<void> {
  const server = http2.createServer();
  server.on("stream", onStream);
  server.on("session", (session) => cleanups.push(() => session.destroy()));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  cleanups.push(() => server.close());
  const { port } = server.address() as net.AddressInfo;
  rig.targets.set(`default/${name}`, { host: "127.0.0.1", port });
  rig.protocols.set(`default/${name}`, "h2c");
}

async function connect(): Promise<http2.ClientHttp2Session> {
  const { port } = await rig.listen();
  const session = http2.connect("http://web.mesh", {
    createConnection: () => net.connect(port, "127.0.0.1"),
    maxSendHeaderBlockLength: 200_000,
  });
  session.on("error", () => {});
  cleanups.push(() => session.destroy());
  return session;
}

interface Answer {
  readonly fields: http2.IncomingHttpHeaders & http2.IncomingHttpStatusHeader;
  readonly body: Buffer;
  readonly trailers: http2.IncomingHttpHeaders;
}

function ask(
  session: http2.ClientHttp2Session,
  fields: http2.OutgoingHttpHeaders,
  body?: Buffer,
  trailers?: http2.OutgoingHttpHeaders,
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const stream = session.request(fields, {
      endStream: body === undefined,
      waitForTrailers: trailers !== undefined,
    });
    const chunks: Buffer[] = [];
    let head: Answer["fields"] = {};
    let last: http2.IncomingHttpHeaders = {};
    stream.on("response", (answer) => {
      head = answer;
    });
    stream.on("trailers", (answer) => {
      last = answer;
    });
    stream.on("wantTrailers", () => stream.sendTrailers(trailers ?? {}));
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    stream.on("end", () => resolve({ fields: head, body: Buffer.concat(chunks), trailers: last }));
    stream.on("error", reject);
    if (body !== undefined) stream.end(body);
  });
}

describe.each([
  ["HTTP/1.1", false],
  ["HTTP/2", true],
])("a client that speaks HTTP/2 to a service that speaks %s", (_protocol, isHttp2) => {
  const echo = async () => {
    if (!isHttp2) {
      await rig.serve("web", (request, response) => {
        response.writeHead(201, {
          "x-path": request.url,
          "x-cookie": request.headers.cookie ?? "",
        });
        request.pipe(response);
      });
      return;
    }
    await serve2("web", (stream, fields) => {
      stream.respond({
        ":status": 201,
        "x-path": fields[":path"],
        "x-cookie": fields.cookie,
      });
      stream.pipe(stream);
    });
  };

  it("receives complete responses to concurrent requests", async () => {
    await echo();
    const session = await connect();
    const asked = Array.from({ length: 100 }, async (_, at) => {
      const body = randomBytes(at * 977);
      const fields = { ":method": "POST", ":path": `/${at}`, cookie: ["a=1", "b=2"] };
      const answer = await ask(session, fields, body);
      expect(answer.fields[":status"]).toBe(201);
      expect(answer.fields["x-path"]).toBe(`/${at}`);
      expect(answer.fields["x-cookie"]).toBe("a=1; b=2");
      expect(answer.body.equals(body)).toBe(true);
    });
    await Promise.all(asked);
    expect(rig.path.requests.inFlight).toBe(0);
    expect(rig.seen).toHaveLength(100);
  });

  it("transfers bodies larger than any window both ways", async () => {
    await echo();
    const session = await connect();
    const body = randomBytes(5_000_000);
    const answer = await ask(session, { ":method": "PUT", ":path": "/" }, body);
    expect(answer.body.equals(body)).toBe(true);
  });

  it("gets responses without a body", async () => {
    await echo();
    const session = await connect();
    const { fields, body } = await ask(session, { ":path": "/x" });
    expect([fields[":status"], body.length]).toEqual([201, 0]);
  });
});

describe("a client that speaks HTTP/2", () => {
  it("receives the reason if a request cannot be served, and continues", async () => {
    await rig.serve("web", (_request, response) => response.end("ok"));
    const session = await connect();
    const refused = await ask(session, { ":path": "/", ":authority": "none.mesh" });
    expect(refused.fields[":status"]).toBe(404);
    expect(refused.body.toString()).toContain("no service default/none");
    expect((await ask(session, { ":path": "/" })).body.toString()).toBe("ok");
  });

  it("gets 431 for a header list that is too long, and its other responses", async () => {
    const session = await connect();
    await rig.serve("web", (_request, response) => response.end("fine"));
    const fields = Object.fromEntries(
      Array.from({ length: 6 }, (_, at) => [`x-${at}`, "x".repeat(15_000)]),
    );
    const long = ask(session, { ":path": "/", ...fields });
    const usual = ask(session, { ":path": "/" });
    expect((await long).fields[":status"]).toBe(431);
    expect(String((await usual).body)).toBe("fine");
  });

  it("sends trailers after a body of known length, too", async () => {
    await serve2("web", (stream) => {
      stream.resume().on("trailers", ({ "x-sum": sum }) => {
        stream.respond({ "x-sum": sum });
        stream.end();
      });
    });
    const body = Buffer.alloc(100_000);
    const fields = { ":method": "POST", ":path": "/", "content-length": body.length };
    const answer = await ask(await connect(), fields, body, { "x-sum": "7" });
    expect(answer.fields["x-sum"]).toBe("7");
  });

  it("sends and receives trailers", async () => {
    let seen: http2.IncomingHttpHeaders = {};
    await serve2("web", (stream) => {
      stream.on("trailers", (trailers) => {
        seen = trailers;
      });
      stream.respond({ ":status": 200 }, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "x-sum": "2" }));
      stream.resume().on("end", () => stream.end("body"));
    });
    const session = await connect();
    const fields = { ":method": "POST", ":path": "/", te: "trailers" };
    const answer = await ask(session, fields, Buffer.from("hi"), { "x-sum": "1" });
    expect([answer.body.toString(), answer.trailers["x-sum"]]).toEqual(["body", "2"]);
    expect(seen["x-sum"]).toBe("1");
  });

  it("ends the request at its instance when it cancels", async () => {
    let closed = 0;
    await serve2("web", (stream) => {
      stream.on("close", () => {
        closed += 1;
      });
      stream.respond({ ":status": 200 });
      stream.write("begun");
    });
    const session = await connect();
    const stream = session.request({ ":path": "/" });
    stream.on("error", () => {});
    await new Promise((resolve) => stream.once("data", resolve));
    stream.close(http2.constants.NGHTTP2_CANCEL);
    await until(() => closed === 1);
    expect(rig.canceled).toHaveLength(1);
  });

  it("can also reach services inside CONNECT", async () => {
    await rig.serve("web", (request, response) => response.end(request.url));
    const { port } = await rig.listen();
    const socket = await new Promise<net.Socket>((resolve) => {
      http
        .request({ port, method: "CONNECT", path: "web.mesh:80" })
        .on("connect", (_response, opened) => resolve(opened))
        .end();
    });
    const session = http2.connect("http://web.mesh", { createConnection: () => socket });
    session.on("error", () => {});
    cleanups.push(() => session.destroy());
    expect((await ask(session, { ":path": "/in" })).body.toString()).toBe("/in");
  });

  it("gets GOAWAY when the listener drains", async () => {
    await rig.serve("web", (_request, response) => setTimeout(() => response.end("late"), 100));
    const listener = await rig.listen();
    const session = http2.connect("http://web.mesh", {
      createConnection: () => net.connect(listener.port, "127.0.0.1"),
    });
    session.on("error", () => {});
    const answer = ask(session, { ":path": "/" });
    const goAway = new Promise((resolve) => session.once("goaway", resolve));
    await until(() => rig.seen.length === 1);
    await Promise.all([listener.drain(), goAway]);
    expect((await answer).body.toString()).toBe("late");
  });
});

describe("a client that speaks HTTP/1.1 to an HTTP/2 service", () => {
  it("gets its responses and trailers", async () => {
    await serve2("web", (stream, fields) => {
      stream.respond({ ":status": 200 }, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "x-sum": "2" }));
      stream.end(`${fields[":method"]} ${fields[":authority"]}`);
    });
    const { port } = await rig.listen();
    const answer = await new Promise<http.IncomingMessage>((resolve) => {
      http.get({ port, path: "/", headers: { host: "web.mesh" } }, resolve);
    });
    let text = "";
    for await (const chunk of answer) text += chunk;
    expect([text, answer.trailers["x-sum"]]).toEqual(["GET web.mesh", "2"]);
  });
});

it("requests move to a new connection before a service could take cancellations for an attack", async () => {
  const sessions = new Set<http2.Http2Session | undefined>();
  let arrived = 0;
  await serve2("web", (stream, fields) => {
    sessions.add(stream.session);
    arrived += 1;
    stream.on("error", () => {});
    if (fields[":path"] === "/last") stream.end("done");
  });
  const session = await connect();
  for (let canceled = 0; canceled < 600; canceled += 100) {
    const streams = Array.from({ length: 100 }, () => session.request({ ":path": "/" }));
    await until(() => arrived === canceled + 100);
    for (const stream of streams) {
      stream.on("error", () => {});
      stream.close(http2.constants.NGHTTP2_CANCEL);
    }
  }
  const { body } = await ask(session, { ":path": "/last" });
  expect(body.toString()).toBe("done");
  expect(sessions.size).toBe(2);
});
