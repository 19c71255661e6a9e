/**
 * Describes the client in the forwarding fields of the neutral head in SCRATCH. What a trusted proxy
 * says about its own client is kept; what anyone else says is removed.
 */
import { literal, writeLiteral } from "../bytes/arena.ts";
import { memoize } from "../collections/memoize.ts";
import { readFields, section } from "../http/field-lines.ts";
import { head } from "../http/head.ts";
import { writeFields } from "../http/rewrite-head.ts";
import { fieldValue } from "../http/syntax.ts";

const forLine = memoize((address) => literal(`x-forwarded-for: ${address}\r\n`));
const hostLine = memoize((host) => literal(`x-forwarded-host: ${host}\r\n`));
const HTTP_LINE = literal("x-forwarded-proto: http\r\n");
const HTTPS_LINE = literal("x-forwarded-proto: https\r\n");
/** CGI, WSGI and Rack do not distinguish underscores from hyphens. */
const FORWARDING = /^(?:x[-_]forwarded[-_].*|x[-_]real[-_]ip|forwarded)$/i;
const FIRST_PROTO = /^(?:[^,]*;)?\s*proto="?(https?)\b/i;
const FIRST_HOST = /^(?:[^,]*;)?\s*host="?([^\s",;]+)/i;

/** `isTrusted`: the client may speak for another one. */
export function addForwarded(
  address: string,
  host: string,
  proto: "http" | "https",
  isTrusted: boolean,
): void {
  if (head.isForwarded) {
    const fields = readFields(section.start, head.end);
    if (isTrusted) {
      writeFields(extended(fields, address, host, proto));
      return;
    }
    writeFields(fields.filter((_, at) => !FORWARDING.test(fields[at & ~1] as string)));
  }
  const to = writeLiteral(
    proto === "http" ? HTTP_LINE : HTTPS_LINE,
    writeLiteral(forLine(address), head.end),
  );
  head.end = host === "" ? to : writeLiteral(hostLine(host), to);
}

/** Addresses form a list of hops. Scheme and host are the first hop's: servers expect one value. */
function extended(fields: string[], address: string, host: string, proto: string): string[] {
  const forwarded = fieldValue(fields, "forwarded") ?? "";
  if (!append(fields, "x-forwarded-for", address)) fields.push("x-forwarded-for", address);
  append(fields, "forwarded", address.includes(":") ? `for="[${address}]"` : `for=${address}`);
  if (fieldValue(fields, "x-forwarded-proto") === undefined) {
    const said = FIRST_PROTO.exec(forwarded)?.[1]?.toLowerCase();
    fields.push("x-forwarded-proto", said ?? (saysSecure(fields) ? "https" : proto));
  }
  const firstHost = FIRST_HOST.exec(forwarded)?.[1] ?? host;
  if (firstHost !== "" && fieldValue(fields, "x-forwarded-host") === undefined) {
    fields.push("x-forwarded-host", firstHost);
  }
  return fields;
}

/** Gunicorn refuses a request in which these fields contradict X-Forwarded-Proto. */
function saysSecure(fields: readonly string[]): boolean {
  return ["x-forwarded-ssl", "x-forwarded-protocol", "x-forwarded-scheme"].some((name) =>
    /^(?:on|ssl|https)$/i.test(fieldValue(fields, name) ?? ""),
  );
}

/** Extends the last field of this name. Returns false if there is none. */
function append(fields: string[], name: string, value: string): boolean {
  for (let at = fields.length - 2; at >= 0; at -= 2) {
    const field = fields[at] as string;
    if (field.length !== name.length || field.toLowerCase() !== name) continue;
    fields[at + 1] = fields[at + 1] === "" ? value : `${fields[at + 1]}, ${value}`;
    return true;
  }
  return false;
}
