/** Rewrites the neutral head in SCRATCH, as specified by routes. */
import {
  buffer,
  findLineEnd,
  memory,
  readInternedText,
  readText,
  SCRATCH,
  writeText,
} from "../bytes/arena.ts";
import { readFields, section, skipBlanks, trimBlanks } from "./field-lines.ts";
import { COLON, head, LF } from "./head.ts";
import { editFields, type HeaderEdit } from "./header-edits.ts";
import type { RawHeaders } from "./message.ts";
import { asciiTarget } from "./syntax.ts";

const ESCAPE_BYTES_MAX = 8 * 1024;

function headFields(): RawHeaders {
  return readFields(section.start, head.end);
}

/** One field. Several lines of one name count as one list. */
export function headField(name: string): string | undefined {
  return findField(name, section.start, head.end);
}

/** Like `headField`, among the field lines between `first` and `end`. */
export function findField(name: string, first: number, end: number): string | undefined {
  let found: string | undefined;
  for (let at = first; at < end; ) {
    const stop = findLineEnd(at, end);
    const colon = at + name.length;
    if (colon < stop && memory[colon] === COLON && isNamed(at, name)) {
      const from = skipBlanks(colon + 1);
      const value = readInternedText(from, trimBlanks(from, stop));
      found = found === undefined ? value : `${found},${value}`;
    }
    at = stop + 2;
  }
  return found;
}

/** The offset of the value of the first field with this name; 0 without one. */
export function offsetOfField(name: string): number {
  for (let at = section.start; at < head.end; at = findLineEnd(at, head.end) + 2) {
    const colon = at + name.length;
    if (memory[colon] === COLON && isNamed(at, name)) return skipBlanks(colon + 1);
  }
  return 0;
}

/** Names are case-insensitive. */
function isNamed(at: number, name: string): boolean {
  for (let index = 0; index < name.length; index += 1) {
    if (lowerCase(memory[at + index] as number) !== lowerCase(name.charCodeAt(index))) return false;
  }
  return true;
}

function lowerCase(byte: number): number {
  return byte >= 65 && byte <= 90 ? byte | 32 : byte;
}

/** `target` and `authority` are left unchanged if undefined. */
export function rewriteRequest(
  target: string | undefined,
  authority: string | undefined,
  edits: readonly HeaderEdit[],
): void {
  if (target === undefined && authority === undefined) {
    applyEdits(edits);
    return;
  }
  const host: HeaderEdit[] =
    authority === undefined ? [] : [{ kind: "set", name: "Host", value: authority }];
  const fields = editFields(headFields(), [...host, ...edits]);
  if (target !== undefined) {
    const line = readText(SCRATCH, section.start);
    const method = line.slice(0, line.indexOf(" "));
    section.start = writeText(`${method} ${target} HTTP/1.1\r\n`, SCRATCH);
  }
  writeFields(fields);
}

/**
 * Limits the target of the request between `at` and `end` to what all agents accept: ASCII without a
 * fragment. Returns the new end. A target that would outgrow its frame is left to be refused.
 */
export function escapeTarget(at: number, end: number): number {
  const lineEnd = findLineEnd(at, end);
  const line = readText(at, lineEnd);
  const escaped = asciiTarget(line.replace(/^([^ ]* [^ #]*)#[^ ]*/, "$1"));
  const added = escaped.length - line.length;
  if (escaped === line || added > ESCAPE_BYTES_MAX) return end;
  memory.copyWithin(lineEnd + added, lineEnd, end);
  writeText(escaped, at);
  return end + added;
}

export function rewriteResponse(edits: readonly HeaderEdit[]): void {
  applyEdits(edits);
}

/** Most edits add new fields, which does not require reading the others. */
function applyEdits(edits: readonly HeaderEdit[]): void {
  if (edits.length === 0) return;
  if (hasRepeatedName(edits) || hasFieldOf(edits)) {
    writeFields(editFields(headFields(), edits));
    return;
  }
  for (const { kind, name, value } of edits) {
    if (kind !== "remove") head.end = writeText(`${name}: ${value}\r\n`, head.end);
  }
}

/** Whether a later edit changes the field of an earlier one. */
function hasRepeatedName(edits: readonly HeaderEdit[]): boolean {
  for (let at = 1; at < edits.length; at += 1) {
    const { name } = edits[at] as HeaderEdit;
    for (let before = 0; before < at; before += 1) {
      const former = (edits[before] as HeaderEdit).name;
      if (former.length === name.length && former.toLowerCase() === name.toLowerCase()) return true;
    }
  }
  return false;
}

/** Whether the head has one of the fields to be changed; looks at each line once. */
function hasFieldOf(edits: readonly HeaderEdit[]): boolean {
  for (let at = section.start; at < head.end; at = buffer.indexOf(LF, at) + 1) {
    for (const { kind, name } of edits) {
      if (kind !== "append" && memory[at + name.length] === COLON && isNamed(at, name)) return true;
    }
  }
  return false;
}

/** Replaces all fields. */
export function writeFields(fields: RawHeaders): void {
  let to = section.start;
  for (let at = 0; at < fields.length; at += 2) {
    to = writeText(`${fields[at]}: ${fields[at + 1]}\r\n`, to);
  }
  head.end = to;
}
