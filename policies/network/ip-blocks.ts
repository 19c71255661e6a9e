/** Tests addresses against CIDR blocks of both families. */

interface Address {
  readonly bits: 32 | 128;
  readonly value: bigint;
}

const IPV4 = /^(?:::ffff:)?(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/i;
const GROUP = /^[0-9a-f]{1,4}$/i;

/** Undefined if the block cannot be read. An address of the other family is outside. */
export function isInBlock(address: string, cidr: string): boolean | undefined {
  const [, base = "", length] = /^(.*)\/(\d{1,3})$/.exec(cidr) ?? [];
  const [block, tested] = [parse(base), parse(address)];
  if (block === undefined || Number(length) > block.bits) return undefined;
  const shift = BigInt(block.bits - Number(length));
  return tested?.bits === block.bits && tested.value >> shift === block.value >> shift;
}

function parse(text: string): Address | undefined {
  const octets = IPV4.exec(text)?.slice(1).map(Number);
  if (octets !== undefined) {
    return octets.every((each) => each < 256) ? { bits: 32, value: join(octets, 8n) } : undefined;
  }
  const halves = text.split("::").map((half) => (half === "" ? [] : half.split(":")));
  const [front = [], back = []] = halves;
  const missing = 8 - front.length - back.length;
  const isWhole = halves.length === 1 ? missing === 0 : halves.length === 2 && missing > 0;
  if (!isWhole || ![...front, ...back].every((group) => GROUP.test(group))) return undefined;
  const groups = [...front, ...Array<string>(missing).fill("0"), ...back];
  return {
    bits: 128,
    value: join(
      groups.map((group) => Number.parseInt(group, 16)),
      16n,
    ),
  };
}

function join(parts: readonly number[], bitsEach: bigint): bigint {
  return parts.reduce((value, part) => (value << bitsEach) | BigInt(part), 0n);
}
