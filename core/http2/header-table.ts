/** The fields that a peer's header blocks refer to by index (RFC 7541 §2.3). Each is validated once. */
import { type Literal, literal } from "../bytes/arena.ts";
import { memoize } from "../collections/memoize.ts";

/** Size of the dynamic table that peers may use: the protocol's default. */
export const TABLE_BYTES_MAX = 4_096;
const ENTRY_BYTES = 32;

const STATIC =
  ":authority|:method=GET|:method=POST|:path=/|:path=/index.html|:scheme=http|:scheme=https|:status=200|" +
  ":status=204|:status=206|:status=304|:status=400|:status=404|:status=500|accept-charset|" +
  "accept-encoding=gzip, deflate|accept-language|accept-ranges|accept|access-control-allow-origin|age|allow|" +
  "authorization|cache-control|content-disposition|content-encoding|content-language|content-length|" +
  "content-location|content-range|content-type|cookie|date|etag|expect|expires|from|host|if-match|" +
  "if-modified-since|if-none-match|if-range|if-unmodified-since|last-modified|link|location|max-forwards|" +
  "proxy-authenticate|proxy-authorization|range|referer|refresh|retry-after|server|set-cookie|" +
  "strict-transport-security|transfer-encoding|user-agent|vary|via|www-authenticate";

type Role = "regular" | "pseudo" | "connection" | "te" | "cookie" | "host" | "invalid";

export interface FieldName {
  readonly text: string;
  /** With a colon and a space. */
  readonly prefix: Literal;
  readonly role: Role;
}

export interface Field {
  readonly name: FieldName;
  readonly value: Literal;
  readonly isValueValid: boolean;
}

const ROLES = new Map<string, Role>([
  ["te", "te"],
  ["cookie", "cookie"],
  ["host", "host"],
  // Meaningless in HTTP/2, but not for an HTTP/1 hop that follows.
  ["connection", "connection"],
  ["keep-alive", "connection"],
  ["proxy-connection", "connection"],
  ["transfer-encoding", "connection"],
  ["upgrade", "connection"],
]);
/** RFC 9113 §8.2.1: names are lower-case tokens. */
const NAME = /^:?[a-z0-9!#$%&'*+.^_`|~-]+$/;

export const fieldName = memoize(
  (text): FieldName => ({ text, prefix: literal(`${text}: `), role: roleOf(text) }),
);

function roleOf(name: string): Role {
  if (!NAME.test(name)) return "invalid";
  return name.startsWith(":") ? "pseudo" : (ROLES.get(name) ?? "regular");
}

const STATIC_FIELDS = STATIC.split("|").map((entry): Field => {
  const [name = "", value = ""] = entry.split("=");
  return { name: fieldName(name), value: literal(value), isValueValid: true };
});

export class HeaderTable {
  /** The newest is last. */
  readonly #fields: Field[] = [];
  #bytes = 0;
  #bytesMax = TABLE_BYTES_MAX;

  get(index: number): Field | undefined {
    if (index < 1) return undefined;
    if (index <= STATIC_FIELDS.length) return STATIC_FIELDS[index - 1];
    return this.#fields[this.#fields.length - (index - STATIC_FIELDS.length)];
  }

  /** A field that is larger than the table leaves it empty. */
  add(field: Field): void {
    this.#fields.push(field);
    this.#bytes += sizeOf(field);
    this.#evict();
  }

  resize(bytes: number): void {
    this.#bytesMax = bytes;
    this.#evict();
  }

  #evict(): void {
    while (this.#bytes > this.#bytesMax) this.#bytes -= sizeOf(this.#fields.shift() as Field);
  }
}

function sizeOf({ name, value }: Field): number {
  return name.text.length + value.length + ENTRY_BYTES;
}
