/**
 * The replies of the commands that had an idempotency key. The table is a part of the replicated state.
 *
 * The table has two generations. New replies go into the current one. After each lifetime the previous generation
 * is dropped and the current one takes its place, so a reply is kept for at least one lifetime. It is kept for about two
 * at most, or up to three if entries are rare, because only an entry can start a generation. Only the time during which
 * a round is serving counts, so neither an outage nor a jump of the clocks expires a key.
 *
 * A key with a sequence number works like a slot of an NFSv4.1 session: a command with a higher number replaces the key's
 * reply, and a command with a lower number is refused. So a caller needs only one key for each concurrent call.
 */
import { invalid } from "../protocol/invalid-argument.ts";
import {
  argumentOf,
  KEY_LIFETIME_MS,
  operationOf,
  type Reply,
  type RequestOptions,
  retryWindowOf,
  type ThrownError,
} from "../protocol/requests.ts";
import { digestOf } from "../values/digest.ts";
import { hashOfText } from "../values/hash.ts";
import { deserialize } from "../values/state-slices.ts";

/** When the current generation has this size, commands with new keys are refused. No key is dropped early. */
const GENERATION_BYTES_MAX = 64 * 1024 * 1024;
/** The size that a key counts in addition to its own text and that of its reply. */
const KEY_BYTES = 64;
/** The size that the text of an error counts. Its real length may differ between versions of Node. */
const ERROR_BYTES = 1024;

const OTHER_ARGUMENT: Reply = invalid([
  {
    message:
      "This idempotency key has been used with another argument. The key's first command has run, and this one has not. Give each intended command a key of its own.",
  },
]).reply;

const SUPERSEDED: Reply = {
  kind: "outcomeUnknown",
  text: "The command may have been applied. It was not repeated, because its idempotency key has since been used with a higher sequence number.",
};

const RETRY_TOO_LATE: Reply = {
  kind: "outcomeUnknown",
  text: "The command may have been applied. It was not repeated, because its idempotency key may have expired. If the call was recent, check the clock of this host.",
};

export const TABLE_FULL: Reply = {
  kind: "full",
  text: `The service has stored ${GENERATION_BYTES_MAX / 2 ** 20} MiB of idempotency keys and their results within ${KEY_LIFETIME_MS / 60_000} minutes, or within its keyLifetimeMs, which is the limit. Try again later, return smaller results, or use keys only for commands that must not be repeated.`,
};

export interface ReplyTable {
  /** For each key, the kind of its reply, a colon, the digest of the argument, a space, and the reply's text. A colon and a sequence number may follow the digest. */
  readonly current: Map<string, string>;
  readonly previous: Map<string, string>;
  /** The size and the age of the current generation. */
  bytes: number;
  ageMs: number;
  /** The longest lifetime among the keys of each generation, unless that is `KEY_LIFETIME_MS`. */
  lifetimeMs?: number;
  readonly previousLifetimeMs?: number;
}

/** What tells a repetition of a command from another use of the same key. */
export interface KeyUse {
  /** Null for a key of format 5, which matches any argument. */
  readonly argumentDigest: number | null;
  readonly sequence?: number | undefined;
}

/** Returns the key under which the table stores the reply to a call. Each command has its own keys. */
export function tableKeyOf(text: string, key: string): string {
  return `${operationOf(text)} ${key}`;
}

/** Returns a hash of the argument in the text of a call. The order of an object's properties does not count. */
export function argumentDigestOf(text: string): number {
  try {
    return digestOf(deserialize(argumentOf(text))).hash;
  } catch {
    // The command will fail for the same reason.
    return hashOfText(text) >>> 0;
  }
}

export function storedReplyOf({ kind, text }: Reply, { argumentDigest, sequence }: KeyUse): string {
  const digest = argumentDigest === null ? "" : `:${argumentDigest}`;
  return `${kind}${digest}${sequence === undefined ? "" : `:${sequence}`} ${text}`;
}

interface StoredReply extends Reply {
  readonly digest: string | undefined;
  readonly sequence: number;
}

function parseStored(stored: string): StoredReply {
  const space = stored.indexOf(" ");
  const [kind, digest, sequence = 0] = stored.slice(0, space).split(":");
  return { kind: kind as Reply["kind"], digest, sequence: Number(sequence), text: stored.slice(space + 1) };
}

/** Returns null if the key is new, or has been used only with lower sequence numbers. */
function find(table: ReplyTable | undefined, key: string, sequence = 0): StoredReply | null {
  const stored = table?.current.get(key) ?? table?.previous.get(key);
  const parsed = stored === undefined ? null : parseStored(stored);
  return parsed !== null && parsed.sequence >= sequence ? parsed : null;
}

/** Returns true if a command with this key would not run. */
export function hasKey(table: ReplyTable | undefined, key: string, sequence?: number): boolean {
  return find(table, key, sequence) !== null;
}

