import { concatenate } from "@corosync/codec/internal";

/**
 * The kinds of datagram on the out-of-band channel. `code` is the first byte of the datagram (spec totem 2.11).
 * - `isAnswered`: the receiver replies to a datagram of this kind, so the rate of these datagrams is limited
 * - `isFromAnyone`: a datagram of this kind is accepted even from a node that is not in the nodelist
 *
 * The codes 16 and 17 belong to replay protection, which the transport handles (spec replay 5).
 */
const DATAGRAM_KINDS = {
  echo: { code: 1, isAnswered: true, isFromAnyone: false },
  echoReply: { code: 2, isAnswered: false, isFromAnyone: false },
  offer: { code: 3, isAnswered: true, isFromAnyone: false },
  decline: { code: 4, isAnswered: false, isFromAnyone: false },
  announcement: { code: 5, isAnswered: false, isFromAnyone: true },
  service: { code: 9, isAnswered: false, isFromAnyone: false },
} as const;
const BLOB_KINDS = {
  report: { code: 6, chunksMax: 60 },
  configuration: { code: 7, chunksMax: 800 },
  history: { code: 8, chunksMax: 60 },
} as const;

/** The first byte of an announcement, which replay protection has to recognize (spec replay 5). */
export const ANNOUNCEMENT_CODE = DATAGRAM_KINDS.announcement.code;

/** The kinds of out-of-band message that fit into one packet. Such a message is not retransmitted, and may be lost. */
export type DatagramKind = "echo" | "echoReply" | "offer" | "decline" | "announcement" | "service";
/**
 * The kinds of large data (blobs) that a node can fetch from another node outside the ring. A blob is transferred in
 * chunks, with retries.
 */
export type BlobKind = "report" | "configuration" | "history";

/**
 * The length of the header of a blob's request or chunk: `kind u8 | id u32 | index u16 | count u16`. `count` is 0 in a
 * request. In a chunk, `count` is the total number of chunks.
 */
const HEADER_BYTES = 9;
/**
 * The maximum payload of one chunk of a blob. With headers and encryption, a chunk still fits into the smallest MTU of
 * IPv6.
 */
const CHUNK_BYTES = 1000;
/**
 * The number of chunks that are sent in reply to one request. The number is small, so that the replies of many nodes
 * fit into the socket's buffer.
 */
const WINDOW_CHUNKS = 8;
const REQUEST_INTERVAL_MS = 200;
/** A fetch fails when this many requests in a row have brought no new chunk. */
const REQUESTS_MAX = 25;
/**
 * The rate limits for each peer: how many of its requests this node answers in a second, and how many blobs this node
 * creates for it. The limits protect against floods, for example of replayed packets.
 */
const ANSWERS_PER_SECOND = 200;
const BLOBS_PER_SECOND = 4;

/** The clock, timers and packet transport that the out-of-band channel needs from the local node. */
export interface ChannelHost {
  /** The maximum length of a datagram in bytes, including the first byte, which gives its kind. */
  readonly datagramBytes: number;
  /** Returns the time of a monotonic clock, in milliseconds. */
  now(): number;
  /** Runs `task` once after `delayMs`. Returns a function that cancels the timer. */
  setTimer(delayMs: number, task: () => void): () => void;
  /** Returns a random integer in 0..limit-1. */
  random(limit: number): number;
  /** Returns true if `nodeId` is in the nodelist and is not this node. */
  isPeer(nodeId: number): boolean;
  /** Sends a datagram to one node, or to all other nodes if `nodeId` is null. */
  send(nodeId: number | null, datagram: Uint8Array): void;
}

/** The handle of a running transfer, as returned by `OutOfBandChannel.fetch`. */
export interface BlobFetch {
  /** True once at least one chunk of the requested data has arrived. */
  readonly hasBegun: boolean;
  /** Cancels the transfer. The `done` callback of the fetch is not called. */
  cancel(): void;
}

