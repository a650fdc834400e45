/**
 * State transfer: how a member that is behind, or has lost its copy, catches up from a member that is in sync.
 *
 * The problem: the other members keep appending entries while the transfer runs, and the source may already have
 * dropped the oldest entries that the receiver needs.
 *
 * The approach: the receiver multicasts a `fetch` request, which has a fixed place in the ring's total order. The
 * source sends its log entries up to that place. Meanwhile the receiver buffers every message that is delivered after
 * the request, and replays those messages when the transfer is complete. If the source no longer has the entries, it
 * sends a snapshot instead, and the receiver then sends a second request for the entries after the snapshot.
 *
 * Example: node 3 returns with entries committed up to index 100. Its request is delivered when the log of node 1 ends
 * at index 150, so node 1 sends entries 101 to 150. Two `commands` messages arrive during the transfer. Node 3 appends
 * the 50 entries, replays the two messages as entries 151 and 152, and is in sync.
 */
import type { Copy, IncomingSnapshot } from "./copy.ts";
import { joinFields, splitFields } from "./fields.ts";
import type { GroupMember } from "./host.ts";
import { type Entry, isWrite, type TermEntry } from "./log.ts";
import {
  decodeEntry,
  ENDS,
  encodeEntry,
  encodeMessage,
  type Fetch,
  type Message,
  type Part,
  parseSnapshotHead,
  parseTransferHead,
  type TransferHead,
} from "./messages.ts";

/**
 * The maximum size of the data in one transfer message. Longer chunks are split, so that a receiver on a slow link sees
 * progress and does not time out.
 */
const PART_BYTES = 256 * 1024;
/**
 * A member without a copy replays a log of up to this size. For a longer log it gets a snapshot, because a store with a
 * few keys can have a history of 100,000 writes.
 */
const REPLAY_BYTES = 64 * 1024;

/**
 * Yields the encoded `part` messages of a state transfer: the head, then the chunks, and finally the return value of
 * the `chunks` generator. Stops early if `isWanted` returns false.
 */
function* transferMessages(
  transfer: number,
  head: TransferHead,
  chunks: Generator<Uint8Array, Uint8Array | undefined, undefined>,
  isWanted: () => boolean,
): Generator<Uint8Array, void, undefined> {
  let number = 0;
  const part = (ends: Part["ends"], body: Uint8Array) =>
    encodeMessage({ kind: "part", transfer, number: number++, ends, body });
  function* partsOf(bytes: Uint8Array, ends: Part["ends"]) {
    let at = 0;
    for (; at + PART_BYTES < bytes.length; at += PART_BYTES)
      yield part(ENDS.nothing, bytes.subarray(at, at + PART_BYTES));
    yield part(ends, bytes.subarray(at));
  }
  yield part(ENDS.chunk, Buffer.from(JSON.stringify(head)));
  let lastBody: Uint8Array | undefined;
  function* remembered() {
    lastBody = yield* chunks;
  }
  for (const bytes of remembered()) {
    for (const message of partsOf(bytes, ENDS.chunk)) {
      if (!isWanted()) return;
      yield message;
    }
  }
  yield* partsOf(lastBody ?? new Uint8Array(0), ENDS.transfer);
}

/**
 * Builds the `fetch` request with which this member asks the transfer's source for the missing part of the log of
 * `term`.
 */
export function fetchRequest(
  { log, appliedIndex, lastWrite }: Copy,
  term: TermEntry,
  transfer: IncomingTransfer,
): Fetch {
  // Find the last write that may have been acknowledged. Within one epoch, the election has proved that an uncommitted
  // entry which the new log lacks was never acknowledged. The election proves nothing about the entries of a different
  // epoch.
  let index = log.lastTerm?.epoch === term.epoch ? log.commitIndex : log.lastIndex;
  while (index > appliedIndex && !isWrite(log.at(index))) index--;
  return {
    kind: "fetch",
    termId: term.id,
    transfer: transfer.id,
    source: transfer.source.status!.id,
    index: transfer.index,
    digest: log.digestAt(transfer.index)!,
    lastWrite: index > appliedIndex ? log.positionOf(index) : lastWrite,
  };
}

/**
 * Decides whether a member that is in sync answers a `fetch` request with log entries or with a snapshot, and whether
 * the requester's log has diverged.
 */
