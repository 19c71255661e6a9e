import { expect, it } from "vitest";
import type { RawHeaders } from "../../../core/http/message.ts";
import { END_HEADERS, END_STREAM, FRAME } from "../../../core/http2/frames.ts";
import type { ServiceKey } from "../../../core/types.ts";
import { Http2Peer } from "../../../sim/wire/http2-peer.ts";
import type { SimSocket } from "../../../sim/wire/socket.ts";
import { ORDERS, route, routing, to } from "../../policies/routes/fixture.ts";
import { Mesh } from "../proxy-mesh.ts";
import { front, instance, meshView } from "./fakes.ts";
import { RouterFixture } from "./router-fixture.ts";

const fieldOf = (fields: RawHeaders, name: string) => fields[fields.indexOf(name) + 1] as string;

/** A backend whose requests show which filters they got. */
const marked = (name: string, weight = 1) => {
  const path = { type: "ReplaceFullPath", replaceFullPath: `/${name}` };
  const requestHeaderModifier = { set: [{ name: "x-backend", value: name }] };
  const filters = [
    { type: "URLRewrite", urlRewrite: { path } },
    { type: "RequestHeaderModifier", requestHeaderModifier },
  ];
  return { name, port: 80, weight, filters };
};

it("a session keeps the filters of its backend, even after that has lost its weight", () => {
  const instances = ["orders", "a", "b"].map((name) =>
    instance(`${name}-1`, name, { service: `shop/${name}` as ServiceKey }),
  );
  const mesh = new RouterFixture(meshView(instances));
  const split = (weight: number) => {
    const sessionPersistence = { type: "Header", sessionName: "x-session" };
    const backendRefs = [marked("a"), marked("b", weight)];
    mesh.routing = routing(route([{ backendRefs, sessionPersistence }]));
  };
  const ask = (session: string) => {
    const destination = { kind: "mesh", service: ORDERS, instance: undefined, port: 80 } as const;
    const headers = ["Host", "orders.shop.mesh", "x-session", session];
    const { observer } = mesh.open(front({ headers }, { destination }));
    const { request, instance: id } = mesh.backends.last;
    let token = session;
    observer.onHead = (head) => {
      if (head.headers.includes("x-session")) token = fieldOf(head.headers, "x-session");
    };
    mesh.backends.last.answer();
    const marks = [id, request.path, fieldOf(request.headers, "x-backend")];
    return { token, marks, backend: mesh.record.route?.backend };
  };
  split(1);
  const sessions = [ask("none"), ask("none")];
  expect(sessions.map(({ marks }) => marks).sort()).toEqual([
    ["a-1", "/a", "a"],
    ["b-1", "/b", "b"],
  ]);
  for (const weight of [1, 1, 0]) {
    split(weight);
    for (const session of sessions) expect(ask(session.token)).toEqual(session);
  }
});

it("a cookie that a route adds is a field of its own, also in HTTP/2", () => {
  const responseHeaderModifier = { add: [{ name: "Set-Cookie", value: "b=2; Path=/" }] };
  const filters = [{ type: "ResponseHeaderModifier", responseHeaderModifier }];
  const answer = "HTTP/1.1 200 OK\r\nSet-Cookie: a=1; Path=/\r\nContent-Length: 0\r\n\r\n";
  const serve = (socket: SimSocket) => {
    socket.onData = () => socket.write(answer);
  };
  const routes = routing(route([{ filters, ...to("orders") }]));
  const mesh = new Mesh(1, { [ORDERS]: "http" }, serve, [], undefined, routes);
  let text = "";
  const client = mesh.http();
  client.onData = (piece) => {
    text += piece.toString("latin1");
  };
  client.write("GET / HTTP/1.1\r\nHost: orders.shop.mesh\r\n\r\n");
  let block = "";
  const peer = new Http2Peer(mesh.http(), false, ({ type, payload }) => {
    if (type === FRAME.headers) block += payload.toString("latin1");
  });
  peer.settings();
  // GET / over http, to a host of 16 characters.
  const head = Buffer.from("\x82\x84\x86\x41\x10orders.shop.mesh", "latin1");
  peer.send(FRAME.headers, END_HEADERS | END_STREAM, 1, head);
  mesh.world.run(200);
  // In HTTP/2 the length of the value comes before it.
  const cookiesIn = (fields: string) =>
    [...fields.matchAll(/set-cookie(?:: |.)(\w=\d)/gi)].map(([, cookie]) => cookie);
  expect([cookiesIn(text), cookiesIn(block)]).toEqual([
    ["a=1", "b=2"],
    ["a=1", "b=2"],
  ]);
});
