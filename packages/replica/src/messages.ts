import type { Entry } from "./entry-log.ts";

/** The state of a member's log, as it tells the others when a round begins. */
export interface Greeting {
  readonly kind: "greeting";
  readonly round: string;
  readonly id: string;
  /** The version of the sender's state machine. */
  readonly version: string;
  /** The highest term that it has voted for, or heard of. */
  readonly promised: number;
  /** Which history its log belongs to; empty before the first entry. */
  readonly history: string;
  /** Term and place of its last entry. */
  readonly term: number;
  readonly last: number;
  /** The digest of its log at the last place that it is sure of, and at each doubtful place after that. */
  readonly digests: readonly number[];
  readonly voters: readonly string[];
}

/** Makes all members begin a new round, for example because a member joined or voters are gone for good. */
interface Restart {
  readonly kind: "restart";
  readonly round: string;
  readonly promised: number;
}

/** Makes the group continue without a majority, because every member that could have a newer state is present. */
interface Resume {
  readonly kind: "resume";
  readonly round: string;
}

interface Vote {
  readonly kind: "vote";
  readonly round: string;
}

/** Requests the entries or the state that the sender is missing. */
interface Fetch {
  readonly kind: "fetch";
  readonly term: number;
  readonly number: number;
  readonly history: string;
  /** The last place that it has applied, and the digest of its log there. */
  readonly applied: number;
  readonly digest: number;
}

/** A TCP port on the sender's node, and the key of the connections to it, in hexadecimal. */
export interface Door {
  readonly port: number;
  readonly key: string;
}

/** Offers the rest of a transfer over TCP. */
export interface Offer extends Door {
  readonly kind: "offer";
  readonly to: string;
  /** The number of the transfer. */
  readonly number: number;
}

/** Asks all other members to connect to the sender, which wants to start a solo. */
export interface Invitation extends Door {
  readonly kind: "invitation";
  readonly term: number;
}

/** Leaves the rest of the term to the sender: see `Solo`. */
interface Announcement {
  readonly kind: "solo";
  readonly term: number;
}

/** Adds or removes a voter. */
interface Change {
  readonly kind: "change";
  readonly term: number;
  readonly add: string;
  readonly remove: string;
}

/** Makes all members compare their states at this place. */
interface Compare {
  readonly kind: "compare";
  readonly term: number;
  /** The first item of the snapshot that is compared. */
  readonly item: number;
}

interface Checksum {
  readonly kind: "checksum";
  readonly place: number;
  readonly sum: string;
}

/** The first piece of a transfer. It describes the other pieces, and the sender's log when the request arrived. */
export interface TransferHead {
  readonly history: string;
  /** Earlier histories, each with a place up to which this one is the same. */
  readonly ancestors: readonly (readonly [string, number])[];
  /** Whether the entries continue the receiver's log. If not, a snapshot precedes them. */
  readonly continues: boolean;
  /** The place after which the entries begin. The next four fields describe the log at that place. */
  readonly from: number;
  readonly fromTerm: number;
  readonly fromDigest: number;
  readonly voters: readonly string[];
  readonly votersAt: number;
  /** The number of entries in the transfer. */
  readonly entries: number;
  readonly term: number;
  readonly agreed: number;
  /** The highest place that each member has promised. */
  readonly haves: readonly (readonly [string, number])[];
}

type JsonMessage =
  | Greeting
  | Restart
  | Resume
  | Vote
  | Fetch
  | Offer
  | Invitation
  | Announcement
  | Change
  | Compare
  | Checksum;

/** A message between members. Places, terms and numbers are integers. */
export type Message =
  | JsonMessage
  | {
      readonly kind: "commands";
      readonly term: number;
      readonly first: number;
      readonly timeMs: number;
      /** The same as the place of a "have"; 0 promises nothing. */
      readonly has: number;
      readonly commands: string;
    }
  /** The sender has seen the log up to a place, or promises to keep it: see `Confirmations`. */
  | { readonly kind: "have" | "seen"; readonly term: number; readonly place: number }
  /** The member `id` promises a soloist to keep the log up to a place. */
  | { readonly kind: "receipt"; readonly id: string; readonly place: number }
  | {
      readonly kind: "piece";
      readonly to: string;
      readonly number: number;
      readonly part: number;
      readonly body: Uint8Array;
    };

