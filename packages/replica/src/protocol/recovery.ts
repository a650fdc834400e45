/** State transfer: how a member that is behind, or has lost its copy, gets what it lacks from one that is in sync. */
import type { Application, IncomingSnapshot } from "./application.ts";
import type { Copy } from "./copy.ts";
import type { GroupMember } from "./host.ts";
import { type Entry, isWrite, type TermEntry } from "./log.ts";
import {
  bytesOf,
  ENDS,
  encodeMessage,
  type Fetch,
  type Message,
  type Part,
  parseEntry,
  parseTransferHead,
  type TransferHead,
  textOf,
} from "./messages.ts";
import { readChunk, writeChunks } from "./snapshot.ts";

/** Long chunks are cut at this length, so that a receiver on a slow link sees that its transfer is moving. */
const PART_BYTES = 256 * 1024;
/** Messages that arrive during a transfer of entries are held up to this many bytes. */
const HELD_BYTES = 256 * 1024 * 1024;

/** Makes the messages of a transfer. It ends early when `isWanted` returns false. */
function* transferMessages(
  transfer: number,
  head: TransferHead,
  chunks: Iterable<string>,
  isWanted: () => boolean,
): Generator<Uint8Array, void, undefined> {
  let number = 0;
  const part = (ends: Part["ends"], body: Uint8Array) =>
    encodeMessage({ kind: "part", transfer, number: number++, ends, body });
  yield part(ENDS.chunk, bytesOf(JSON.stringify(head)));
  for (const chunk of chunks) {
    const bytes = bytesOf(chunk);
    for (let at = 0; at < bytes.length; at += PART_BYTES) {
      if (!isWanted()) return;
      yield part(
        at + PART_BYTES < bytes.length ? ENDS.nothing : ENDS.chunk,
        bytes.subarray(at, at + PART_BYTES),
      );
    }
  }
  yield part(ENDS.transfer, new Uint8Array(0));
}

/** Returns the request for what a log lacks of the term `term`. */
export function fetchRequest(
  { log, application }: Copy,
  term: TermEntry,
  transfer: IncomingTransfer,
  needsSnapshot: boolean,
): Fetch {
  // The election has shown that uncommitted entries of the same epoch were never acknowledged. Of others it has not.
  let index = log.lastTerm?.epoch === term.epoch ? log.commitIndex : log.lastIndex;
  while (index > application.appliedIndex && !isWrite(log.at(index))) index--;
  return {
    kind: "fetch",
    termId: term.id,
    transfer: transfer.id,
    source: transfer.source.status!.id,
    index: transfer.index,
    digest: log.digestAt(transfer.index)!,
    needsSnapshot,
    lastWrite: index > application.appliedIndex ? log.positionOf(index) : application.lastWrite,
  };
}

/** Decides how a log that is in sync answers a request. */
export function transferHead({ log, application }: Copy, request: Fetch): TransferHead {
  const { index, digest, lastWrite, needsSnapshot } = request;
  const hasLastWrite = lastWrite === null || log.contains(lastWrite);
  const isFork = !hasLastWrite || (index >= log.startIndex && log.digestAt(index) !== digest);
  // A new member may lack the state machine for the oldest entries, so it does not replay them.
  const prefersSnapshot = (needsSnapshot || index === 0) && application.appliedIndex > 0;
  const holds = isFork || prefersSnapshot || index < log.startIndex ? "snapshot" : "entries";
  return { holds, hasLastWrite, isFork, commitIndex: log.commitIndex };
}

/** Makes the messages that answer a request, with the contents of the copy as they are when the first is read. */
export function* answer(
  copy: Copy,
  request: Fetch,
  head: TransferHead,
  isWanted: () => boolean,
): Generator<Uint8Array, void, undefined> {
  const messages = (chunks: Iterable<string>) => transferMessages(request.transfer, head, chunks, isWanted);
  if (head.holds === "entries") yield* messages(writeChunks(copy.log.entriesAfter(request.index), JSON));
  else yield* copy.readSnapshot(messages);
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

  hold(sender: GroupMember, message: Message, length: number): void {
    this.#heldBytes += length;
    if (this.#heldBytes > HELD_BYTES || this.head?.holds === "snapshot") this.held = null;
    this.held?.push({ sender, message });
  }

  /** @throws SyntaxError, or an error of the serializer, for a chunk that cannot be read; CsError CS_ERR_VERSION */
  take({ number, ends, body }: Part, application: Application<unknown>, nowMs: number): void {
    // Once a partition has lost a part, all later ones are ignored.
    if (number !== this.#nextPart || this.isComplete) return;
    this.#nextPart++;
    this.movedMs = nowMs;
    if (ends === ENDS.nothing) this.#unfinished.push(Uint8Array.from(body));
    else if (ends === ENDS.transfer)
      this.isComplete = this.head?.holds === "entries" || this.snapshot !== null;
    else {
      const chunk =
        this.#unfinished.length === 0 ? body : Buffer.concat([...this.#unfinished.splice(0), body]);
      if (this.head === null) this.head = parseTransferHead(textOf(chunk));
      else if (this.head.holds === "entries") readChunk(chunk, { parse: parseEntry }, this.entries);
      else if (this.snapshot === null) this.snapshot = application.openSnapshot(chunk);
      else this.snapshot.add(chunk);
    }
  }
}
