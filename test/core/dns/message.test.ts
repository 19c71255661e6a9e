import * as dnsPacket from "dns-packet";
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  type DnsResponse,
  type Query,
  type ResourceRecord,
  readAddresses,
  readQuery,
  writeAddressQuery,
  writeErrorResponse,
  writeResponse,
} from "../../../core/dns/message.ts";

function ask(name: string, type = "A", udpPayloadSize?: number): Buffer {
  return dnsPacket.encode({
    type: "query",
    id: 4_711,
    flags: dnsPacket.RECURSION_DESIRED,
    questions: [{ name, type: type as dnsPacket.RecordType }],
    additionals:
      udpPayloadSize === undefined
        ? []
        : [
            {
              type: "OPT",
              name: ".",
              udpPayloadSize,
              extendedRcode: 0,
              ednsVersion: 0,
              flags: 0,
              flag_do: false,
              options: [],
            },
          ],
  });
}

const response = (answers: readonly ResourceRecord[]): DnsResponse => ({
  code: "NOERROR",
  answers,
  authorities: [],
});
const addresses = (count: number): ResourceRecord[] =>
  Array.from({ length: count }, (_, at) => ({
    name: "web.mesh",
    type: "A",
    ttl: 5,
    data: `127.77.0.${(at % 254) + 1}`,
  }));

describe("a DNS query", () => {
  it("is parsed with its name in lower case, and echoed in the original case", () => {
    const query = readQuery(ask("wEb.MeSh")) as Query;
    expect(query.question).toEqual({ name: "web.mesh", type: "A" });
    const answer = dnsPacket.decode(
      Buffer.from(writeResponse(query, response(addresses(1)), "udp")),
    );
    expect(answer).toMatchObject({
      id: 4_711,
      type: "response",
      rcode: "NOERROR",
      flag_aa: true,
      flag_rd: true,
      questions: [{ name: "wEb.MeSh", type: "A" }],
      answers: [{ name: "web.mesh", type: "A", ttl: 5, data: "127.77.0.1" }],
      additionals: [],
    });
  });

  it("is refused or ignored if it is malformed", () => {
    const message = ask("web.mesh");
    const changed = (at: number, value: number) => {
      const copy = Uint8Array.from(message);
      copy[at] = value;
      return copy;
    };
    expect(readQuery(message.subarray(0, 11))).toBeUndefined();
    expect(readQuery(changed(2, 0x80))).toBeUndefined();
    expect(readQuery(changed(2, 0x28))).toBe("NOTIMP");
    expect(readQuery(changed(5, 2))).toBe("FORMERR");
    expect(readQuery(changed(7, 1))).toBe("FORMERR");
    expect(readQuery(changed(message.length - 1, 3))).toBe("REFUSED");
    expect(readQuery(message.subarray(0, 20))).toBe("FORMERR");
    const refusal = dnsPacket.decode(Buffer.from(writeErrorResponse(message, "FORMERR")));
    expect(refusal).toMatchObject({ id: 4_711, type: "response", rcode: "FORMERR" });
  });

  it("is refused with the supported version if it uses a later one of EDNS", () => {
    const message = Uint8Array.from(ask("web.mesh", "A", 1_232));
    // OPT ends with its version, two bytes of flags and two of length.
    message[message.length - 5] = 1;
    expect(readQuery(message)).toBe("BADVERS");
    const { additionals } = dnsPacket.decode(Buffer.from(writeErrorResponse(message, "BADVERS")));
    expect(additionals).toMatchObject([{ type: "OPT", extendedRcode: 1, ednsVersion: 0 }]);
  });

  it("never throws, and is echoed in the response, whatever the bytes are", () => {
    const mutated = fc
      .tuple(fc.domain(), fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 }))
      .map(([name, changes]) => {
        const bytes = Uint8Array.from(ask(name, "A", 1_232));
        for (const [at, value] of changes) bytes[at % bytes.length] = value;
        return bytes;
      });
    fc.assert(
      fc.property(fc.oneof(mutated, fc.uint8Array({ maxLength: 64 })), (bytes) => {
        const query = readQuery(bytes);
        if (query === undefined) return;
        if (typeof query === "string") {
          // The upper bits of BADVERS need an OPT record after the header.
          const length = query === "BADVERS" ? 23 : 12;
          expect(writeErrorResponse(bytes, query)).toHaveLength(length);
          return;
        }
        const answer = writeResponse(query, response(addresses(1)), "udp");
        expect(answer.subarray(0, 2)).toEqual(bytes.subarray(0, 2));
        expect(answer.subarray(12, query.questionEnd)).toEqual(
          bytes.subarray(12, query.questionEnd),
        );
      }),
    );
  });
});

describe("the size of a DNS response", () => {
  const sizes: [string, number | undefined, number][] = [
    ["512 bytes without EDNS0", undefined, 512],
    ["512 bytes where the client claims less", 100, 512],
    ["what the client takes", 900, 900],
    ["1,232 bytes however much the client takes", 65_000, 1_232],
  ];
  it.each(sizes)("is limited over UDP to %s; longer ones are truncated", (_what, claimed, max) => {
    const query = readQuery(ask("web.mesh", "A", claimed)) as Query;
    let longest = 0;
    for (let count = 0; count < 60; count += 1) {
      const bytes = writeResponse(query, response(addresses(count)), "udp");
      expect(bytes.length).toBeLessThanOrEqual(max);
      const { flag_tc: isCut, answers } = dnsPacket.decode(Buffer.from(bytes));
      expect(answers).toHaveLength(isCut ? 0 : count);
      if (!isCut) longest = bytes.length;
    }
    expect(longest).toBeGreaterThan(max - 30);
  });

  it("is limited over TCP by its two-byte length", () => {
    const query = readQuery(ask("web.mesh")) as Query;
    const few = writeResponse(query, response(addresses(1_000)), "tcp");
    expect(dnsPacket.decode(Buffer.from(few)).answers).toHaveLength(1_000);
    expect(writeResponse(query, response(addresses(5_000)), "tcp").length).toBeLessThan(65_536);
  });
});

describe("asking another server for addresses", () => {
  const name = "api.example";

  it("writes a recursive query", () => {
    const query = dnsPacket.decode(Buffer.from(writeAddressQuery(name, "AAAA")));
    expect(query).toMatchObject({ flag_rd: true, questions: [{ name, type: "AAAA" }] });
  });

  it("reads the addresses behind an alias, and none from a truncated or broken response", () => {
    const answers: dnsPacket.Answer[] = [
      { name, type: "CNAME", data: "edge.example" },
      { name: "edge.example", type: "A", data: "192.0.2.1" },
      { name: "edge.example", type: "A", data: "192.0.2.2" },
    ];
    const response = dnsPacket.encode({ type: "response", answers });
    expect(readAddresses(response, "A")).toEqual(["192.0.2.1", "192.0.2.2"]);
    expect(readAddresses(response.subarray(0, 20), "A")).toEqual([]);
    const flags = dnsPacket.TRUNCATED_RESPONSE;
    expect(readAddresses(dnsPacket.encode({ type: "response", flags }), "A")).toBe("truncated");
  });
});
