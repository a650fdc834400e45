/**
 * The replies of the commands that had an idempotency key. The table is a part of the replicated state.
 *
 * The table has two generations. New replies go into the current one. Every `KEY_LIFETIME_MS` the previous generation
 * is dropped and the current one takes its place, so a reply is kept for at least one lifetime. It is kept for about two
 * at most, or up to three if entries are rare, because only an entry can start a generation. Only the time during which
 * a round is serving counts, so neither an outage nor a jump of the clocks expires a key.
 */
import { KEY_LIFETIME_MS, operationOf, type Reply } from "../protocol/requests.ts";

/** When the current generation has this size, commands with new keys are refused. No key is dropped early. */
const GENERATION_BYTES_MAX = 64 * 1024 * 1024;
/** The size that a key counts in addition to its own text and that of its reply. */
const KEY_BYTES = 64;

export const TABLE_FULL: Reply = {
  kind: "full",
  text: `The service has stored ${GENERATION_BYTES_MAX / 2 ** 20} MiB of idempotency keys and their results within ${KEY_LIFETIME_MS / 60_000} minutes, which is the limit. Try again later, return smaller results, or use keys only for commands that must not be repeated.`,
};

export interface ReplyTable {
  /** For each key, the kind of its reply, a space, and the reply's text. */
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

export function recall(table: ReplyTable | undefined, key: string): Reply | null {
  const stored = table?.current.get(key) ?? table?.previous.get(key);
  if (stored === undefined) return null;
  const space = stored.indexOf(" ");
  return { kind: stored.slice(0, space) as Reply["kind"], text: stored.slice(space + 1) };
}

export function isFull(table: ReplyTable | undefined): boolean {
  return table !== undefined && table.bytes >= GENERATION_BYTES_MAX;
}

/** Adds a reply to the table, and returns the table. */
export function remember(table: ReplyTable | undefined, key: string, { kind, text }: Reply): ReplyTable {
  const result = table ?? { current: new Map(), previous: new Map(), bytes: 0, ageMs: 0 };
  const stored = `${kind} ${text}`;
  result.current.set(key, stored);
  result.bytes += bytesOf(key, stored);
  return result;
}

function bytesOf(key: string, stored: string): number {
  return KEY_BYTES + key.length + stored.length;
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
    new Map([...first[name], ...[...other[name]].filter(([key]) => recall(first, key) === null)]);
  const current = generation("current");
  // Both tables have the keys from before the partition, which must count only once.
  let bytes = 0;
  for (const [key, stored] of current) bytes += bytesOf(key, stored);
  return { current, previous: generation("previous"), bytes, ageMs: Math.min(first.ageMs, other.ageMs) };
}
