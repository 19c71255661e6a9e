/**
 * DNS messages on the wire (RFC 1035, EDNS0 in RFC 6891): reads queries and writes responses no larger
 * than the client accepts. The question is echoed byte for byte, because clients compare it, including
 * the case of its letters.
 */
import * as dnsPacket from "dns-packet";

const HEADER_BYTES = 12;
/** What every client accepts over UDP, and what crosses any network unfragmented (RFC 9715). */
const UDP_BYTES_MIN = 512;
const UDP_BYTES_MAX = 1_232;
const LONGEST_MESSAGE_BYTES = 65_535;

export type ResponseCode =
  | "NOERROR"
  | "FORMERR"
  | "SERVFAIL"
  | "NXDOMAIN"
  | "NOTIMP"
  | "REFUSED"
  /** An EDNS version other than 0. Its upper bits are sent in the OPT record. */
  | "BADVERS";
const CODES: Readonly<Record<ResponseCode, number>> = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  BADVERS: 16,
};

export interface Question {
  /** In lower case, without a dot at the end; "" is the root. */
  readonly name: string;
  /** "A", "SRV"; "UNKNOWN_65" for a type that the codec does not know. */
  readonly type: string;
}

export interface SoaData {
  readonly mname: string;
  readonly rname: string;
  readonly serial: number;
  readonly refresh: number;
  readonly retry: number;
  readonly expire: number;
  readonly minimum: number;
}

interface SrvData {
  readonly priority: number;
  readonly weight: number;
  readonly port: number;
  readonly target: string;
}

/** `ttl` in seconds. */
export type ResourceRecord = { readonly name: string; readonly ttl: number } & (
  | { readonly type: "A" | "AAAA" | "NS" | "PTR"; readonly data: string }
  | { readonly type: "SRV"; readonly data: SrvData }
  | { readonly type: "SOA"; readonly data: SoaData }
);

export interface DnsResponse {
  readonly code: ResponseCode;
  readonly answers: readonly ResourceRecord[];
  readonly authorities: readonly ResourceRecord[];
}

export type DnsTransport = "udp" | "tcp";

export interface Query {
  readonly question: Question;
  /** The whole message, and the offset at which its question ends. */
  readonly bytes: Uint8Array;
  readonly questionEnd: number;
  /** The largest UDP response that the client accepts; undefined without EDNS0. */
  readonly udpBytesMax: number | undefined;
}

/**
 * The query, or the error code to respond with. Undefined if there must be no response: to fragments,
 * and to responses, which two servers could otherwise exchange forever.
 */
export function readQuery(bytes: Uint8Array): Query | ResponseCode | undefined {
  if (bytes.length < HEADER_BYTES) return undefined;
  const header = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES);
  const flags = header.getUint16(2);
  if (flags >= 0x8000) return undefined;
  if (((flags >> 11) & 15) !== 0) return "NOTIMP";
  const [questions, answers, authorities, additionals] = [4, 6, 8, 10].map((at) =>
    header.getUint16(at),
  );
  // The codec allocates as many records as the header claims, so the counts are checked first.
  const isPlain = questions === 1 && answers === 0 && authorities === 0 && (additionals ?? 0) <= 2;
  const questionEnd = isPlain ? endOfQuestion(bytes) : undefined;
  if (questionEnd === undefined) return "FORMERR";
  let packet: dnsPacket.DecodedPacket;
  try {
    packet = dnsPacket.decode(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  } catch {
    return "FORMERR";
  }
  const [question] = packet.questions ?? [];
  if (question === undefined) return "FORMERR";
  if (question.class !== "IN" && question.class !== "ANY") return "REFUSED";
  const edns = packet.additionals?.find((record) => record.type === "OPT");
  if (edns !== undefined && edns.ednsVersion > 0) return "BADVERS";
  return {
    question: { name: question.name.toLowerCase().replace(/\.$/, ""), type: question.type },
    bytes,
    questionEnd,
    udpBytesMax: edns?.udpPayloadSize,
  };
}

