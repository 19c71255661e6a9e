import { describe, expect, it } from "vitest";
import { Awareness } from "../../../bench/swim/reference/awareness.ts";
import { Broadcasts } from "../../../bench/swim/reference/broadcasts.ts";
import {
  LIFEGUARD,
  pushPullMs,
  retransmitLimit,
  SWIM,
} from "../../../bench/swim/reference/config.ts";
import { SwimMember } from "../../../bench/swim/reference/member.ts";
import { type Message, packetOf } from "../../../bench/swim/reference/messages.ts";
import { TestHost } from "./test-host.ts";

function memberOf(config = LIFEGUARD, members = 10) {
  const host = new TestHost(0);
  const member = new SwimMember(config, host, host);
  member.start(Array.from({ length: members }, (_, node) => node));
  const receive = (from: number, ...messages: Message[]) =>
    member.receive(packetOf(from, messages));
  /** Runs until the first ping was sent; returns its target and sequence number. */
  const untilPing = () => {
    while (host.receiversOf("ping").length === 0) host.run(1);
    const { to, packet } = host.sent.find(({ packet: { messages } }) =>
      messages.some(({ kind }) => kind === "ping"),
    ) as (typeof host.sent)[number];
    const ping = packet.messages[0] as Extract<Message, { kind: "ping" }>;
    return { to, seq: ping.seq };
  };
  return { host, member, receive, untilPing };
}

describe("a probe", () => {
  it("that is answered leaves the target alone", () => {
    const { host, receive, untilPing, member } = memberOf();
    const { to, seq } = untilPing();
    receive(to, { kind: "ack", seq });
    host.run(900);
    expect(host.receiversOf("indirect")).toEqual([]);
    expect(member.table.get(to)?.mode).toBe("alive");
  });

  it("without an answer goes through three others and a stream after half a second", () => {
    const { host, untilPing, member } = memberOf();
    const { to } = untilPing();
    host.run(499);
    expect(host.receiversOf("indirect")).toEqual([]);
    host.run(1);
    const helpers = host.receiversOf("indirect");
    expect(new Set(helpers).size).toBe(3);
    expect(helpers).not.toContain(to);
    expect(host.streamPings.map((ping) => ping.to)).toEqual([to]);
    host.run(500);
    expect(member.table.get(to)?.mode).toBe("suspect");
  });

  it("that only succeeds over a stream causes no suspicion", () => {
    const { host, untilPing, member } = memberOf();
    const { to } = untilPing();
    host.run(600);
    host.streamPings[0]?.onAck();
    host.run(400);
    expect(member.table.get(to)?.mode).toBe("alive");
  });

  it("counts helpers that do not even send a nack against this member's own health", () => {
    const { host, receive, untilPing, member } = memberOf();
    const { seq } = untilPing();
    host.run(600);
    receive(host.receiversOf("indirect")[0] as number, { kind: "nack", seq });
    host.run(400);
    expect(member.awareness.score).toBe(2);
  });

  it("of a member with bad health lasts longer", () => {
    const { host, untilPing, member } = memberOf();
    member.awareness.apply(3);
    const { to } = untilPing();
    host.run(3_900);
    expect(member.table.get(to)?.mode).toBe("alive");
    host.run(200);
    expect(member.table.get(to)?.mode).toBe("suspect");
  });

  it("of a suspect notifies it in the same packet with Lifeguard only", () => {
    for (const config of [SWIM, LIFEGUARD]) {
      const { host, member, untilPing } = memberOf(config, 2);
      member.table.suspect({ node: 1, incarnation: 1, from: 1 });
      member.table.broadcasts.take(1_400, 1);
      untilPing();
      expect(host.receiversOf("suspect")).toEqual(config.buddy ? [1] : []);
    }
  });
});

describe("a helper", () => {
  it("forwards the ack, or sends a nack after half a second", () => {
    const { host, receive } = memberOf();
    receive(3, { kind: "indirect", seq: 77, target: 4, wantsNack: true });
    const ping = host.sent[0]?.packet.messages[0] as Extract<Message, { kind: "ping" }>;
    expect(host.sent[0]?.to).toBe(4);
    receive(4, { kind: "ack", seq: ping.seq });
    expect(host.receiversOf("ack")).toEqual([3]);
    receive(3, { kind: "indirect", seq: 78, target: 5, wantsNack: true });
    host.run(499);
    expect(host.receiversOf("nack")).toEqual([]);
    host.run(1);
    expect(host.receiversOf("nack")).toEqual([3]);
  });
});

describe("the packets that a member receives", () => {
  it("are processed with announcements before accusations", () => {
    const { host, member, receive } = memberOf();
    receive(
      3,
      { kind: "suspect", node: 5, incarnation: 1, from: 3 },
      { kind: "alive", node: 5, incarnation: 2, from: 5 },
    );
    host.run(0);
    expect(member.table.get(5)?.mode).toBe("alive");
    expect(host.modes).toEqual([]);
  });
});

describe("rumours", () => {
  it("are sent in order of fewest transmissions, each up to the limit", () => {
    const broadcasts = new Broadcasts();
    broadcasts.add({ kind: "suspect", node: 1, incarnation: 1, from: 9 });
    expect(broadcasts.take(1_400, 2)).toHaveLength(1);
    broadcasts.add({ kind: "dead", node: 2, incarnation: 1, from: 9 });
    expect(broadcasts.take(70, 2).map(({ node }) => node)).toEqual([2]);
    expect(broadcasts.take(1_400, 2).map(({ node }) => node)).toEqual([2, 1]);
    expect(broadcasts.size).toBe(0);
  });

  it("about the same member replace each other", () => {
    const broadcasts = new Broadcasts();
    broadcasts.add({ kind: "suspect", node: 1, incarnation: 1, from: 9 });
    broadcasts.add({ kind: "alive", node: 1, incarnation: 2, from: 1 });
    expect(broadcasts.take(1_400, 2).map(({ kind }) => kind)).toEqual(["alive"]);
  });

  it("are sent 4 * ceil(log10(n + 1)) times, and tables are exchanged every 90 s with 100 members", () => {
    expect([10, 100, 1_000].map((members) => retransmitLimit(SWIM, members))).toEqual([8, 12, 16]);
    expect([32, 100, 1_000].map((members) => pushPullMs(SWIM, members))).toEqual([
      30_000, 90_000, 180_000,
    ]);
  });
});

describe("local health", () => {
  it("stays between 0 and 7 and stretches the interval up to eight times", () => {
    const awareness = new Awareness(8);
    awareness.apply(-1);
    expect(awareness.scale(1_000)).toBe(1_000);
    awareness.apply(20);
    expect(awareness.scale(1_000)).toBe(8_000);
  });
});
