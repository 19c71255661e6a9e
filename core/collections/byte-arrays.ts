/** Operations on arrays of bytes that the control plane and its simulation share. */

export function isEqual(one: Uint8Array, other: Uint8Array): boolean {
  if (one.length !== other.length) return false;
  for (let at = 0; at < one.length; at += 1) if (one[at] !== other[at]) return false;
  return true;
}

/** A copy of `packet` after one byte for its kind. */
export function tagged(kind: number, packet: Uint8Array): Uint8Array {
  const whole = new Uint8Array(packet.length + 1);
  whole[0] = kind;
  whole.set(packet, 1);
  return whole;
}

/** Groups messages in their order. Only a batch of one message may exceed `bytesMax`. */
export function batchesOf(messages: readonly Uint8Array[], bytesMax: number): Uint8Array[][] {
  const batches: Uint8Array[][] = [];
  let bytes = 0;
  for (const message of messages) {
    const last = batches.at(-1);
    bytes += message.length;
    if (last !== undefined && bytes <= bytesMax) last.push(message);
    else {
      batches.push([message]);
      bytes = message.length;
    }
  }
  return batches;
}
