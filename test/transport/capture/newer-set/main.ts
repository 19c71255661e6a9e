/**
 * Adds a set to a table of the family inet, as nft 1.1.2 and later write it: its key has a `typeof` note of a constant
 * expression. Arguments: the table, which must exist. Run it only in a namespace of a test.
 */
import { fixedBytes, systemCall } from "../../../../transport/capture/libc.ts";

const [AF_NETLINK, SOCK_RAW, NETLINK_NETFILTER] = [16, 3, 12];
const [BATCH_BEGIN, BATCH_END, NEW_SET] = [16, 17, (10 << 8) | 9];
const [REQUEST, ACK, CREATE] = [1, 4, 0x400];
const [TABLE, NAME, KEY_TYPE, KEY_BYTES, ID, USER_DATA] = [1, 2, 4, 5, 10, 13];
const [FAMILY_INET, TYPE_IPV4, KEY_TYPEOF, EXPR_VALUE] = [1, 7, 3, 4];

function attribute(type: number, value: Buffer): Buffer {
  const bytes = Buffer.alloc(4 + Math.ceil(value.length / 4) * 4);
  bytes.writeUInt16LE(4 + value.length, 0);
  bytes.writeUInt16LE(type, 2);
  bytes.set(value, 4);
  return bytes;
}

function message(type: number, flags: number, ...attributes: Buffer[]): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(16), Buffer.of(FAMILY_INET, 0, 0, 10), ...attributes]);
  bytes.writeUInt32LE(bytes.length, 0);
  bytes.writeUInt16LE(type, 4);
  bytes.writeUInt16LE(flags, 6);
  return bytes;
}

const batch = Buffer.concat([
  message(BATCH_BEGIN, REQUEST),
  message(
    NEW_SET,
    REQUEST | ACK | CREATE,
    attribute(TABLE, Buffer.from(`${process.argv[2]}\0`)),
    attribute(NAME, Buffer.from("newer\0")),
    attribute(KEY_TYPE, Buffer.of(0, 0, 0, TYPE_IPV4)),
    attribute(KEY_BYTES, Buffer.of(0, 0, 0, 4)),
    attribute(ID, Buffer.of(0, 0, 0, 1)),
    attribute(USER_DATA, Buffer.of(KEY_TYPEOF, 8, 0, 4, EXPR_VALUE, 0, 0, 0, 1, 0)),
  ),
  message(BATCH_END, REQUEST),
]);
const bytes = fixedBytes(4_096);
bytes.set(batch);
const descriptor = systemCall("socket")(AF_NETLINK, SOCK_RAW, NETLINK_NETFILTER);
systemCall("send")(descriptor, bytes, batch.length, 0);
systemCall("recv")(descriptor, bytes, bytes.length, 0);
const errno = bytes.readInt32LE(16);
if (errno !== 0) throw new Error(`the kernel refuses the set with ${errno}`);
