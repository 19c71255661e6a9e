/** Lets a child that runs as another user listen below port 1024, and gives it no other capability. */
import { fixedBytes, systemCall } from "./libc.ts";

const CAP_SETPCAP = 8;
const CAP_NET_BIND_SERVICE = 10;
const CAPABILITY_VERSION_3 = 0x2008_0522;
const INHERITABLE_OFFSET = 8;
const PR_GET_SECUREBITS = 27;
const PR_SET_SECUREBITS = 28;
const SECBIT_NO_SETUID_FIXUP = 4;
const PR_CAP_AMBIENT = 47;
const PR_CAP_AMBIENT_RAISE = 2;

/** It applies to the children that this thread starts, and does nothing unless it has both capabilities. */
export function passOnLowPorts(): void {
  const [header, sets] = [fixedBytes(8), fixedBytes(24)];
  header.writeUInt32LE(CAPABILITY_VERSION_3);
  systemCall("capget")(header, sets);
  const needed = (1 << CAP_SETPCAP) | (1 << CAP_NET_BIND_SERVICE);
  if ((sets.readUInt32LE(0) & needed) !== needed) return;
  sets.writeUInt32LE(1 << CAP_NET_BIND_SERVICE, INHERITABLE_OFFSET);
  systemCall("capset")(header, sets);
  const prctl = systemCall("prctl");
  // A change of the user would clear the ambient set. The exec that follows it drops all others.
  prctl(PR_SET_SECUREBITS, prctl(PR_GET_SECUREBITS, 0, 0, 0, 0) | SECBIT_NO_SETUID_FIXUP, 0, 0, 0);
  prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_NET_BIND_SERVICE, 0, 0);
}