/** The end of the first question. Its name cannot be compressed: no name precedes it. */
function endOfQuestion(bytes: Uint8Array): number | undefined {
  let at = HEADER_BYTES;
  for (let length = bytes[at]; length !== 0; length = bytes[at]) {
    if (length === undefined || length > 63) return undefined;
    at += 1 + length;
  }
  const end = at + 5;
  return end <= bytes.length ? end : undefined;
}

/** A response that is too large for UDP is sent empty and truncated: the client retries over TCP. */
export function writeResponse(
  query: Query,
  response: DnsResponse,
  transport: DnsTransport,
): Uint8Array {
  let message = encodeResponse(query, response, false);
  if (transport === "udp") {
    const room = Math.min(Math.max(query.udpBytesMax ?? 0, UDP_BYTES_MIN), UDP_BYTES_MAX);
    if (message.length <= room) return message;
    return encodeResponse(query, { ...response, answers: [], authorities: [] }, true);
  }
  let { answers } = response;
  while (message.length > LONGEST_MESSAGE_BYTES) {
    answers = answers.slice(0, answers.length / 2);
    message = encodeResponse(query, { ...response, answers }, true);
  }
  return message;
}

/** For a message with at least a header whose question cannot be echoed. */
export function writeErrorResponse(bytes: Uint8Array, code: ResponseCode): Uint8Array {
  const asked = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES);
  const extendedRcode = CODES[code] >> 4;
  return dnsPacket.encode({
    type: "response",
    id: asked.getUint16(0),
    // The opcode and "recursion desired" are echoed.
    flags: (asked.getUint16(2) & 0x7900) | (CODES[code] & 15),
    additionals: extendedRcode === 0 ? [] : [{ ...EDNS, extendedRcode }],
  });
}

function encodeResponse(query: Query, response: DnsResponse, isTruncated: boolean): Uint8Array {
  const { bytes, questionEnd, udpBytesMax } = query;
  const asked = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES);
  const isOurs = response.code === "NOERROR" || response.code === "NXDOMAIN";
  const kept = asked.getUint16(2) & (dnsPacket.RECURSION_DESIRED | dnsPacket.CHECKING_DISABLED);
  const records = dnsPacket.encode({
    type: "response",
    id: asked.getUint16(0),
    flags:
      kept |
      dnsPacket.RECURSION_AVAILABLE |
      (isOurs ? dnsPacket.AUTHORITATIVE_ANSWER : 0) |
      (isTruncated ? dnsPacket.TRUNCATED_RESPONSE : 0) |
      CODES[response.code],
    answers: [...response.answers],
    authorities: [...response.authorities],
    additionals: udpBytesMax === undefined ? [] : [EDNS],
  });
  const question = bytes.subarray(HEADER_BYTES, questionEnd);
  const message = new Uint8Array(records.length + question.length);
  message.set(records.subarray(0, HEADER_BYTES));
  message[5] = 1;
  message.set(question, HEADER_BYTES);
  message.set(records.subarray(HEADER_BYTES), HEADER_BYTES + question.length);
  return message;
}

const EDNS: dnsPacket.OptAnswer = {
  type: "OPT",
  name: ".",
  udpPayloadSize: UDP_BYTES_MAX,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
};

export type AddressType = "A" | "AAAA";

/** For another server. Its id is 0; the sender chooses one. */
export function writeAddressQuery(name: string, type: AddressType): Uint8Array {
  const questions = [{ name, type }];
  return dnsPacket.encode({ type: "query", flags: dnsPacket.RECURSION_DESIRED, questions });
}

/** None if the response is invalid. */
export function readAddresses(response: Uint8Array, type: AddressType): string[] | "truncated" {
  try {
    const bytes = Buffer.from(response.buffer, response.byteOffset, response.length);
    const { flag_tc: isTruncated, answers = [] } = dnsPacket.decode(bytes);
    if (isTruncated) return "truncated";
    return answers.flatMap((answer) => (answer.type === type ? (answer.data as string) : []));
  } catch {
    return [];
  }
}
