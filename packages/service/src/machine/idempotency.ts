/**
 * The replies of the commands that had an idempotency key. The table is a part of the replicated state.
 *
 * The table has two generations. New replies go into the current one. Every `KEY_LIFETIME_MS` the previous generation
 * is dropped and the current one takes its place, so a reply is kept for at least one lifetime. It is kept for about two
 * at most, or up to three if entries are rare, because only an entry can start a generation. Only the time during which
 * a round is serving counts, so neither an outage nor a jump of the clocks expires a key.
 */
import { invalid } from "../protocol/invalid-argument.ts";
import {
  argumentOf,
  KEY_LIFETIME_MS,
  operationOf,
  type Reply,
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

export const TABLE_FULL: Reply = {
  kind: "full",
  text: `The service has stored ${GENERATION_BYTES_MAX / 2 ** 20} MiB of idempotency keys and their results within ${KEY_LIFETIME_MS / 60_000} minutes, which is the limit. Try again later, return smaller results, or use keys only for commands that must not be repeated.`,
};

export interface ReplyTable {
  /** For each key, the kind of its reply, a colon, the digest of the argument, a space, and the reply's text. */
  readonly current: Map<string, string>;
  readonly previous: Map<string, string>;
  /** The size and the age of the current generation. */
  bytes: number;
  ageMs: number;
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

/** @param argumentDigest null for a key of format 5, which matches any argument */
export function storedReplyOf({ kind, text }: Reply, argumentDigest: number | null): string {
  return `${kind}${argumentDigest === null ? "" : `:${argumentDigest}`} ${text}`;
}

function parseStored(stored: string): Reply & { readonly digest: string | undefined } {
  const space = stored.indexOf(" ");
  const [kind, digest] = stored.slice(0, space).split(":");
  return { kind: kind as Reply["kind"], digest, text: stored.slice(space + 1) };
}

export function hasKey(table: ReplyTable | undefined, key: string): boolean {
  return table !== undefined && (table.current.has(key) || table.previous.has(key));
}

/** Returns the reply to a command that repeats a key, or null if the key is new. */
export function recall(table: ReplyTable | undefined, key: string, argumentDigest: number): Reply | null {
  const stored = table?.current.get(key) ?? table?.previous.get(key);
  if (stored === undefined) return null;
  const { digest, ...reply } = parseStored(stored);
  return digest === undefined || Number(digest) === argumentDigest ? reply : OTHER_ARGUMENT;
}

export function isFull(table: ReplyTable | undefined): boolean {
  return table !== undefined && table.bytes >= GENERATION_BYTES_MAX;
}

/** Adds the result of `storedReplyOf` to the table, and returns the table. */
export function remember(
  table: ReplyTable | undefined,
  key: string,
  stored: string,
  replyBytes = replyBytesOf(stored),
): ReplyTable {
  const result = table ?? { current: new Map(), previous: new Map(), bytes: 0, ageMs: 0 };
  result.current.set(key, stored);
  result.bytes += KEY_BYTES + key.length + replyBytes;
  return result;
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
  if (table.ageMs < KEY_LIFETIME_MS) return table;
  if (elapsedMs >= KEY_LIFETIME_MS || table.current.size === 0) return undefined;
  return { current: new Map(), previous: table.current, bytes: 0, ageMs: 0 };
}

/** Returns a table with the keys of both tables. If both have a key, the reply of `first` is kept. */
export function mergeTables(
  first: ReplyTable | undefined,
  other: ReplyTable | undefined,
): ReplyTable | undefined {
  if (first === undefined || other === undefined) return first ?? other;
  const generation = (name: "current" | "previous") =>
    new Map([...first[name], ...[...other[name]].filter(([key]) => !hasKey(first, key))]);
  const ageMs = Math.min(first.ageMs, other.ageMs);
  // Both tables have the keys from before the partition, which must count only once.
  return recount({ current: generation("current"), previous: generation("previous"), bytes: 0, ageMs });
}