interface Transfer {
  readonly nodeId: number;
  readonly kind: BlobKind;
  readonly done: (blob: Uint8Array | null) => void;
  readonly chunks: Uint8Array[];
  /** The number of chunks, or 0 until the first has arrived. */
  count: number;
  /** The index of the first chunk that the latest request asked for. */
  requested: number;
  fruitlessRequests: number;
  cancelTimer: () => void;
}

interface Source {
  readonly make: (done: (blob: Uint8Array) => void) => void;
  /** The blob that each peer has last requested, by node id. `blob` is null while `make` is still producing it. */
  readonly copies: Map<number, { readonly id: number; blob: Uint8Array | null }>;
}

/**
 * The out-of-band channel, which sends messages directly between nodes, outside the ring's total order. The messages
 * reach configured nodes in other rings, and are delivered even while the ring is stalled. They are encrypted like the
 * ring's packets. A node that runs C Corosync ignores them.
 */
export class OutOfBandChannel {
  readonly #host: ChannelHost;
  readonly #handlers = new Map<
    DatagramKind,
    (nodeId: number, payload: Uint8Array, address: string) => void
  >();
  readonly #sources = new Map<BlobKind, Source>();
  readonly #transfers = new Map<number, Transfer>();
  /** How many answers and blobs each peer has requested in the current second, by node id, for the rate limits. */
  readonly #usage = new Map<number, { answers: number; blobs: number }>();
  #secondEndMs = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(host: ChannelHost) {
    this.#host = host;
  }

  /** The maximum payload of a datagram, in bytes. */
  get payloadBytes(): number {
    return this.#host.datagramBytes - 1;
  }

  /**
   * Sets the handler for received datagrams of a kind, replacing any earlier handler. `payload` is valid only during
   * the call to the handler.
   */
  on(kind: DatagramKind, handler: (nodeId: number, payload: Uint8Array, address: string) => void): void {
    this.#handlers.set(kind, handler);
  }

  /** Sends a datagram to one node, or to all other nodes if `nodeId` is null. */
  send(nodeId: number | null, kind: DatagramKind, payload: Uint8Array): void {
    const datagram = new Uint8Array(1 + payload.length);
    datagram[0] = DATAGRAM_KINDS[kind].code;
    datagram.set(payload, 1);
    if (!this.#closed) this.#host.send(nodeId, datagram);
  }

  /** Sends a datagram to a node of the nodelist. Returns false, and sends nothing, for any other node. */
  sendToPeer(nodeId: number, kind: DatagramKind, payload: Uint8Array): boolean {
    const isPeer = this.#host.isPeer(nodeId);
    if (isPeer) this.send(nodeId, kind, payload);
    return isPeer;
  }

  /**
   * Lets other nodes fetch blobs of this kind, and discards the blobs of this kind that they were already fetching.
   * `make` is called once for each fetch, and passes the blob to `done`. To refuse a fetch, `make` does not call
   * `done`.
   */
  serve(kind: BlobKind, make: (done: (blob: Uint8Array) => void) => void): void {
    this.#sources.set(kind, { make, copies: new Map() });
  }

  /**
   * Fetches a blob from another node, and passes it to `done`. `done` receives null if the transfer makes no progress
   * for 5 s. A node serves only one blob of each kind to each peer at a time, so finish or cancel a fetch before
   * starting the next fetch of that kind from the same node.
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

  /** Handles a datagram that `nodeId` has sent from `address`. A malformed or unexpected datagram is ignored. */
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
    // Count the outstanding request as the first without progress. Otherwise the fetch would time out one interval
    // later than documented.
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
    // A request for later chunks refers to a blob that has been discarded. The chunks of a new blob would not match the
    // chunks that the peer already has.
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

/**
 * Returns the maximum length of a blob of this kind, in bytes. A node that fetches a longer blob ignores its chunks.
 */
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