export function transferHead({ log, appliedIndex }: Copy, request: Fetch): TransferHead {
  const { index, digest, lastWrite } = request;
  const hasLastWrite = lastWrite === null || log.contains(lastWrite);
  const isFork = !hasLastWrite || (index >= log.startIndex && log.digestAt(index) !== digest);
  const skipsHistory = index === 0 && appliedIndex > 0 && log.bytes > REPLAY_BYTES;
  const holds = isFork || index < log.startIndex || skipsHistory ? "snapshot" : "entries";
  return { holds, hasLastWrite, isFork, commitIndex: log.commitIndex };
}

/**
 * Returns the messages that answer a `fetch` request. Log entries are captured immediately, because they must end
 * exactly where the request was delivered. A snapshot is read lazily, because a snapshot of a later state is just as
 * useful.
 */
export function answer(
  copy: Copy,
  request: Fetch,
  head: TransferHead,
  isWanted: () => boolean,
  reached: (index: number) => void = () => undefined,
) {
  const chunks =
    head.holds === "entries" ? chunksOf(copy.log.entriesAfter(request.index)) : copy.snapshot(reached);
  return transferMessages(request.transfer, head, chunks, isWanted);
}

function* chunksOf(entries: readonly Entry[]): Generator<Uint8Array, undefined, undefined> {
  for (let at = 0; at < entries.length;) {
    const fields: Uint8Array[] = [];
    for (let bytes = 0; bytes < PART_BYTES && at < entries.length; bytes += fields.at(-1)!.length)
      fields.push(encodeEntry(entries[at++]!));
    yield joinFields(fields);
  }
}

/**
 * The receiving side of a state transfer, which collects either a snapshot or the log entries after `index`. A snapshot
 * remains valid in later terms, but the entries are valid only in the term `termId`.
 */
export class IncomingTransfer {
  head: TransferHead | null = null;
  snapshot: IncomingSnapshot | null = null;
  readonly entries: Entry[] = [];
  isComplete = false;
  /**
   * The messages that the ring has delivered since this member's `fetch` request, to be replayed after the transfer.
   * Null until the request is delivered. Also null if the buffer has overflowed, or if the transfer is a snapshot.
   */
  held: { readonly sender: GroupMember; readonly message: Message }[] | null = null;
  #heldBytes = 0;
  #nextPart = 0;
  #unfinished: Uint8Array[] = [];

  /**
   * @param movedMs the monotonic time of the transfer's latest progress: initially the time of the request, and then
   *   the arrival of the latest part
   */
  constructor(
    readonly id: number,
    readonly source: GroupMember,
    readonly termId: number,
    readonly index: number,
    public movedMs: number,
  ) {}

  /**
   * Buffers a message that was delivered during the transfer, so that it can be replayed afterwards.
   * @param maxBytes the limit for the buffer. If the limit is exceeded, the buffer is dropped, and the member has to
   *   request another transfer.
   */
  hold(sender: GroupMember, message: Message, length: number, maxBytes: number): void {
    this.#heldBytes += length;
    if (this.#heldBytes > maxBytes || this.head?.holds === "snapshot") this.held = null;
    this.held?.push({ sender, message });
  }

  /**
   * Processes the next part of the transfer, and sets `isComplete` after the last part.
   * @throws SyntaxError if a chunk is invalid
   */
  take({ number, ends, body }: Part, copy: Copy, nowMs: number): void {
    // If a part was lost in a partition, all later parts are ignored, and the transfer eventually times out.
    if (number !== this.#nextPart || this.isComplete) return;
    this.#nextPart++;
    this.movedMs = nowMs;
    if (ends === ENDS.nothing) this.#unfinished.push(body);
    else if (ends === ENDS.transfer) {
      if (this.snapshot !== null)
        this.snapshot.head = parseSnapshotHead(Buffer.concat([...this.#unfinished, body]));
      this.isComplete = this.head?.holds === "entries" || this.snapshot !== null;
    } else {
      const chunk = Buffer.concat([...this.#unfinished.splice(0), body]);
      if (this.head === null) this.head = parseTransferHead(chunk);
      else if (this.head.holds === "entries")
        for (const field of splitFields(chunk)!) this.entries.push(decodeEntry(field));
      else if (this.snapshot === null) this.snapshot = copy.openSnapshot(chunk);
      else this.snapshot.add(chunk);
    }
  }
}
