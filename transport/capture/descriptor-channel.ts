/**
 * Passes descriptors between two processes (SCM_RIGHTS). Node passes only sockets that its event loop
 * serves, and the sender would then accept their connections, too.
 */
import { closeSync } from "node:fs";
import { addressOf, fixedBytes, systemCall } from "./libc.ts";

const AF_UNIX = 1;
const SOCK_SEQPACKET = 5;
const SOCK_CLOEXEC = 0x8_0000;
const SOL_SOCKET = 1;
const SCM_RIGHTS = 1;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
const MSG_CMSG_CLOEXEC = 0x4000_0000;
/** One buffer holds a msghdr, an iovec, its one byte, and a cmsghdr with the descriptors. */
const [VECTOR_AT, BYTE_AT, CONTROL_AT, DESCRIPTORS_AT] = [56, 72, 80, 96];
const CONTROL_LENGTH_AT = 40;

const socketPair = systemCall("socketpair");
const sendMessage = systemCall("sendmsg");
const receiveMessage = systemCall("recvmsg");

export function openDescriptorChannel(): readonly [number, number] {
  const ends = fixedBytes(8);
  socketPair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends);
  return [ends.readInt32LE(0), ends.readInt32LE(4)];
}

/** The sender keeps its own copies. */
export function sendDescriptors(channel: number, descriptors: readonly number[]): void {
  const message = messageFor(descriptors.length);
  message.writeInt32LE(DESCRIPTORS_AT - CONTROL_AT + 4 * descriptors.length, CONTROL_AT);
  message.writeInt32LE(SOL_SOCKET, CONTROL_AT + 8);
  message.writeInt32LE(SCM_RIGHTS, CONTROL_AT + 12);
  for (const [at, each] of descriptors.entries())
    message.writeInt32LE(each, DESCRIPTORS_AT + 4 * at);
  sendMessage(channel, message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

/** Takes the oldest message, which must have been sent already, with `count` descriptors. */
export function receiveDescriptors(channel: number, count: number): number[] {
  const message = messageFor(count);
  receiveMessage(channel, message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
  const length = Math.max(0, (CONTROL_AT + message.readInt32LE(CONTROL_AT) - DESCRIPTORS_AT) / 4);
  const received = Array.from({ length }, (_, at) => message.readInt32LE(DESCRIPTORS_AT + 4 * at));
  if (received.length === count) return received;
  for (const each of received) closeSync(each);
  throw new Error("the agent has no file descriptors left");
}

function messageFor(count: number): Buffer {
  const message = fixedBytes(DESCRIPTORS_AT + 8 * Math.ceil(count / 2));
  const base = addressOf(message);
  message.writeBigUInt64LE(base + BigInt(VECTOR_AT), 16);
  message.writeInt32LE(1, 24);
  message.writeBigUInt64LE(base + BigInt(CONTROL_AT), 32);
  message.writeInt32LE(message.length - CONTROL_AT, CONTROL_LENGTH_AT);
  message.writeBigUInt64LE(base + BigInt(BYTE_AT), VECTOR_AT);
  message.writeInt32LE(1, VECTOR_AT + 8);
  return message;
}