const COMMANDS = 0x63; // c
const HAVE = 0x68; // h
const SEEN = 0x73; // s
const PIECE = 0x70; // p
const RECEIPT = 0x72; // r
const JSON_OBJECT = 0x7b; // {
const LINE_END = 0x0a;
const SPACE = 0x20;
const ZERO = 0x30;
const HEADER_BYTES_MAX = 200;
const SLAB_BYTES = 64 * 1024;
const BYTES_OF_A_CHARACTER_MAX = 3;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
let slab = new Uint8Array(0);

/** Short messages share a buffer, because allocating one costs more than all else that is done to send them. */
function encode(text: string): Uint8Array {
  const most = text.length * BYTES_OF_A_CHARACTER_MAX;
  if (most > SLAB_BYTES / 2) return encodeLong(text);
  if (most > slab.length) slab = new Uint8Array(SLAB_BYTES);
  const bytes = slab.subarray(0, encoder.encodeInto(text, slab).written);
  slab = slab.subarray(bytes.length);
  return bytes;
}

/** Most long texts are ASCII. Assuming so saves the pass that measures them. */
function encodeLong(text: string): Uint8Array {
  const bytes = Buffer.allocUnsafe(text.length);
  return encoder.encodeInto(text, bytes).read === text.length ? bytes : encoder.encode(text);
}

export function encodeJson(message: JsonMessage): Uint8Array {
  return encode(JSON.stringify(message));
}

export function encodeCommands(
  term: number,
  first: number,
  timeMs: number,
  has: number,
  commands: string,
): Uint8Array {
  return encode(`c${term} ${first} ${timeMs} ${has}\n${commands}`);
}

export function encodePlace(kind: "have" | "seen", term: number, place: number): Uint8Array {
  return encode(`${kind[0]}${term} ${place}\n`);
}

export function encodeReceipt(id: string, place: number): Uint8Array {
  return encode(`r${place}\n${id}`);
}

export function encodePiece(to: string, number: number, part: number, body: string): Uint8Array {
  return encode(`p${to} ${number} ${part}\n${body}`);
}

