import { ByteSpan } from "@corosync/codec";
import { createCpgEngine } from "@corosync/cpg";
import { type CpgBehaviour, protocol } from "@corosync/cpg/internal";
import type { Executive } from "@corosync/executive";
import type { ConnectionHandler, ServerConnection, TransportServer } from "@corosync/ipc";
import { encodeRequest, responseHeader, type ServiceEngine, type SyncCallbacks } from "@corosync/service";
import {
  encodeBareRequest,
  FLOW_CONTROL,
  type FlowControlWord,
  writeRequestHeader,
} from "@corosync/service/internal";
import type { BusNode } from "@corosync/service/testing";
import { BusCluster } from "./bus-cluster.ts";

const { EVENT_ID, REASON, REQUEST_ID } = protocol;
const REASON_NAMES = Object.fromEntries(
  Object.entries(REASON).map(([name, value]) => [value, name.toUpperCase()]),
);
const nameBytes = (text: string) => Uint8Array.from(Buffer.from(text));
const nameText = (bytes: Uint8Array) => Buffer.from(bytes).toString();

/** Clients by pid, to name them in events. */
export type Names = ReadonlyMap<number, string>;

/** Responses and events start at an odd offset of their buffer, to catch an engine that assumes 0. */
const ODD_OFFSET = 3;
const STALE_BYTE = 0xcc;
/** The delivery guarantee `CPG_TYPE_AGREED` of libcpg. */
export const AGREED_ORDER = 2;
export const NO_JOIN_FLAGS = 0;

let nextConnection = 1;

/** Simulates the connection of a libcpg program. It makes requests, and records the responses and events. */
export class TestClient implements ServerConnection {
  readonly id = nextConnection++;
  readonly credentials = null;
  open = true;
  /** Errors of the responses so far. */
  readonly results: number[] = [];
  readonly responses: Uint8Array[] = [];
  readonly events: string[] = [];
  readonly #reserved: { kind: "response" | "event"; span: ByteSpan }[] = [];
  readonly #waiting: Uint8Array[] = [];

  constructor(
    readonly server: TestServer,
    readonly pid: number,
    readonly names: Names,
  ) {
    server.clients.add(this);
    server.handler.connectionOpened(this);
  }

  respond(length: number): ByteSpan {
    return this.#reserve("response", length);
  }

  event(length: number): ByteSpan {
    return this.#reserve("event", length);
  }

  close(): void {
    if (!this.open) return;
    this.open = false;
    this.server.clients.delete(this);
    this.server.handler.connectionClosed(this);
  }

  join(group: string, flags: number = NO_JOIN_FLAGS): void {
    const value = { name: nameBytes(group), pid: this.pid, flags };
    this.request(encodeRequest(REQUEST_ID.join, protocol.joinRequest, value));
  }

  leave(group: string): void {
    const value = { name: nameBytes(group), pid: this.pid };
    this.request(encodeRequest(REQUEST_ID.leave, protocol.leaveRequest, value));
  }

  send(text: string): void {
    this.sendBytes(nameBytes(text));
  }

  sendBytes(data: Uint8Array): void {
    const bytes = protocol.mcastRequest.encode(
      { guarantee: AGREED_ORDER, messageLength: data.length },
      data.length,
    );
    bytes.set(data, protocol.mcastRequest.size);
    writeRequestHeader(bytes, REQUEST_ID.mcast);
    this.request(bytes);
  }

  finalize(): void {
    this.request(encodeBareRequest(REQUEST_ID.finalize));
    this.close();
  }

  /** Requests wait while the handler defers them or an earlier one, as on a real connection. */
  request(bytes: Uint8Array): void {
    this.#waiting.push(bytes);
    this.offer();
  }

