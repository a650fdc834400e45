/**
 * Every kind of message beside the ring, with the byte that begins it (spec totem 2.11).
 * - `isAnswered`: a datagram of this kind makes its receiver send another, so their rate is limited
 * - `isFromAnyone`: it is accepted from nodes that are not listed
 *
 * The codes 16 and 17 belong to replay protection, which the transport handles (spec replay 5).
 */
const DATAGRAM_KINDS = {
  echo: { code: 1, isAnswered: true, isFromAnyone: false },
  echoReply: { code: 2, isAnswered: false, isFromAnyone: false },
  offer: { code: 3, isAnswered: true, isFromAnyone: false },
  decline: { code: 4, isAnswered: false, isFromAnyone: false },
  announcement: { code: 5, isAnswered: false, isFromAnyone: true },
} as const;
const BLOB_KINDS = {
  report: { code: 6, chunksMax: 60 },
  configuration: { code: 7, chunksMax: 400 },
  history: { code: 8, chunksMax: 60 },
} as const;

/** The first byte of an announcement, which replay protection has to recognize (spec replay 5). */
export const ANNOUNCEMENT_CODE = DATAGRAM_KINDS.announcement.code;

/** A message that fits into one packet, and may be lost. */
export type DatagramKind = "echo" | "echoReply" | "offer" | "decline" | "announcement";
/** Bytes that a node fetches from another, in chunks and with retries. */
export type BlobKind = "report" | "configuration" | "history";

/** `kind u8 | id u32 | index u16 | count u16`. The count is 0 in a request, and that of all chunks in a chunk. */
const HEADER_BYTES = 9;
/** With headers and encryption, a chunk fits into the smallest MTU of IPv6. */
const CHUNK_BYTES = 1000;
/** The chunks that one request gets, so that the answers of many nodes fit into the socket's buffer. */
const WINDOW_CHUNKS = 8;
const REQUEST_INTERVAL_MS = 200;
/** A fetch fails when this many requests in a row have brought no new chunk. */
const REQUESTS_MAX = 25;
/** The limits on what one node can make this one do in a second, for example with replayed packets. */
const ANSWERS_PER_SECOND = 200;
const BLOBS_PER_SECOND = 4;

/** What the channel uses of its ring member. */
export interface ChannelHost {
  /** The longest datagram, with its kind. */
  readonly datagramBytes: number;
  /** Milliseconds of a monotonic clock. */
  now(): number;
  /** Returns a function that cancels the timer. */
  setTimer(delayMs: number, task: () => void): () => void;
  /** Returns a random integer in 0..limit-1. */
  random(limit: number): number;
  /** Whether a node is another configured one. */
  isPeer(nodeId: number): boolean;
  /** Sends a datagram to a node, or to all others if `nodeId` is null. */
  send(nodeId: number | null, datagram: Uint8Array): void;
}

/** A blob that is being fetched. */
export interface BlobFetch {
  /** Whether any part of it has arrived. */
  readonly hasBegun: boolean;
  /** Ends the fetch without a result. */
  cancel(): void;
}

interface Transfer {
  readonly nodeId: number;
  readonly kind: BlobKind;
  readonly done: (blob: Uint8Array | null) => void;
  readonly chunks: Uint8Array[];
  /** The number of chunks, or 0 until the first has arrived. */
  count: number;
  /** The index that the latest request named. */
  requested: number;
  fruitlessRequests: number;
  cancelTimer: () => void;
}

interface Source {
  readonly make: (done: (blob: Uint8Array) => void) => void;
  /** What each node has last asked for. Its blob is null while it is being made. */
  readonly copies: Map<number, { readonly id: number; blob: Uint8Array | null }>;
}

/**
 * The channel beside the ring. Its messages reach configured nodes in other rings, and pass while the ring stands still.
 * They are encrypted like the ring's packets, and a node that runs C Corosync ignores them.
 */
