import { CpgGroup, type CpgServiceEngine, createCpgEngine, type JoinOptions } from "@corosync/cpg";
import { type CpgBehaviour, protocol } from "@corosync/cpg/internal";
import {
  encodeRequest,
  responseHeader,
  type ServiceEngine,
  type SyncCallbacks,
  soleConnection,
} from "@corosync/engine";
import { encodeBareRequest, writeRequestHeader } from "@corosync/engine/internal";
import { type BusNode, TestClient } from "@corosync/engine/testing";
import type { Executive } from "@corosync/executive";
import type { ConnectionHandler, MemoryTransportOptions, TransportServer } from "@corosync/ipc";
import { FlowControl, type FlowControlWord } from "@corosync/ipc/internal";
import { BusCluster } from "./bus-cluster.ts";

const { EVENT_ID, REASON, REQUEST_ID } = protocol;
const REASON_NAMES = Object.fromEntries(
  Object.entries(REASON).map(([name, value]) => [value, name.toUpperCase()]),
);
const nameBytes = (text: string) => Uint8Array.from(Buffer.from(text));
const nameText = (bytes: Uint8Array) => Buffer.from(bytes).toString();

/** Clients by pid, to name them in events. */
export type Names = ReadonlyMap<number, string>;

/** The delivery guarantee `CPG_TYPE_AGREED` of libcpg. */
export const AGREED_ORDER = 2;
export const NO_JOIN_FLAGS = 0;

/** Simulates the connection of a libcpg program. It makes requests, and records the responses and events. */
export class LibcpgClient extends TestClient {
  readonly #waiting: Uint8Array[] = [];

  constructor(
    readonly server: TestServer,
    readonly pid: number,
    readonly names: Names,
  ) {
    super(server.handler);
    server.clients.add(this);
  }

  override close(): void {
    if (!this.open) return;
    this.server.clients.delete(this);
    super.close();
  }

  join(group: string, flags: number = NO_JOIN_FLAGS): void {
    const value = { name: nameBytes(group), pid: this.pid, flags };
    this.submit(encodeRequest(REQUEST_ID.join, protocol.joinRequest, value));
  }

  leave(group: string): void {
    const value = { name: nameBytes(group), pid: this.pid };
    this.submit(encodeRequest(REQUEST_ID.leave, protocol.leaveRequest, value));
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
    this.submit(bytes);
  }

  finalize(): void {
    this.submit(encodeBareRequest(REQUEST_ID.finalize));
    this.close();
  }

  /** Requests wait while the handler defers them or an earlier one, as on a real connection. */
  submit(bytes: Uint8Array): void {
    this.#waiting.push(bytes);
    this.offer();
  }

  offer(): void {
    while (this.#waiting.length > 0) {
      const outcome = this.request(this.#waiting[0]!);
      if (outcome === "later") return;
      this.#waiting.shift();
    }
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  /** Errors of the responses so far. */
  get results(): number[] {
    return this.responses.map((response) => responseHeader.decode(response.copy()).error);
  }

  describe(bytes: Uint8Array): string {
    const { id } = responseHeader.decode(bytes);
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
  word: FlowControlWord = FlowControl.open;
  readonly clients = new Set<LibcpgClient>();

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

export interface CpgNode {
  readonly totem: BusNode;
  readonly executive: Executive;
  readonly cpg: CpgServiceEngine;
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
  /** For the clients of `join`. */
  readonly limits?: MemoryTransportOptions["limits"];
}

/** Executives with CPG. Clients of `connect` act at once and without a transport; those of `join` are the real ones. */
export class CpgCluster extends BusCluster {
  readonly nodes = new Map<number, CpgNode>();
  readonly names = new Map<number, string>();
  readonly clients = new Map<string, LibcpgClient>();
  nowMs = 0;
  #nextPid = 1000;

  constructor(readonly options: CpgClusterOptions = {}) {
    super();
  }

  /** Starts these nodes, and lets them form one ring. */
  static async running(ids: readonly number[], options?: CpgClusterOptions): Promise<CpgCluster> {
    const cluster = new CpgCluster(options);
    await cluster.start(...ids);
    cluster.form(ids);
    return cluster;
  }

  async start(...ids: number[]): Promise<void> {
    for (const id of ids) {
      const { behaviour, services, queueBytes, limits = {} } = this.options;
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
        this.nodes.set(id, { totem: this.bus.node(id), executive, cpg, server, log });
        return server;
      });
      await this.serve(id, { limits, log: (level, text) => log.push(`IPC ${level} ${text}`) });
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
  connect(name: string, nodeId: number, pid = this.#nextPid++): LibcpgClient {
    this.names.set(pid, name);
    const client = new LibcpgClient(this.node(nodeId).server, pid, this.names);
    this.clients.set(name, client);
    return client;
  }

  async join(nodeId: number, name: string, options: Partial<JoinOptions> = {}): Promise<CpgGroup> {
    const connection = await this.transport(nodeId).connect();
    const pid = this.#nextPid++;
    const joining = CpgGroup.join(soleConnection(connection), name, { pid, ...options });
    return this.during(joining);
  }

  node(nodeId: number): CpgNode {
    const node = this.nodes.get(nodeId);
    if (node === undefined) throw new Error(`node ${nodeId} is not running`);
    return node;
  }

  client(name: string): LibcpgClient {
    const client = this.clients.get(name);
    if (client === undefined) throw new Error(`no client is named ${name}`);
    return client;
  }

  /** Lets the ring run until it is idle. */
  settle(first?: number): void {
    this.bus.settle(first);
  }

  /** Takes the events since the last call, of clients that had any. */
  take(): Record<string, string[]> {
    const taken: Record<string, string[]> = {};
    for (const [name, client] of this.clients) {
      const events = client.takeEvents().map((event) => client.describe(event));
      if (events.length > 0) taken[name] = events;
    }
    return taken;
  }
}