  offer(): void {
    while (this.#waiting.length > 0) {
      const outcome = this.server.handler.request(this, new ByteSpan(this.#waiting[0]!));
      if (outcome === "later") return;
      this.#waiting.shift();
    }
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  /** Decodes the responses and events that the engine has written. */
  read(): void {
    for (const { kind, span } of this.#reserved.splice(0)) {
      const bytes = span.copy();
      const { id, size, error } = responseHeader.decode(bytes);
      if (size !== bytes.length) throw new Error(`${kind} ${id} of ${bytes.length} bytes claims ${size}`);
      if (kind === "response") {
        this.results.push(error);
        this.responses.push(bytes);
      } else this.events.push(this.#describe(id, bytes));
    }
  }

  #reserve(kind: "response" | "event", length: number): ByteSpan {
    // Only the header is zeroed, as in a reused buffer, so that a field that the engine fails to write is noticed.
    const buffer = new Uint8Array(length + ODD_OFFSET).fill(STALE_BYTE);
    const span = new ByteSpan(buffer, ODD_OFFSET, length);
    span.bytes.fill(0, ODD_OFFSET, ODD_OFFSET + responseHeader.size);
    if (this.open) this.#reserved.push({ kind, span });
    return span;
  }

  #describe(id: number, bytes: Uint8Array): string {
    if (id === EVENT_ID.deliver) {
      const { name, pid, messageLength } = protocol.deliverHeader.decode(bytes);
      const data = bytes.subarray(protocol.deliverHeader.size);
      if (messageLength !== data.length)
        throw new Error(`${messageLength} bytes announced, ${data.length} there`);
      return `deliver[${nameText(name)}] ${this.#name(pid)}: ${nameText(data.subarray(0, 64))}`;
    }
    if (id === EVENT_ID.partialDeliver) {
      const { pid, type, fragmentLength } = protocol.partialDeliverHeader.decode(bytes);
      return `partial ${this.#name(pid)}: type ${type}, ${fragmentLength}`;
    }
    if (id === EVENT_ID.totemConfchg) return `totem ${protocol.decodeTotemConfchg(bytes).members}`;
    const { name, members, left, joined } = protocol.decodeConfchg(bytes);
    const reasons = (list: typeof left) => list.map((p) => `${this.#name(p.pid)}/${REASON_NAMES[p.reason]}`);
    const who = members.map((p) => this.#name(p.pid));
    return `confchg[${nameText(name)}] m[${who}] l[${reasons(left)}] j[${reasons(joined)}]`;
  }

  #name(pid: number): string {
    return this.names.get(pid) ?? String(pid);
  }
}

/** A transport whose clients are objects of the test. */
export class TestServer implements TransportServer {
  word: FlowControlWord = FLOW_CONTROL.open;
  readonly clients = new Set<TestClient>();

  constructor(readonly handler: ConnectionHandler) {}

  setFlowControl(word: FlowControlWord): void {
    this.word = word;
  }

  share = 1;

  setTurnShare(share: number): void {
    this.share = share;
  }

  resume(): void {
    for (const client of this.clients) client.offer();
  }

  close(): Promise<void> {
    for (const client of [...this.clients].reverse()) client.close();
    return Promise.resolve();
  }
}

export interface TestNode {
  readonly totem: BusNode;
  readonly executive: Executive;
  readonly server: TestServer;
  readonly log: string[];
}

/** A service that only takes part in synchronizations, as the other services of a C node do. */
export function silentService(id: number, name: string, callbacks?: Partial<SyncCallbacks>): ServiceEngine {
  return {
    id,
    name: `corosync_${name}`,
    description: name,
    subsystem: name.toUpperCase(),
    ipcName: null,
    unloadPriority: 1,
    requests: [],
    messages: [],
    sync: { init: () => {}, process: () => true, activate: () => {}, abort: () => {}, ...callbacks },
    start: () => {},
  };
}

export interface CpgClusterOptions {
  readonly behaviour?: CpgBehaviour;
  /** More services of a node, besides CPG. */
  readonly services?: (nodeId: number) => readonly ServiceEngine[];
  /** The size of a node's send queue, in bytes. */
  readonly queueBytes?: number;
}

/** Executives with CPG, whose clients speak its protocol without a transport. */
export class CpgCluster extends BusCluster {
  readonly nodes = new Map<number, TestNode>();
  readonly names = new Map<number, string>();
  readonly clients = new Map<string, TestClient>();
  nowMs = 0;
  #nextPid = 1000;

  constructor(readonly options: CpgClusterOptions = {}) {
    super();
  }

  async start(...ids: number[]): Promise<void> {
    for (const id of ids) {
      const { behaviour, services, queueBytes } = this.options;
      const log: string[] = [];
      const cpg = createCpgEngine(behaviour === undefined ? {} : { behaviour });
      const otherServices = services?.(id) ?? [];
      const executive = this.add(id, {
        queueBytes,
        services: [cpg, ...otherServices],
        log: (subsystem, level, text) => log.push(`${subsystem} ${level} ${text}`),
        random: () => 0x1234,
        nowMs: () => this.nowMs,
      });
      await executive.serve((_service, handler) => {
        const server = new TestServer(handler);
        this.nodes.set(id, { totem: this.busNode(id), executive, server, log });
        return server;
      });
    }
  }

  /** The daemon is killed: its clients notice, the ring does not yet. */
  override kill(id: number): void {
    const node = this.node(id);
    for (const client of node.server.clients) client.open = false;
    super.kill(id);
    this.nodes.delete(id);
  }

  /** Connects a client, by default with the next pid. */
  connect(name: string, nodeId: number, pid = this.#nextPid++): TestClient {
    this.names.set(pid, name);
    const client = new TestClient(this.node(nodeId).server, pid, this.names);
    this.clients.set(name, client);
    return client;
  }

  node(nodeId: number): TestNode {
    const node = this.nodes.get(nodeId);
    if (node === undefined) throw new Error(`node ${nodeId} is not running`);
    return node;
  }

  client(name: string): TestClient {
    const client = this.clients.get(name);
    if (client === undefined) throw new Error(`no client is named ${name}`);
    return client;
  }

  /** Lets the ring run until it is idle. */
  settle(first?: number): void {
    this.bus.settle(first);
    for (const client of this.clients.values()) client.read();
  }

  /** Takes the events since the last call, of clients that had any. */
  take(): Record<string, string[]> {
    const taken: Record<string, string[]> = {};
    for (const [name, client] of this.clients) {
      client.read();
      const events = client.events.splice(0);
      if (events.length > 0) taken[name] = events;
    }
    return taken;
  }
}