/** Returns the reply to a command that repeats a key, or null if the command must run. */
export function recall(table: ReplyTable | undefined, key: string, use: KeyUse): Reply | null {
  const found = find(table, key, use.sequence);
  if (found === null) return null;
  const { digest, sequence, ...reply } = found;
  if (sequence > (use.sequence ?? 0)) return SUPERSEDED;
  return digest === undefined || Number(digest) === use.argumentDigest ? reply : OTHER_ARGUMENT;
}

/** Returns the reply to a command with an idempotency key, or null if the command must run. */
export function replyWithoutRunning(
  { replies, nowMs }: { readonly replies?: ReplyTable | undefined; readonly nowMs: number },
  key: string,
  use: KeyUse,
  { firstSentMs, keyLifetimeMs }: RequestOptions,
): Reply | null {
  const known = recall(replies, key, use);
  if (known !== null) return known;
  // The client checks this too, but its clock may have stood still while its machine was paused.
  if (firstSentMs !== undefined && nowMs - firstSentMs > retryWindowOf(keyLifetimeMs)) return RETRY_TOO_LATE;
  return isFull(replies) ? TABLE_FULL : null;
}

export function isFull(table: ReplyTable | undefined): boolean {
  return table !== undefined && table.bytes >= GENERATION_BYTES_MAX;
}

interface ReplyCosts {
  readonly replyBytes?: number;
  readonly lifetimeMs?: number | undefined;
}

/** Adds the result of `storedReplyOf` to the table, and returns the table. */
export function remember(
  table: ReplyTable | undefined,
  key: string,
  stored: string,
  { replyBytes = replyBytesOf(stored), lifetimeMs = KEY_LIFETIME_MS }: ReplyCosts = {},
): ReplyTable {
  const result: ReplyTable = table ?? { current: new Map(), previous: new Map(), bytes: 0, ageMs: 0 };
  const longestMs = result.current.size === 0 ? lifetimeMs : Math.max(lifetimeMs, lifetimeOf(result));
  if (longestMs !== lifetimeOf(result)) result.lifetimeMs = longestMs;
  const replaced = result.current.get(key);
  result.current.set(key, stored);
  result.bytes += replyBytes + (replaced === undefined ? KEY_BYTES + key.length : -replyBytesOf(replaced));
  return result;
}

function lifetimeOf({ lifetimeMs = KEY_LIFETIME_MS }: ReplyTable): number {
  return lifetimeMs;
}

/** Returns how long the current generation lasts. */
function periodOf(table: ReplyTable): number {
  return Math.max(
    lifetimeOf(table),
    table.previous.size > 0 ? (table.previousLifetimeMs ?? KEY_LIFETIME_MS) : 0,
  );
}

/** Computes the size of the current generation anew. */
export function recount(table: ReplyTable): ReplyTable {
  table.bytes = 0;
  for (const [key, stored] of table.current) table.bytes += KEY_BYTES + key.length + replyBytesOf(stored);
  return table;
}

function replyBytesOf(stored: string): number {
  const { kind, text } = parseStored(stored);
  if (kind === "result") return text.length;
  return ERROR_BYTES + (kind === "thrown" ? ((deserialize(text) as ThrownError).data?.length ?? 0) : 0);
}

/** Returns the table after `elapsedMs`, which is the time since the previous entry, or undefined if it is empty. */
export function aged(table: ReplyTable, elapsedMs: number): ReplyTable | undefined {
  table.ageMs += elapsedMs;
  const periodMs = periodOf(table);
  if (table.ageMs < periodMs) return table;
  if (elapsedMs >= periodMs || table.current.size === 0) return undefined;
  const { current: previous, lifetimeMs } = table;
  const lifetimes = lifetimeMs !== undefined && { lifetimeMs, previousLifetimeMs: lifetimeMs };
  return { current: new Map(), previous, bytes: 0, ageMs: 0, ...lifetimes };
}

/** Returns a table with the keys of both tables. If both have a key, the reply of `first` is kept, unless the other has a higher sequence number. */
export function mergeTables(
  first: ReplyTable | undefined,
  other: ReplyTable | undefined,
): ReplyTable | undefined {
  if (first === undefined || other === undefined) return first ?? other;
  const isNewer = ([key, stored]: [string, string]) => !hasKey(first, key, parseStored(stored).sequence);
  const current = new Map([...first.current, ...other.current.entries().filter(isNewer)]);
  const previous = new Map(first.previous);
  // A lookup tries the current generation first.
  for (const [key, stored] of other.previous.entries().filter(isNewer))
    if (!other.current.has(key)) (current.has(key) ? current : previous).set(key, stored);
  const ageMs = Math.min(first.ageMs, other.ageMs);
  const lifetimeMs = Math.max(periodOf(first), periodOf(other));
  const lifetimes = lifetimeMs !== KEY_LIFETIME_MS && { lifetimeMs, previousLifetimeMs: lifetimeMs };
  // Both tables have the keys from before the partition, which must count only once.
  return recount({ current, previous, bytes: 0, ageMs, ...lifetimes });
}
