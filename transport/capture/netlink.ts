/** Requests to the kernel of the namespace in which the thread is. The image has no `ip` to make them. */
import { closeSync } from "node:fs";
import { getSystemErrorName } from "node:util";
import { fixedBytes, systemCall } from "./libc.ts";

const [AF_INET, AF_INET6, AF_NETLINK, SOCK_RAW, SOCK_CLOEXEC] = [2, 10, 16, 3, 0x8_0000];
const NETLINK_ROUTE = 0;
const [RTM_NEWROUTE, RTM_NEWRULE] = [24, 32];
/** NLM_F_REQUEST, NLM_F_ACK, NLM_F_EXCL and NLM_F_CREATE. */
const CREATE_ONCE = 0x605;
const [RTPROT_STATIC, RT_SCOPE_HOST, RTN_LOCAL, FR_ACT_TO_TBL] = [4, 254, 2, 1];
const [RTA_OIF, RTA_TABLE, FRA_PRIORITY, FRA_FWMARK, FRA_TABLE] = [4, 15, 6, 10, 15];
const LOOPBACK_INDEX = 1;
/** Right after the rule for local addresses. */
const RULE_PRIORITY = 10;
const HEADER_BYTES = 16;
const BODY_BYTES = 12;
const ATTRIBUTE_BYTES = 8;

const socket = systemCall("socket");
const send = systemCall("send");
const receive = systemCall("recv");

/** Makes all packets with the mark local, through the table of the same number. Idempotent. */
export function routeMarkToLoopback(mark: number, isSix: boolean): void {
  const family = isSix ? AF_INET6 : AF_INET;
  const route = [family, 0, 0, 0, 0, RTPROT_STATIC, RT_SCOPE_HOST, RTN_LOCAL];
  create(RTM_NEWROUTE, route, { [RTA_TABLE]: mark, [RTA_OIF]: LOOPBACK_INDEX });
  const rule = [family, 0, 0, 0, 0, 0, 0, FR_ACT_TO_TBL];
  const match = { [FRA_PRIORITY]: RULE_PRIORITY, [FRA_FWMARK]: mark, [FRA_TABLE]: mark };
  create(RTM_NEWRULE, rule, match);
}

/** `attributes` are numbers of 32 bits, by their type. */
function create(type: number, body: readonly number[], attributes: Record<number, number>): void {
  const entries = Object.entries(attributes);
  const message = fixedBytes(HEADER_BYTES + BODY_BYTES + entries.length * ATTRIBUTE_BYTES);
  message.writeUInt32LE(message.length, 0);
  message.writeUInt16LE(type, 4);
  message.writeUInt16LE(CREATE_ONCE, 6);
  message.set(body, HEADER_BYTES);
  for (const [index, [kind, value]] of entries.entries()) {
    const at = HEADER_BYTES + BODY_BYTES + index * ATTRIBUTE_BYTES;
    message.writeUInt16LE(ATTRIBUTE_BYTES, at);
    message.writeUInt16LE(Number(kind), at + 2);
    message.writeUInt32LE(value, at + 4);
  }
  const answer = fixedBytes(1_024);
  const descriptor = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
  try {
    send(descriptor, message, message.length, 0);
    receive(descriptor, answer, answer.length, 0);
  } finally {
    closeSync(descriptor);
  }
  const errno = answer.readInt32LE(HEADER_BYTES);
  const code = errno === 0 ? undefined : getSystemErrorName(errno);
  if (code !== undefined && code !== "EEXIST") throw new Error(`policy routing fails: ${code}`);
}
