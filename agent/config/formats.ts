/**
 * The formats of settings: for each, the parser that decides what is valid, and a description for people
 * and editors.
 */
import { DATA_THREADS_MAX } from "../../core/limits.ts";
import { LABEL } from "../../core/names.ts";
import { isInviteText } from "../../transport/identity/invite-form.ts";
import {
  DURATION,
  oneOf,
  readBoolean,
  readDialAddress,
  readDomainOrOff,
  readDuration,
  readHostPattern,
  readHostPort,
  readHostPortOrOff,
  readLabel,
  readNameserverOrOff,
  readNetwork,
  readPair,
  readPath,
  readSeed,
  readThreadCount,
  readVirtualAddresses,
  readWord,
  WORD,
} from "./values.ts";

export interface Format<Value> {
  /** What the reference calls it. */
  readonly type: string;
  /** Every valid value matches; the reader may be stricter. */
  readonly pattern: RegExp;
  /** All valid values, if they are few. */
  readonly words: readonly string[];
  /** Throws InvalidValue. */
  readonly read: (text: string) => Value;
}

function format<Value>(
  type: string,
  pattern: RegExp,
  read: (text: string) => Value,
): Format<Value> {
  return { type, pattern, words: [], read };
}

export const LISTEN_ADDRESS = format("address", /^\S+:\d{1,5}$/, readHostPort);
export const DIAL_ADDRESS = format("address", /^\S+:\d{1,5}$/, readDialAddress);
export const SEED = format("address, by default with port 7946", /^\S+$/, readSeed);
export const ADDRESS_OR_OFF = format(
  "address or `off`",
  /^(?:off|\S+:\d{1,5})$/,
  readHostPortOrOff,
);
export const NAMESERVER_OR_OFF = format(
  "IP address with an optional port, or `off`",
  /^(?:off|\S*[.:]\S*)$/,
  readNameserverOrOff,
);
export const ADDRESS_BLOCK_OR_OFF = format(
  "CIDR block inside `127.0.0.0/8`, or `off`",
  /^(?:off|127\.[\d.]+\/\d{1,2})$/,
  readVirtualAddresses,
);
export const HOST_PATTERN = format("host, `*.DOMAIN` or `*`", /^[\w*.:-]+$/, readHostPattern);
export const NETWORK = format(
  "IP address or CIDR block",
  /^[\da-fA-F.:]+(?:\/\d{1,3})?$/,
  readNetwork,
);
export const DNS_LABEL = format("DNS label", LABEL, readLabel);
export const DOMAIN_OR_OFF = format("domain or `off`", /^[\w.-]+$/, readDomainOrOff);
export const SHORT_NAME = format("name", WORD, readWord);
export const FILE_PATH = format("path", /./, readPath);
export const PATH_OR_INVITE = format("path, or the invite itself", /./, (text) =>
  isInviteText(text) ? text : readPath(text),
);
export const PATH_OR_STDOUT = format("path, or `stdout`", /./, (text) =>
  text === "stdout" ? text : readPath(text),
);
export const TIME_SPAN = format("duration", DURATION, readDuration);
export const THREAD_COUNT: Format<number | "auto"> = {
  type: `\`auto\` or number from 0 to ${DATA_THREADS_MAX}`,
  pattern: /^(?:auto|\d{1,2})$/,
  words: ["auto", ...Array.from({ length: DATA_THREADS_MAX + 1 }, (_, count) => String(count))],
  read: readThreadCount,
};
export const KEY_VALUE = format("map of strings", /^[^=]+=/, readPair);
export const BOOLEAN = format("boolean", /^(?:true|false)$/, readBoolean);

export function choice<const Word extends string>(words: readonly Word[]): Format<Word> {
  const type = `one of ${words.map((word) => `\`${word}\``).join(", ")}`;
  return { type, pattern: new RegExp(`^(?:${words.join("|")})$`), words, read: oneOf(words) };
}
