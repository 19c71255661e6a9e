/**
 * Asks nftables directly, in the namespace in which the thread is. For these requests, its library would parse the
 * sets of all programs.
 */
import { closeSync } from "node:fs";
import { getSystemErrorName } from "node:util";
import { fixedBytes, systemCall } from "./libc.ts";

const [AF_NETLINK, SOCK_RAW, SOCK_CLOEXEC, NETLINK_NETFILTER] = [16, 3, 0x8_0000, 12];
const [NLMSG_ERROR, NLMSG_DONE, BATCH_BEGIN, BATCH_END] = [2, 3, 16, 17];
const [NLM_F_REQUEST, NLM_F_ACK, NLM_F_DUMP] = [1, 4, 0x300];
const SUBSYSTEM = 10;
const [GET_TABLE, DELETE_TABLE, GET_SET] = [0xa01, 0xa02, 0xa0a];
/** Tables and sets both name the table in their first attribute. */
const [TABLE_NAME, SET_USER_DATA] = [1, 13];
const [FAMILY_ANY, FAMILY_INET] = [0, 1];
const HEADER_BYTES = 16;
const ATTRIBUTES_AT = 20;
/** The kernel sends no more at once. */
const ANSWER_BYTES_MAX = 32_768;

const socket = systemCall("socket");
const send = systemCall("send");
const receive = systemCall("recv");
let answer: Buffer | undefined;

export interface SetNote {
  /** As in "inet filter"; other families are numbers. */
  readonly table: string;
  /** What the program that wrote the set has noted for its readers, in hexadecimal. */
  readonly note: string;
}

/** Named as in `SetNote`. */
export function listTables(): string[] {
  return exchange([message(GET_TABLE, NLM_F_DUMP, FAMILY_ANY)], tableOf);
}

export function listSetNotes(): SetNote[] {
  return exchange([message(GET_SET, NLM_F_DUMP, FAMILY_ANY)], (set) => ({
    table: tableOf(set),
    note: attributeOf(set, SET_USER_DATA)?.toString("hex") ?? "",
  }));
}

/** Deletes a table of the family inet. Returns whether it was there. */
export function deleteTable(name: string): boolean {
  // Even a transaction that fails makes the kernel wait for its readers.
  if (!listTables().includes(`inet ${name}`)) return false;
  const batch = [
    message(BATCH_BEGIN, 0, FAMILY_ANY),
    message(DELETE_TABLE, NLM_F_ACK, FAMILY_INET, name),
    message(BATCH_END, 0, FAMILY_ANY),
  ];
  exchange(batch, () => {});
  return true;
}

function message(type: number, flags: number, family: number, table?: string): Buffer {
  const attributeBytes = table === undefined ? 0 : 4 + table.length + 1;
  const bytes = Buffer.alloc(ATTRIBUTES_AT + aligned(attributeBytes));
  bytes.writeUInt32LE(bytes.length, 0);
  bytes.writeUInt16LE(type, 4);
  bytes.writeUInt16LE(NLM_F_REQUEST | flags, 6);
  bytes.set([family, 0, 0, SUBSYSTEM], HEADER_BYTES);
  if (table !== undefined) {
    bytes.writeUInt16LE(attributeBytes, ATTRIBUTES_AT);
    bytes.writeUInt16LE(TABLE_NAME, ATTRIBUTES_AT + 2);
    bytes.write(table, ATTRIBUTES_AT + 4);
  }
  return bytes;
}

/** `read` must copy what it keeps. */
function exchange<Item>(messages: readonly Buffer[], read: (reply: Buffer) => Item): Item[] {
  const joined = Buffer.concat(messages);
  const request = fixedBytes(joined.length);
  request.set(joined);
  answer ??= fixedBytes(ANSWER_BYTES_MAX);
  const items: Item[] = [];
  const descriptor = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER);
  try {
    send(descriptor, request, request.length, 0);
    for (;;) {
      const end = receive(descriptor, answer, answer.length, 0);
      for (let at = 0; at < end; at += aligned(answer.readUInt32LE(at))) {
        const reply = answer.subarray(at, at + answer.readUInt32LE(at));
        const type = reply.readUInt16LE(4);
        if (type === NLMSG_ERROR || type === NLMSG_DONE) {
          const errno = reply.readInt32LE(HEADER_BYTES);
          if (errno < 0)
            throw new Error(`nftables: the kernel answers ${getSystemErrorName(errno)}`);
          return items;
        }
        items.push(read(reply));
      }
    }
  } finally {
    closeSync(descriptor);
  }
}

function tableOf(reply: Buffer): string {
  const family = reply[HEADER_BYTES];
  const name = attributeOf(reply, TABLE_NAME)?.subarray(0, -1);
  return `${family === FAMILY_INET ? "inet" : family} ${name}`;
}

function attributeOf(reply: Buffer, type: number): Buffer | undefined {
  for (let at = ATTRIBUTES_AT; at < reply.length; at += aligned(reply.readUInt16LE(at))) {
    if (reply.readUInt16LE(at + 2) === type) {
      return reply.subarray(at + 4, at + reply.readUInt16LE(at));
    }
  }
  return undefined;
}

function aligned(bytes: number): number {
  return (bytes + 3) & ~3;
}
