/** Adds this hop to the X-Forwarded-* fields of the neutral head in SCRATCH. */
import { endLine, literal, writeLiteral, writeText } from "../bytes/arena.ts";
import { readFields, section } from "../http/field-lines.ts";
import { head } from "../http/head.ts";

const FORWARDED_FOR = literal("x-forwarded-for: ");
const FORWARDED_PROTO = literal("\r\nx-forwarded-proto: ");
const FORWARDED_HOST = literal("\r\nx-forwarded-host: ");

export function addForwarded(address: string, host: string, proto: "http" | "https"): void {
  if (!head.isForwarded) {
    let to = writeText(address, writeLiteral(FORWARDED_FOR, head.end));
    to = writeText(proto, writeLiteral(FORWARDED_PROTO, to));
    if (host !== "") to = writeText(host, writeLiteral(FORWARDED_HOST, to));
    head.end = endLine(to);
    return;
  }
  // An earlier proxy has already added some of these fields.
  const fields = readFields(section.start, head.end);
  appendForwarded(fields, address, proto, host);
  let to = section.start;
  for (let at = 0; at < fields.length; at += 2) {
    to = writeText(`${fields[at]}: ${fields[at + 1]}\r\n`, to);
  }
  head.end = to;
}

/**
 * Adds this hop to X-Forwarded-For, -Proto and -Host: to the last field of each name if there is
 * one, otherwise as a new field.
 */
function appendForwarded(fields: string[], address: string, proto: string, host: string): void {
  let forAt = -1;
  let protoAt = -1;
  let hostAt = -1;
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] as string;
    if (name.length < 15 || name.length > 17 || (name.charCodeAt(0) | 0x20) !== 0x78) continue;
    const lower = name.toLowerCase();
    if (lower === "x-forwarded-for") forAt = at + 1;
    else if (lower === "x-forwarded-proto") protoAt = at + 1;
    else if (lower === "x-forwarded-host") hostAt = at + 1;
  }
  append(fields, forAt, "x-forwarded-for", address);
  append(fields, protoAt, "x-forwarded-proto", proto);
  if (host !== "") append(fields, hostAt, "x-forwarded-host", host);
}

function append(fields: string[], at: number, name: string, value: string): void {
  if (at < 0) fields.push(name, value);
  else fields[at] = fields[at] === "" ? value : `${fields[at]}, ${value}`;
}
