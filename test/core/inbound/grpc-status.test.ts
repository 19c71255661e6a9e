/** The status of a gRPC call counts for or against its instance, wherever the response carries it. */
import { expect, it, vi } from "vitest";
import { END_HEADERS, END_STREAM, FRAME } from "../../../core/http2/frames.ts";
import { SeededRandom } from "../../../core/random.ts";
import { createRoutingPolicies } from "../../../policies/routing.ts";
import { Http2Peer } from "../../../sim/wire/http2-peer.ts";
import { Mesh } from "../proxy-mesh.ts";

const HEAD = "\x88\x0f\x10\x10application/grpc";
const OK = "\0\x0bgrpc-status\x010";
const UNAVAILABLE = "\0\x0bgrpc-status\x0214";

it.each([
  ["OK in the trailers", [HEAD, OK], ["pending", undefined]],
  ["UNAVAILABLE in the trailers", [HEAD, UNAVAILABLE], ["pending", "overload"]],
  ["UNAVAILABLE in the head", [HEAD + UNAVAILABLE], ["overload"]],
])("%s reaches the policies", (_what, blocks, evidence) => {
  const policies = createRoutingPolicies(new SeededRandom(1));
  const spies = [vi.spyOn(policies, "classifyHead"), vi.spyOn(policies, "classifyTrailers")];
  const mesh = new Mesh(
    1,
    { "default/web": "grpc" },
    (socket) => {
      const peer: Http2Peer = new Http2Peer(socket, true, ({ type, stream }) => {
        if (type !== FRAME.headers) return;
        for (const block of blocks) {
          const end = block === blocks.at(-1) ? END_STREAM : 0;
          peer.send(FRAME.headers, END_HEADERS | end, stream, Buffer.from(block, "latin1"));
        }
      });
      peer.settings();
    },
    [],
    policies,
  );
  mesh.http().write("POST / HTTP/1.1\r\nHost: web.mesh\r\n\r\n");
  mesh.world.run(100);
  expect(spies.flatMap(({ mock }) => mock.results.map(({ value }) => value))).toEqual(evidence);
});
