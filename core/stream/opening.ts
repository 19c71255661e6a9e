/**
 * The part of an OPEN frame before the request: the instance it is for, and the time until its
 * deadline.
 *
 *     i32 i32 id of the request | i32 milliseconds left, -1: no deadline | u16 service port |
 *     u16 length of the extension | u32 length of the name | "NAMESPACE/NAME/INSTANCE" | extension |
 *     neutral head, and the beginning of the body
 *
 * Where the sender knows which workload of its host calls, the name ends with " NAMESPACE/WORKLOAD".
 * On the loopback, a destination outside the mesh is named "outside HOST CLIENT", where CLIENT is
 * the address of the client. HOST is "NAMESPACE/NAME/INSTANCE" if it is declared.
 * opening-extension.ts describes the extension. An opening with a pin and no name ends that pin.
 */

import { literal, readInternedText, words, writeLiteral, writeText } from "../bytes/arena.ts";
import { internalize } from "../collections/internalize.ts";
import { memoize } from "../collections/memoize.ts";
import type { ServiceKey } from "../types.ts";
import { NO_EXTENSION, type OpeningExtension, parseExtension } from "./opening-extension.ts";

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
  /** "" without one. */
  extension: string;
}

export function blankOpening(): Opening {
  return { idHigh: 0, idLow: 0, deadlineLeftMs: undefined, port: 0, name: "", extension: "" };
}

const encoded = memoize(literal);

/** Returns the offset after the opening. */
export function writeOpening(opening: Opening, at: number): number {
  const { idHigh, idLow, deadlineLeftMs, port, name, extension } = opening;
  const first = at >> 2;
  words[first] = idHigh;
  words[first + 1] = idLow;
  words[first + 2] =
    deadlineLeftMs === undefined ? NO_DEADLINE : Math.max(0, Math.min(2 ** 31 - 1, deadlineLeftMs));
  words[first + 3] = port | (extension.length << 16);
  words[first + 4] = name.length;
  const end = writeLiteral(encoded(name), at + FIXED_BYTES);
  return extension === "" ? end : writeText(extension, end);
}

/** Returns the offset of the request after the opening, or -1 if the opening is malformed. */
export function requestStart(at: number, end: number): number {
  if (end - at < FIXED_BYTES) return -1;
  const nameLength = words[(at >> 2) + 4] as number;
  const start = at + FIXED_BYTES + nameLength + ((words[(at >> 2) + 3] as number) >>> 16);
  return nameLength < 0 || start > end ? -1 : start;
}

const read = blankOpening();

/** `start`: the result of `requestStart`. The opening is valid until the next call. */
export function readOpening(at: number, start: number): Opening {
  const first = at >> 2;
  const deadlineLeftMs = words[first + 2] as number;
  read.idHigh = words[first] as number;
  read.idLow = words[first + 1] as number;
  read.deadlineLeftMs = deadlineLeftMs < 0 ? undefined : deadlineLeftMs;
  read.port = (words[first + 3] as number) & 0xffff;
  const nameEnd = at + FIXED_BYTES + (words[first + 4] as number);
  read.name = readInternedText(at + FIXED_BYTES, nameEnd);
  read.extension = nameEnd === start ? "" : readInternedText(nameEnd, start);
  return read;
}

export function extensionOf({ extension }: Opening): OpeningExtension {
  return extension === "" ? NO_EXTENSION : parseExtension(extension);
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
