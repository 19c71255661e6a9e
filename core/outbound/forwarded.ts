/** Adds this hop to the X-Forwarded-* fields of the neutral head in SCRATCH. */
import { literal, writeLiteral, writeText } from "../bytes/arena.ts";
import { memoize } from "../collections/memoize.ts";
import { readFields, section } from "../http/field-lines.ts";
import { head } from "../http/head.ts";

const forLine = memoize((address) => literal(`x-forwarded-for: ${address}\r\n`));
const hostLine = memoize((host) => literal(`x-forwarded-host: ${host}\r\n`));
const HTTP_LINE = literal("x-forwarded-proto: http\r\n");
const HTTPS_LINE = literal("x-forwarded-proto: https\r\n");

export function addForwarded(address: string, host: string, proto: "http" | "https"): void {
  if (!head.isForwarded) {
    const to = writeLiteral(
      proto === "http" ? HTTP_LINE : HTTPS_LINE,
      writeLiteral(forLine(address), head.end),
    );
    head.end = host === "" ? to : writeLiteral(hostLine(host), to);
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
