import { ByteSpan } from "@corosync/codec";
import { protocol } from "@corosync/cpg/internal";
import { requestHeader, responseHeader } from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
import { CS_OK } from "@corosync/ipc/internal";

const LOCAL_NODE_ID = 1;
const REMOTE_NODE_ID = 2;
/** Lower pids belong to the local node. */
const FIRST_REMOTE_PID = 100;
/** The client matches responses to requests by their order, and ignores their ids. */
const ANY_RESPONSE_ID = 0;
// Spans start inside their buffers, to detect code that ignores the offset.
const SEND_OFFSET = 2;
const EVENT_OFFSET = 9;

/** A client connection for which the test plays the executive. */
export class FakeConnection implements ClientConnection {
  readonly maxMessageBytes = 1024 * 1024;
  /** Payloads of mcast requests, in order. */
  readonly sent: string[] = [];
  /** Requests that have responses, by id. */
  readonly requests: { id: number; bytes: Uint8Array }[] = [];
  /** Errors to answer the next requests of an id with; `CS_OK` when there is none. */
  readonly errors = new Map<number, number[]>();
  readonly flowControl = 0;
  pendingBytes = 0;
  paused = false;
  closing = false;
  onEvent: ((event: ByteSpan) => void) | null = null;
  readonly closed: Promise<Error | null>;
  /** The group name and pid of the join, for use in events. */
  joinedAs: { name: Uint8Array; pid: number } | null = null;
  readonly #whenClosed = Promise.withResolvers<Error | null>();
  #drains: (() => void)[] = [];
  readonly #spans: ByteSpan[] = [];

  constructor() {
    this.closed = this.#whenClosed.promise;
  }

  get isOpen(): boolean {
    return !this.closing;
  }

  get #member(): { name: Uint8Array; pid: number } {
    if (this.joinedAs === null) throw new Error("the client has not joined");
    return this.joinedAs;
  }

  request(bytes: Uint8Array): Promise<Uint8Array> {
    if (this.closing) return Promise.reject(new Error("closed"));
    const { id, size } = requestHeader.decode(bytes);
    if (size !== bytes.length) throw new Error(`request ${id} of ${bytes.length} claims ${size}`);
    this.requests.push({ id, bytes });
    const error = this.errors.get(id)?.shift() ?? CS_OK;
    const response =
      id === protocol.REQUEST_ID.localGet
        ? protocol.localGetResponse.encode({ nodeId: LOCAL_NODE_ID })
        : new Uint8Array(responseHeader.size);
    responseHeader.encodeInto({ id: ANY_RESPONSE_ID, size: response.length, error }, response);
    if (id === protocol.REQUEST_ID.join && error === CS_OK) {
      this.joinedAs = protocol.joinRequest.decode(bytes);
      queueMicrotask(() =>
        this.change({ members: [this.#member.pid], left: [], joined: [this.#member.pid] }),
      );
    }
    return Promise.resolve(response);
  }

  send(length: number): ByteSpan {
    const usedMemory = new Uint8Array(SEND_OFFSET + length).fill(0xee);
    const span = new ByteSpan(usedMemory, SEND_OFFSET, length);
    this.#spans.push(span);
    return span;
  }

  /** Decodes the messages that the client has sent. */
  read(): string[] {
    for (const span of this.#spans.splice(0)) {
      const bytes = span.copy();
      const { messageLength } = protocol.mcastRequest.decode(bytes);
      const { id, size } = requestHeader.decode(bytes);
      const data = bytes.subarray(protocol.mcastRequest.size);
      if (id !== protocol.REQUEST_ID.mcast || size !== bytes.length || messageLength !== data.length)
        throw new Error(`malformed mcast of ${bytes.length} bytes`);
      this.sent.push(Buffer.from(data).toString());
    }
    return this.sent;
  }

  drained(): Promise<void> {
    if (this.pendingBytes === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#drains.push(resolve);
    });
  }

  drain(): void {
    this.pendingBytes = 0;
    for (const resolve of this.#drains.splice(0)) resolve();
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
  }

  async close(lastRequest?: Uint8Array | Promise<Uint8Array>): Promise<void> {
    if (lastRequest !== undefined && !this.closing) await this.request(await lastRequest);
    this.break(null);
  }

  break(error: Error | null): void {
    this.closing = true;
    this.#whenClosed.resolve(error);
  }

  event(id: number, bytes: Uint8Array): void {
    responseHeader.encodeInto(
      { id, size: bytes.length, error: CS_OK },
      bytes.subarray(0, responseHeader.size),
    );
    const borrowed = new Uint8Array(bytes.length + EVENT_OFFSET);
    borrowed.set(bytes, EVENT_OFFSET);
    if (this.onEvent === null) throw new Error("the client takes no events");
    this.onEvent(new ByteSpan(borrowed, EVENT_OFFSET));
    borrowed.fill(0xdd); // the bytes were valid only during the call
  }

  message(nodeId: number, pid: number, data: Uint8Array): void {
    const fields = { name: this.#member.name, messageLength: data.length, nodeId, pid };
    const bytes = protocol.deliverHeader.encode(fields, data.length);
    bytes.set(data, protocol.deliverHeader.size);
    this.event(protocol.EVENT_ID.deliver, bytes);
  }

  fragment(pid: number, type: number, messageLength: number, data: Uint8Array): void {
    const fields = { messageLength, fragmentLength: data.length, nodeId: REMOTE_NODE_ID, pid, type };
    const bytes = protocol.partialDeliverHeader.encode({ name: this.#member.name, ...fields }, data.length);
    bytes.set(data, protocol.partialDeliverHeader.size);
    this.event(protocol.EVENT_ID.partialDeliver, bytes);
  }

  /** Delivers a membership event with these pids. */
  change({ members, left, joined }: { members: number[]; left: number[]; joined: number[] }): void {
    const list = (pids: number[], reason: number) =>
      pids.map((pid) => ({ nodeId: pid < FIRST_REMOTE_PID ? LOCAL_NODE_ID : REMOTE_NODE_ID, pid, reason }));
    const change = {
      name: this.#member.name,
      members: list(members, protocol.REASON.undefined),
      left: list(left, protocol.REASON.leave),
      joined: list(joined, protocol.REASON.join),
    };
    this.event(protocol.EVENT_ID.confchg, protocol.encodeConfchg(change));
  }
}
