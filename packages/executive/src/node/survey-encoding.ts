/** What a node sends in answer to a survey: JSON in ASCII, cut to a size limit. */
import { linesFrom, type NodeStatus } from "@corosync/cmap/internal";
import { parseTime } from "./parse-time.ts";

const NOT_PRINTABLE_ASCII = /[^ -~]/g;
/** The lists of a status that are cut when it is too long. */
const SHORTENED_LISTS = ["rings", "links", "clients", "refusals"] as const;
/** A day more than the week that the doctor lists, because the hosts' clocks can differ. */
const SURVEYED_MS = 8 * 24 * 60 * 60 * 1000;

/** Encodes a status as JSON in ASCII. One that is too long loses events and links, and as a last resort everything. */
export function encodeStatus(status: NodeStatus, bytesMax: number): Uint8Array {
  const json = asciiJson(JSON.stringify(status));
  if (json.length <= bytesMax) return new TextEncoder().encode(json);
  const bytesOf = (name: keyof NodeStatus) => JSON.stringify(status[name] ?? []).length;
  const longest = SHORTENED_LISTS.reduce((most, name) => (bytesOf(name) > bytesOf(most) ? name : most));
  const list = status[longest] ?? [];
  if (list.length === 0) return new TextEncoder().encode("null");
  const secondHalf = list.slice(Math.ceil(list.length / 2));
  return encodeStatus({ ...status, [longest]: secondHalf }, bytesMax);
}

/**
 * Encodes the records of the last week and the one before them, each on a line. The oldest are left out if they do not fit.
 * @param lines the records of the membership history in JSON, the oldest first
 * @param time the time of day in ISO 8601 format
 */
export function encodeHistory(lines: readonly string[], time: string, bytesMax: number): Uint8Array {
  const oldestMs = parseTime(time) - SURVEYED_MS;
  let first = lines.length;
  let bytes = 0;
  for (const line of lines.toReversed()) {
    if (bytes >= bytesMax) break;
    bytes += asciiJson(line).length + 1;
    first--;
  }
  // Only the beginning is cut. A later record with an old time comes from a start with a wrong clock.
  const isOld = (line: string | undefined) =>
    line !== undefined && parseTime(JSON.parse(line).time) < oldestMs;
  while (isOld(lines[first]) && isOld(lines[first + 1])) first++;
  // The first record grows by its nodelist, so a few more may have to go.
  for (; first < lines.length; first++) {
    const text = `${linesFrom(lines, first).map(asciiJson).join("\n")}\n`;
    if (text.length <= bytesMax) return new TextEncoder().encode(text);
  }
  return new Uint8Array();
}

/** Escapes the characters of a line of JSON that are not printable ASCII. */
function asciiJson(json: string): string {
  return json.replace(NOT_PRINTABLE_ASCII, unicodeEscape);
}

function unicodeEscape(character: string): string {
  const hex = character.charCodeAt(0).toString(16);
  return `\\u${hex.padStart(4, "0")}`;
}
