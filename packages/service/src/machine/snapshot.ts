import type { Caller } from "../definition/definition.ts";
import { STRING_CHARACTERS_MAX } from "../node-library.ts";
import { compress, decompress } from "../protocol/compression.ts";
import type { Piece } from "../protocol/messages.ts";
import { describeThrown } from "../protocol/requests.ts";
import { BATCHES, type Batch, isPackedBatches } from "../protocol/transfer-lines.ts";
import { SliceReader, writeSlices } from "../values/state-slices.ts";
import type { ReplyTable } from "./idempotency.ts";
import type { KnownMembers } from "./known-members.ts";
import { type TimerQueue, upgradeTimerQueue } from "./timer-queue.ts";

/**
 * Everything that is replicated: the state that the service's author defines, and the state machine's own bookkeeping.
 */
export interface Snapshot {
  /** The author's state, which is guarded; see transaction.ts. */
  state: object;
  version: number;
  nowMs: number;
  /** The callers that have run a command, and for which `callerLeft` has not run since. */
  readonly callers: Set<Caller>;
  readonly timers: TimerQueue;
  /** The members that `membersChanged` has reported to the state. Undefined until that function has run. */
  knownMembers?: KnownMembers;
  /** The replies for idempotency keys. Undefined while there are none. */
  replies?: ReplyTable | undefined;
}

/**
 * Returns the values that must be equal on all members. The order of the timers in their heap may differ, and so may
 * the messages of stored errors if the nodes run different versions of Node.
 */
export function comparedPartOf({ state, version, nowMs, callers, timers, knownMembers }: Snapshot): object {
  return { state, version, nowMs, callers, timers: timers.byKey, knownMembers };
}

/**
 * Serializes a snapshot or a part of one, and yields one line at a time. The slices are compressed, because the ring takes longer to
 * carry a state than the nodes take to write and read it.
 *
 * @throws TypeError for a value that cannot be serialized
 */
export function* writeLines(snapshot: unknown): Generator<string, undefined, undefined> {
  for (const slice of writeSlices(snapshot)) yield compress(slice);
}

/** Builds a snapshot from its pieces. */
export class PieceReader {
  readonly #slices = new SliceReader("state" satisfies keyof Snapshot);
  /** The snapshot, once all its slices have been read. */
  #snapshot: Snapshot | null = null;
  #line = "";
  #failure: string | null = null;

  /** @param replay applies a batch to the snapshot */
  constructor(readonly replay: (snapshot: Snapshot, batch: Batch) => void) {}

  read({ text }: Piece): void {
    if (this.#failure !== null) return;
    this.#line += text;
    if (!text.endsWith("\n")) return;
    const hasBatches = isPackedBatches(this.#line);
    try {
      const json = decompress(this.#line.slice(hasBatches ? BATCHES.length : 0), STRING_CHARACTERS_MAX);
      this.#line = "";
      if (!hasBatches) this.#slices.read(json);
      else for (const batch of json.split("\n")) this.replay(this.#finishSlices(), JSON.parse(batch));
    } catch (error) {
      this.#failure = describeThrown(error).message;
    }
  }

  /**
   * Returns the snapshot with all batches applied, after the last piece has been read.
   *
   * @throws Error if the pieces were malformed or incomplete
   */
  finish(): Snapshot {
    if (this.#failure !== null) throw new Error(`a state cannot be read: ${this.#failure}`);
    return this.#finishSlices();
  }

  #finishSlices(): Snapshot {
    if (this.#snapshot !== null) return this.#snapshot;
    const snapshot = this.#slices.finish() as Snapshot | undefined;
    if (!(snapshot?.callers instanceof Set))
      throw new Error("a state cannot be read: the data is incomplete");
    this.#snapshot = { ...snapshot, timers: upgradeTimerQueue(snapshot.timers) };
    return this.#snapshot;
  }
}
