/**
 * The record of one entry: what the entry has changed, and a hash of everything that the service's code has decided.
 *
 * Besides the author's state, an entry changes the state machine's own bookkeeping. Those steps have the number 0. A
 * running node and a node that loads its journal apply them with the same function.
 */
import type { Caller } from "../../definition/definition.ts";
import { STRING_CHARACTERS_MAX } from "../../node-library.ts";
import type { Member } from "../../protocol/caller.ts";
import { compress, decompress } from "../../protocol/compression.ts";
import type { Entry, StoredEntry } from "../../protocol/entry.ts";
import type { Effects } from "../../protocol/tasks.ts";
import { mix } from "../../values/hash.ts";
import { changeLog, type LogChange } from "../consumers/event-log.ts";
import { aged, remember } from "../idempotency.ts";
import type { Snapshot } from "../snapshot.ts";
import { advanceServingTime, cancelTimer, setTimer } from "../timer-queue.ts";
import type { ChangeReader } from "./change-reader.ts";
import type { Step } from "./change-writer.ts";

const BOOKKEEPING = 0;
/** Longer records are compressed, because the ring's thread has to read them and to write them. */
const PLAIN_CHARACTERS_MAX = 256 * 1024;

type Bookkeeping =
  | LogChange
  | [verb: "timer", key: string, atMs: number, text: string, caller: Caller, pauses?: true]
  | [verb: "cancel", key: string]
  | [verb: "left", caller: Caller]
  | [verb: "members", members: readonly Member[]]
  | [verb: "reply", key: string, stored: string, lifetimeMs?: number];

export class EntryRecord {
  readonly steps: Step[] = [];
  hash = 0;
  /** Is extended like `hash`, but its user may set it, to hash a part of the entry. */
  partHash = 0;
  #consumerChange: Effects["consumerChange"];

  constructor(private readonly snapshot: Snapshot) {}

  /** Changes the bookkeeping, and records the change. */
  keep(...change: Bookkeeping): void {
    if (applyBookkeeping(this.snapshot, change) && this.#consumerChange !== "news")
      this.#consumerChange = change[0] === "acknowledged" ? "progress" : "news";
    this.steps.push([BOOKKEEPING, ...change] as Step);
  }

  /** Adds the hash of something that must be equal on all members. A function that has done nothing adds nothing. */
  count(hash: number): void {
    if (hash === 0) return;
    this.hash = mix(this.hash, hash);
    this.partHash = mix(this.partHash, hash);
  }

  /** Adds the hash and the steps to an entry's effects. The steps are JSON, in the form of `StoredEntry.changes`. */
  addTo(effects: Effects): void {
    effects.hash = this.hash;
    if (this.#consumerChange !== undefined) effects.consumerChange ??= this.#consumerChange;
    if (this.steps.length === 0) return;
    const json = JSON.stringify(this.steps);
    if (json.length <= PLAIN_CHARACTERS_MAX) effects.changes = json;
    else {
      effects.changes = `"${compress(json)}"`;
      effects.recordCharacters = json.length;
    }
  }
}

/** Makes the changes that follow from the entry itself, and that its record therefore omits. */
export function beginEntry(snapshot: Snapshot, { type, nowMs }: Pick<Entry, "type" | "nowMs">): void {
  const elapsedMs = Math.max(0, nowMs - snapshot.nowMs);
  snapshot.nowMs += elapsedMs;
  if (type === "start") return;
  advanceServingTime(snapshot.timers, elapsedMs);
  if (snapshot.replies !== undefined) snapshot.replies = aged(snapshot.replies, elapsedMs);
}

/** Applies an entry of a journal to a snapshot that is being loaded. Returns the characters that it has decompressed. */
export function loadEntry(snapshot: Snapshot, entry: StoredEntry, reader: () => ChangeReader): number {
  const { changes = [] } = entry;
  const json = typeof changes === "string" ? decompress(changes, STRING_CHARACTERS_MAX) : null;
  const steps = (json === null ? changes : JSON.parse(json)) as Step[];
  beginEntry(snapshot, entry);
  if (entry.type === "command") snapshot.callers.add(entry.caller!);
  for (const step of steps)
    if (step[0] === BOOKKEEPING) applyBookkeeping(snapshot, step.slice(1) as Bookkeeping);
  const ofState = steps.filter((step) => step[0] !== BOOKKEEPING);
  if (ofState.length > 0) reader().read(ofState);
  return json?.length ?? 0;
}

/** Returns true if the change concerns the consumers. */
function applyBookkeeping(snapshot: Snapshot, change: Bookkeeping): boolean {
  switch (change[0]) {
    case "timer": {
      const [, key, atMs, text, caller, pauses] = change;
      setTimer(snapshot.timers, { key, atMs, text, caller, ...(pauses && { pauses }) });
      break;
    }
    case "cancel":
      cancelTimer(snapshot.timers, change[1]);
      break;
    case "left":
      snapshot.callers.delete(change[1]);
      break;
    case "members":
      snapshot.knownMembers = { toSomePart: change[1], toAllParts: change[1] };
      break;
    case "reply":
      snapshot.replies = remember(snapshot.replies, change[1], change[2], { lifetimeMs: change[3] });
      break;
    case "event":
    case "holder":
    case "acknowledged":
    case "removed":
      snapshot.eventLog = changeLog(snapshot.eventLog, change);
      return true;
    default:
      throw new RangeError(`a record has the unknown verb "${change[0]}"`);
  }
  return false;
}