export function textOf(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** @returns null if the bytes are not a valid message of this version */
export function decodeMessage(bytes: Uint8Array): Message | null {
  if (bytes[0] === JSON_OBJECT) return decodeJson(decoder.decode(bytes));
  const end = bytes.indexOf(LINE_END);
  if (end < 0 || end > HEADER_BYTES_MAX) return null;
  const start = bytes[0] === PIECE ? bytes.indexOf(SPACE) + 1 : 1;
  const counts = readCounts(bytes, start, end);
  if (bytes[0] === RECEIPT && counts.length === 1)
    return { kind: "receipt", id: textOf(bytes.subarray(end + 1)), place: counts[0]! };
  if (counts.length < 2) return null;
  const [one = 0, two = 0, timeMs = 0, has = 0] = counts;
  if (bytes[0] === HAVE) return { kind: "have", term: one, place: two };
  if (bytes[0] === SEEN) return { kind: "seen", term: one, place: two };
  const body = bytes.subarray(end + 1);
  if (bytes[0] === PIECE)
    return { kind: "piece", to: textOf(bytes.subarray(1, start - 1)), number: one, part: two, body };
  if (bytes[0] !== COMMANDS || counts.length !== 4) return null;
  return { kind: "commands", term: one, first: two, timeMs, has, commands: textOf(body) };
}

/** Reads decimal numbers that are separated by spaces. Returns none if anything else is there. */
function readCounts(bytes: Uint8Array, start: number, end: number): number[] {
  const counts: number[] = [];
  let count = 0;
  for (let at = start; at <= end; at++) {
    const digit = bytes[at]! - ZERO;
    if (digit >= 0 && digit <= 9) count = count * 10 + digit;
    else if ((at === end || bytes[at] === SPACE) && Number.isSafeInteger(count)) {
      counts.push(count);
      count = 0;
    } else return [];
  }
  return counts;
}

const TEXT = (value: unknown): boolean => typeof value === "string";
const COUNT = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;
const TEXTS = (value: unknown): boolean => Array.isArray(value) && value.every(TEXT);

/** Checks for the value of each field. */
type Fields = Readonly<Record<string, (value: unknown) => boolean>>;

const DOOR: Fields = {
  port: (value) => COUNT(value) && (value as number) <= 0xffff,
  key: (value) => TEXT(value) && /^[0-9a-f]{64}$/.test(value as string),
};

/** The fields that each kind must have. */
const FIELDS: Readonly<Record<JsonMessage["kind"], Fields>> = {
  greeting: {
    round: TEXT,
    id: TEXT,
    version: TEXT,
    promised: COUNT,
    history: TEXT,
    term: COUNT,
    last: COUNT,
    digests: (value) => Array.isArray(value) && value.length > 0 && value.every(COUNT),
    voters: TEXTS,
  },
  restart: { round: TEXT, promised: COUNT },
  resume: { round: TEXT },
  vote: { round: TEXT },
  fetch: { term: COUNT, number: COUNT, history: TEXT, applied: COUNT, digest: COUNT },
  offer: { to: TEXT, number: COUNT, ...DOOR },
  invitation: { term: COUNT, ...DOOR },
  solo: { term: COUNT },
  change: { term: COUNT, add: TEXT, remove: TEXT },
  compare: { term: COUNT, item: COUNT },
  checksum: { place: COUNT, sum: TEXT },
};

const PLACES = (value: unknown) =>
  Array.isArray(value) && value.every((item) => Array.isArray(item) && TEXT(item[0]) && COUNT(item[1]));

const HEAD_FIELDS: Fields = {
  history: TEXT,
  ancestors: PLACES,
  continues: (value) => typeof value === "boolean",
  from: COUNT,
  fromTerm: COUNT,
  fromDigest: COUNT,
  voters: TEXTS,
  votersAt: COUNT,
  entries: COUNT,
  term: COUNT,
  agreed: COUNT,
  haves: PLACES,
};

function decodeJson(text: string): JsonMessage | null {
  const value = parseObject(text);
  const kind = value?.["kind"];
  if (value === null || typeof kind !== "string" || !Object.hasOwn(FIELDS, kind)) return null;
  return hasFields(value, FIELDS[kind as JsonMessage["kind"]]) ? (value as unknown as JsonMessage) : null;
}

/** @returns null if the text is not a valid head */
export function decodeHead(text: string): TransferHead | null {
  const value = parseObject(text);
  return value !== null && hasFields(value, HEAD_FIELDS) ? (value as unknown as TransferHead) : null;
}

function parseObject(text: string): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" ? (value as Record<string, unknown> | null) : null;
  } catch {
    return null;
  }
}

function hasFields(value: Record<string, unknown>, fields: Fields): boolean {
  return Object.entries(fields).every(([name, holds]) => holds(value[name]));
}

function areCounts(...values: (number | undefined)[]): boolean {
  return values.every(COUNT);
}

/** Encodes an entry for a transfer or for the disk. */
export function packEntry({ term, voters, from, first, timeMs, commands }: Entry): string {
  return JSON.stringify([term, voters, from, first, timeMs, commands]);
}

/** @returns null if the text is not a valid entry */
export function unpackEntry(text: string): Entry | null {
  const value = parseObject(text);
  if (!Array.isArray(value)) return null;
  const [term, voters, from, first, timeMs, commands] = value;
  const isEntry = areCounts(term, first, timeMs) && (voters === null || TEXTS(voters));
  return isEntry && TEXT(from) && TEXT(commands) ? { term, voters, from, first, timeMs, commands } : null;
}
