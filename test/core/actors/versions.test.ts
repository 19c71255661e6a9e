/** Calls between this release and earlier ones, which know neither tags nor idempotency keys. */
import { expect, it } from "vitest";
import { CallTarget } from "../../../core/actors/call.ts";
import { actorService, defineActor } from "../../../core/actors/definition.ts";
import { callPayload } from "../../../core/actors/payload.ts";
import { PromiseCall } from "../../../core/actors/promise-call.ts";
import { decodeCall, encodeCall } from "../../../core/actors/wire.ts";
import { decode, encode } from "../../../core/codec.ts";
import { nodeId } from "../../agent/views.ts";
import { Cluster } from "./cluster.ts";

const service = actorService("box");
const ignore = () => undefined;

it("an earlier host gets plain data, and no idempotency key that it would ignore", () => {
  const args = [new Map([["a", 1n]])];
  const call = new PromiseCall(new CallTarget(service, "k"), "put", args, false, 9, ignore, ignore);
  const sent = decodeCall(callPayload(call, 0, false) as Uint8Array);
  expect(sent && decode(sent.args)).toEqual([{ a: 1 }]);
  call.idempotencyKey = "one";
  expect(callPayload(call, 0, false)).toMatchObject({ short: "unsupported", executed: "no" });
});

it("an earlier caller gets plain data", async () => {
  const cluster = new Cluster("a");
  await cluster.host([defineActor("box", () => ({ get: async () => new Map([["a", 1n]]) }))], "a");
  const head = { service, key: "k", method: "get", oneWay: false, forwards: 0, sentAt: 0 };
  const replies: unknown[] = [];
  cluster
    .node("a")
    .actors.peerCalls.onCall(nodeId("b"), encodeCall(head, encode([])), 5_000, (error, reply) =>
      replies.push(error ?? (reply && decode(reply.subarray(1)))),
    );
  await cluster.clock.pass(500);
  expect(replies).toEqual([{ a: 1 }]);
});