export class OutOfBandChannel {
  readonly #host: ChannelHost;
  readonly #handlers = new Map<
    DatagramKind,
    (nodeId: number, payload: Uint8Array, address: string) => void
  >();
  readonly #sources = new Map<BlobKind, Source>();
  readonly #transfers = new Map<number, Transfer>();
  /** What each node has made this one do in the present second. */
  readonly #usage = new Map<number, { answers: number; blobs: number }>();
  #secondEndMs = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(host: ChannelHost) {
    this.#host = host;
  }

  /** The longest payload of a datagram. */
  get payloadBytes(): number {
    return this.#host.datagramBytes - 1;
  }

  /** Sets the one handler of a kind. The payload is valid only during its call. */
  on(kind: DatagramKind, handler: (nodeId: number, payload: Uint8Array, address: string) => void): void {
    this.#handlers.set(kind, handler);
  }

  /** Sends a datagram to a node, or to all others if `nodeId` is null. */
  send(nodeId: number | null, kind: DatagramKind, payload: Uint8Array): void {
    const datagram = new Uint8Array(1 + payload.length);
    datagram[0] = DATAGRAM_KINDS[kind].code;
    datagram.set(payload, 1);
    if (!this.#closed) this.#host.send(nodeId, datagram);
  }

  /**
   * Lets other nodes fetch a blob, and forgets the blobs of this kind that they were fetching. `make` is called once
   * for each fetch. It refuses by not calling `done`.
   */
  serve(kind: BlobKind, make: (done: (blob: Uint8Array) => void) => void): void {
    this.#sources.set(kind, { make, copies: new Map() });
  }

  /**
   * Fetches a blob. `done` gets null if the transfer makes no progress for 5 s. A node serves one blob of a kind to
   * another at a time, so end one fetch before the next.
   */
  fetch(nodeId: number, kind: BlobKind, done: (blob: Uint8Array | null) => void): BlobFetch {
    let id = this.#host.random(2 ** 32);
    while (this.#transfers.has(id)) id = (id + 1) % 2 ** 32;
    const progress = { chunks: [], count: 0, requested: 0, fruitlessRequests: 0 };
    const transfer: Transfer = { nodeId, kind, done, ...progress, cancelTimer: () => undefined };
    if (!this.#closed) {
      this.#transfers.set(id, transfer);
      this.#request(id, transfer);
    }
    return {
      get hasBegun() {
        return transfer.count > 0;
      },
      cancel: () => this.#end(id, transfer),
    };
  }

  /** Handles a datagram from `address`. One that is malformed or not expected is ignored. */
  receive(nodeId: number, datagram: Uint8Array, address: string): void {
    if (this.#closed) return;
    const isPeer = this.#host.isPeer(nodeId);
    const kind = kindOf(DATAGRAM_KINDS, datagram[0]);
    if (kind !== undefined) {
      const { isAnswered, isFromAnyone } = DATAGRAM_KINDS[kind];
      if (isFromAnyone || (isPeer && (!isAnswered || this.#takeAnswerAllowance(nodeId))))
        this.#handlers.get(kind)?.(nodeId, datagram.subarray(1), address);
      return;
    }
    const blobKind = kindOf(BLOB_KINDS, datagram[0]);
    if (!isPeer || blobKind === undefined || datagram.length < HEADER_BYTES) return;
    const view = new DataView(datagram.buffer, datagram.byteOffset, datagram.length);
    const [id, index, count] = [view.getUint32(1, true), view.getUint16(5, true), view.getUint16(7, true)];
    const transfer = this.#transfers.get(id);
    if (count === 0) this.#answer(nodeId, blobKind, id, index);
    else if (transfer?.nodeId === nodeId && transfer.kind === blobKind)
      this.#takeChunk(id, transfer, index, count, datagram.subarray(HEADER_BYTES));
  }

  /** Abandons all fetches, and stops sending and answering. */
  close(): void {
    this.#closed = true;
    for (const [id, transfer] of this.#transfers) this.#end(id, transfer);
  }

  #request(id: number, transfer: Transfer): void {
    transfer.cancelTimer();
    if (++transfer.fruitlessRequests > REQUESTS_MAX) {
      this.#end(id, transfer);
      transfer.done(null);
      return;
    }
    transfer.requested = firstMissing(transfer);
    transfer.cancelTimer = this.#host.setTimer(REQUEST_INTERVAL_MS, () => this.#request(id, transfer));
    this.#sendPart(transfer.nodeId, transfer.kind, id, transfer.requested, 0, new Uint8Array(0));
  }

  #takeChunk(id: number, transfer: Transfer, index: number, count: number, bytes: Uint8Array): void {
    if (index >= count || count > BLOB_KINDS[transfer.kind].chunksMax || bytes.length > CHUNK_BYTES) return;
    transfer.count ||= count;
    if (count !== transfer.count || transfer.chunks[index] !== undefined) return;
    transfer.chunks[index] = new Uint8Array(bytes);
    transfer.fruitlessRequests = 0;
    const missing = firstMissing(transfer);
    if (missing === count) {
      this.#end(id, transfer);
      transfer.done(concatenate(transfer.chunks));
    } else if (missing >= transfer.requested + WINDOW_CHUNKS) this.#request(id, transfer);
    // The request that is still open counts, or the fetch would fail one interval later than promised.
    else transfer.fruitlessRequests = 1;
  }

  #end(id: number, transfer: Transfer): void {
    transfer.cancelTimer();
    if (this.#transfers.get(id) === transfer) this.#transfers.delete(id);
  }

  #takeAnswerAllowance(nodeId: number): boolean {
    const nowMs = this.#host.now();
    if (nowMs >= this.#secondEndMs) {
      this.#secondEndMs = nowMs + 1000;
      this.#usage.clear();
    }
    const usage = this.#usage.get(nodeId) ?? { answers: 0, blobs: 0 };
    this.#usage.set(nodeId, usage);
    return ++usage.answers <= ANSWERS_PER_SECOND;
  }

  #answer(nodeId: number, kind: BlobKind, id: number, first: number): void {
    const source = this.#sources.get(kind);
    if (source === undefined || !this.#takeAnswerAllowance(nodeId)) return;
    const { make, copies } = source;
    const known = copies.get(nodeId);
    if (known?.id === id) {
      if (known.blob !== null) this.#sendChunks(nodeId, kind, id, known.blob, first);
      return;
    }
    // A request for later chunks belongs to a blob that is gone. Those of a new blob would not fit the others.
    if (first > 0 || ++this.#usage.get(nodeId)!.blobs > BLOBS_PER_SECOND) return;
    for (const other of copies.keys()) if (!this.#host.isPeer(other)) copies.delete(other);
    const copy = { id, blob: null as Uint8Array | null };
    copies.set(nodeId, copy);
    make((blob) => {
      copy.blob = blob;
      if (copies.get(nodeId) === copy) this.#sendChunks(nodeId, kind, id, blob, 0);
    });
  }

  #sendChunks(nodeId: number, kind: BlobKind, id: number, blob: Uint8Array, first: number): void {
    const count = Math.max(1, Math.ceil(blob.length / CHUNK_BYTES));
    for (let index = first; index < Math.min(count, first + WINDOW_CHUNKS); index++) {
      const bytes = blob.subarray(index * CHUNK_BYTES, (index + 1) * CHUNK_BYTES);
      this.#sendPart(nodeId, kind, id, index, count, bytes);
    }
  }

  #sendPart(
    nodeId: number,
    kind: BlobKind,
    id: number,
    index: number,
    count: number,
    bytes: Uint8Array,
  ): void {
    const datagram = new Uint8Array(HEADER_BYTES + bytes.length);
    const view = new DataView(datagram.buffer);
    view.setUint8(0, BLOB_KINDS[kind].code);
    view.setUint32(1, id, true);
    view.setUint16(5, index, true);
    view.setUint16(7, count, true);
    datagram.set(bytes, HEADER_BYTES);
    if (!this.#closed) this.#host.send(nodeId, datagram);
  }
}

/** The length of the longest blob of a kind. A node that fetches a longer one ignores its chunks. */
export function blobBytesMax(kind: BlobKind): number {
  return BLOB_KINDS[kind].chunksMax * CHUNK_BYTES;
}

function kindOf<Kind extends string>(kinds: Record<Kind, { code: number }>, code?: number): Kind | undefined {
  return (Object.keys(kinds) as Kind[]).find((kind) => kinds[kind].code === code);
}

function firstMissing({ chunks }: Transfer): number {
  let index = 0;
  while (chunks[index] !== undefined) index++;
  return index;
}

function concatenate(chunks: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    whole.set(chunk, offset);
    offset += chunk.length;
  }
  return whole;
}
