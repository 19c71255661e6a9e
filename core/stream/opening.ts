/**
 * The part of an OPEN frame before the request: the instance it is for, and the time until its
 * deadline.
 *
 *     i32 i32 id of the request | i32 milliseconds left, -1: no deadline | u32 service port |
 *     u32 length of the name | "NAMESPACE/NAME/INSTANCE" | neutral head, and the beginning of the body
 *
 * Where the sender knows which workload of its host calls, the name ends with " NAMESPACE/WORKLOAD".
 * On the loopback, a destination outside the mesh is named "outside HOST CLIENT", where CLIENT is
 * the address of the client. HOST is "NAMESPACE/NAME/INSTANCE" if it is declared.
 */
import { literal, readInternedText, words, writeLiteral } from "../bytes/arena.ts";
import { internalize } from "../internalize.ts";
import { memoize } from "../memoize.ts";
import type { ServiceKey } from "../types.ts";

/** Prefix of names that are not in the mesh. */
const OUTSIDE = "outside ";
const FIXED_BYTES = 20;
const NO_DEADLINE = -1;

export interface Opening {
  idHigh: number;
  idLow: number;
  /** Undefined without a deadline. */
  deadlineLeftMs: number | undefined;
  port: number;
  name: string;
}

const encoded = memoize(literal);

/** Returns the offset after the opening. */
export function writeOpening(opening: Opening, at: number): number {
  const { idHigh, idLow, deadlineLeftMs, port, name } = opening;
  const first = at >> 2;
  words[first] = idHigh;
  words[first + 1] = idLow;
  words[first + 2] =
    deadlineLeftMs === undefined ? NO_DEADLINE : Math.max(0, Math.min(2 ** 31 - 1, deadlineLeftMs));
  words[first + 3] = port;
  words[first + 4] = name.length;
  return writeLiteral(encoded(name), at + FIXED_BYTES);
}

/** Returns the offset of the request after the opening, or -1 if the opening is malformed. */
export function requestStart(at: number, end: number): number {
  if (end - at < FIXED_BYTES) return -1;
  const nameLength = words[(at >> 2) + 4] as number;
  return nameLength < 0 || nameLength > end - at - FIXED_BYTES ? -1 : at + FIXED_BYTES + nameLength;
}

const read: Opening = { idHigh: 0, idLow: 0, deadlineLeftMs: undefined, port: 0, name: "" };

/** `start`: the result of `requestStart`. The opening is valid until the next call. */
export function readOpening(at: number, start: number): Opening {
  const first = at >> 2;
  const deadlineLeftMs = words[first + 2] as number;
  read.idHigh = words[first] as number;
  read.idLow = words[first + 1] as number;
  read.deadlineLeftMs = deadlineLeftMs < 0 ? undefined : deadlineLeftMs;
  read.port = words[first + 3] as number;
  read.name = readInternedText(at + FIXED_BYTES, start);
  return read;
}

/** The name in an opening. `client`: set if the request leaves the mesh. */
export function openingName(
  place: string,
  workload: string | undefined,
  client: string | undefined,
): string {
  const target = client === undefined ? place : `${OUTSIDE}${place} ${client}`;
  return workload === undefined ? target : `${target} ${workload}`;
}

/**
 * Parses the name of a request that leaves the mesh; undefined for all others. Only for the
 * loopback.
 */
export function readLeaving(
  name: string,
): { readonly place: string; readonly client: string; readonly workload?: string } | undefined {
  if (!name.startsWith(OUTSIDE)) return undefined;
  const [place = "", client = "", workload] = name.slice(OUTSIDE.length).split(" ");
  return { place, client, ...(workload === undefined ? {} : { workload }) };
}

const partsOf = memoize((name) => {
  const space = name.indexOf(" ");
  const end = space < 0 ? name.length : space;
  const slash = name.lastIndexOf("/", end);
  return {
    service: internalize(name.slice(0, slash)) as ServiceKey,
    instance: internalize(name.slice(slash + 1, end)),
    workload: name.slice(end + 1),
  };
});

const wanted = {
  service: "" as ServiceKey,
  instance: "",
  workload: "",
  port: 0,
  deadlineLeftMs: undefined as number | undefined,
};

/**
 * The instance that an opening asks for, and who asks. Only for names in the mesh. Valid until the next call.
 */
export function wantedBy({ name, port, deadlineLeftMs }: Opening): Readonly<typeof wanted> {
  const { service, instance, workload } = partsOf(name);
  wanted.service = service;
  wanted.instance = instance;
  wanted.workload = workload;
  wanted.port = port;
  wanted.deadlineLeftMs = deadlineLeftMs;
  return wanted;
}
