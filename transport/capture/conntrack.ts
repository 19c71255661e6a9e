/**
 * Connection tracking stops with the last rule of a namespace, but keeps its entries for days. If the namespace were
 * captured again, a new connection with the ports of such an entry would follow it, past the redirection.
 */
import { closeSync, readFileSync } from "node:fs";
import { fixedBytes, systemCall } from "./libc.ts";
import { unlessGone } from "./namespaces.ts";
import { listTables } from "./nftables-netlink.ts";

const [AF_NETLINK, SOCK_RAW, SOCK_CLOEXEC, NETLINK_NETFILTER] = [16, 3, 0x8_0000, 12];
/** NFNL_SUBSYS_CTNETLINK and IPCTNL_MSG_CT_DELETE. Without attributes, it means all entries. */
const DELETE_ENTRIES = (1 << 8) | 2;
const NLM_F_REQUEST = 1;
const MESSAGE_BYTES = 20;

const socket = systemCall("socket");
const send = systemCall("send");

/** For the namespace in which the thread is. Does nothing if others have rules there, which may need the entries. */
export function forgetConnections(): void {
  const legacy = ["ip", "ip6"].map((family) =>
    unlessGone(() => readFileSync(`/proc/thread-self/net/${family}_tables_names`, "utf8")),
  );
  if (legacy.some(Boolean) || listTables().length > 0) return;
  const message = fixedBytes(MESSAGE_BYTES);
  message.writeUInt32LE(MESSAGE_BYTES, 0);
  message.writeUInt16LE(DELETE_ENTRIES, 4);
  message.writeUInt16LE(NLM_F_REQUEST, 6);
  const descriptor = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER);
  try {
    send(descriptor, message, MESSAGE_BYTES, 0);
  } finally {
    closeSync(descriptor);
  }
}
