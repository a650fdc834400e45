/** State transfer: how a member that is behind, or has lost its copy, gets what it lacks from one that is in sync. */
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

/** Long chunks are cut at this length, so that a receiver on a slow link sees that its transfer is moving. */
const PART_BYTES = 256 * 1024;

/** Makes the messages of a transfer. It ends early when `isWanted` returns false. The last has what `chunks` returns. */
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

/** Returns the request for what a log lacks of the term `term`. */
export function fetchRequest(
  { log, appliedIndex, lastWrite }: Copy,
  term: TermEntry,
  transfer: IncomingTransfer,
): Fetch {
  // The election has shown that uncommitted entries of the same epoch were never acknowledged. Of others it has not.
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

/** Decides how a log that is in sync answers a request. */
export function transferHead({ log }: Copy, request: Fetch): TransferHead {
  const { index, digest, lastWrite } = request;
  const hasLastWrite = lastWrite === null || log.contains(lastWrite);
  const isFork = !hasLastWrite || (index >= log.startIndex && log.digestAt(index) !== digest);
  const holds = isFork || index < log.startIndex ? "snapshot" : "entries";
  return { holds, hasLastWrite, isFork, commitIndex: log.commitIndex };
}

/** Makes the messages that answer a request. Entries are those that the log has now; a later snapshot will do. */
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
  for (let at = 0; at < entries.length; ) {
    const fields: Uint8Array[] = [];
    for (let bytes = 0; bytes < PART_BYTES && at < entries.length; bytes += fields.at(-1)!.length)
      fields.push(encodeEntry(entries[at++]!));
    yield joinFields(fields);
  }
}

/** Collects a snapshot, or the entries after `index`. A snapshot is valid in any term, and entries only in `termId`. */
export class IncomingTransfer {
  head: TransferHead | null = null;
  snapshot: IncomingSnapshot | null = null;
  readonly entries: Entry[] = [];
  isComplete = false;
  /** The messages that the group delivered after the request. Null until then, and when they cannot be used. */
  held: { readonly sender: GroupMember; readonly message: Message }[] | null = null;
  #heldBytes = 0;
  #nextPart = 0;
  #unfinished: Uint8Array[] = [];

  /** @param movedMs the time of the latest progress: first the request, then each part */
  constructor(
    readonly id: number,
    readonly source: GroupMember,
    readonly termId: number,
    readonly index: number,
    public movedMs: number,
  ) {}

  /** @param maxBytes how much may be held. Beyond that the member has to ask again. */
  hold(sender: GroupMember, message: Message, length: number, maxBytes: number): void {
    this.#heldBytes += length;
    if (this.#heldBytes > maxBytes || this.head?.holds === "snapshot") this.held = null;
    this.held?.push({ sender, message });
  }

  /** @throws SyntaxError for a chunk that cannot be read */
  take({ number, ends, body }: Part, copy: Copy, nowMs: number): void {
    // Once a partition has lost a part, all later ones are ignored.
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
