import { type RingMessage, TestClient, TestNode, TotalOrder } from "@corosync/engine/testing";
import { service } from "@corosync/lock";
import { EVENT, MESSAGE, type Message, REFUSAL, REQUEST, STATUS_ANSWER } from "../src/protocol.ts";

/** The message with which a member announces that it has sent all of its state. */
const BARRIER: RingMessage = { fn: -1, bytes: new Uint8Array(0) };

/** A client's request and its outcome so far. */
export interface LockRequest {
  readonly name: string;
  readonly number: number;
  answer: number | "later";
  /** Numbers all requests of the test. */
  readonly order: number;
  readonly wait: boolean;
  state: "asked" | "held" | "lost" | "released";
  token: bigint;
  /** Sequence number of the ring in which it was granted. */
  ring: number;
}

/** The default without any timeouts in the map. */
export const LEASE_MS = 13_750;

/** Encodes the state of a quorate node that has seen no lock granted, with these changes. */
export function stateMessage(changes: Partial<Message<"state">>): Uint8Array {
  const table = { ring: 0, lastGrantingRing: 0, highestToken: 0n, isIntact: false };
  const majority = { isForced: false, ofFormerLists: true, voters: [] };
  return MESSAGE.state.encode({ ...table, majority, isQuorate: true, leaseMs: 0, knownForMs: 0, ...changes });
}

let asked = 0;

/** A process with a connection to its node's engine. */
export class LockClient extends TestClient {
  readonly wanted: LockRequest[] = [];
  #renewals = 0;

  constructor(readonly node: LockNode) {
    super(node.engine);
  }

  acquire(name: string, wait = true, number = this.wanted.length): LockRequest {
    const wanted: LockRequest = {
      name,
      number,
      order: asked++,
      wait,
      answer: 0,
      state: "asked",
      token: 0n,
      ring: 0,
    };
    wanted.answer = this.request(REQUEST.acquire.encode({ number, waits: wait, name }))!;
    if (wanted.answer === 1) this.wanted.push(wanted);
    return wanted;
  }

  release(wanted: LockRequest): number | "later" {
    if (wanted.state !== "lost") wanted.state = "released";
    return this.request(REQUEST.release.encode({ number: wanted.number }))!;
  }

  override close(): void {
    if (!this.open) return;
    for (const one of this.wanted) if (one.state !== "lost") one.state = "released";
    super.close();
  }

  override ask(bytes: Uint8Array): Uint8Array | "later" | null {
    if (this.node.engine.requests[bytes[0]!]!.flowControl && this.node.synchronizing) return "later";
    const response = super.ask(bytes);
    this.hear();
    return response;
  }

  hear(): void {
    for (const event of this.takeEvents()) {
      const [id] = event;
      if (id === EVENT.due.id) super.ask(REQUEST.renew.encode({ askedAtMs: ++this.#renewals }));
      if (id === EVENT.due.id || id === EVENT.renewed.id || id === REFUSAL.event.id) continue;
      const { number, token } = (id === EVENT.granted.id ? EVENT.granted : EVENT.lost).decode(event);
      const one = this.wanted.find((wanted) => wanted.number === number)!;
      if (one === undefined || one.state === "lost") throw new Error(`event ${id} about nothing`);
      if (one.state === "released") continue;
      if (id === EVENT.granted.id && one.state !== "asked") throw new Error(`granted a second time`);
      one.state = id === EVENT.granted.id ? "held" : "lost";
      if (id === EVENT.lost.id) super.ask(REQUEST.release.encode({ number }));
      else Object.assign(one, { token, ring: this.node.ring!.id.sequence });
    }
    if (this.events.length > 0) this.hear();
  }
}

/** How the nodes of a cluster differ from daemons of this release with plain votequorum. */
export interface Variant {
  /** With "always", the provider finds every ring quorate, as `two_node` or `last_man_standing` can. */
  readonly quorum?: "always" | "noProvider";
  /** The nodes that take part in the ring, but whose lock service sends nothing, such as C daemons. */
  readonly withoutService?: readonly number[];
}

/** One incarnation of a node. */
export class LockNode extends TestNode {
  readonly clients: LockClient[] = [];
  /** The synchronization messages that are not on the ring yet, each with the ring that it is meant for. */
  readonly #syncQueue: { readonly message: RingMessage; readonly ring: LockNode["ring"] }[] = [];
  override synchronizing = true;
  /** The number of barriers received. It is null between rings, when the old ring's barriers no longer count. */
  #barriers: number | null = null;
  #processed = false;
  /** Those whose majority is a quorum, if they are not simply `clusterSize` nodes. */
  voters: readonly number[] | null = null;
  /** The nodes that count as having shut down cleanly when they leave this node's ring. */
  readonly heardLeaving = new Set<number>();
  readonly engine;

  /** @param clusterSize quorum takes more than half of this number of nodes */
  constructor(
    nodeId: number,
    readonly clusterSize: number,
    leaseMs?: number,
    readonly variant: Variant = {},
  ) {
    super(nodeId);
    if (variant.quorum !== "noProvider") this.quorum.provide();
    for (let at = 0; at < clusterSize; at++) this.map.setNumber(`nodelist.node.${at}.nodeid`, "u32", at + 1);
    this.engine = this.start(service.createEngine(new Map(leaseMs ? [["lease_timeout", `${leaseMs}`]] : [])));
  }

  connect(): LockClient {
    const client = new LockClient(this);
    this.clients.push(client);
    return client;
  }

  /** Returns the status of a lock as this node reports it. */
  status(name: string) {
    const client = new LockClient(this);
    const response = client.ask(REQUEST.status.encode({ name }));
    client.close();
    return STATUS_ANSWER.decode(response as Uint8Array);
  }

  /** Puts the queued messages on the ring. Application messages wait until the synchronization ends. */
  send(): boolean {
    if (this.ring === null) return false;
    const { log } = this.ring;
    const before = log.length;
    for (const { message, ring } of this.#syncQueue.splice(0)) {
      // Messages outlive the ring that they were meant for; the host knows its own barriers.
      if (message !== BARRIER || ring === this.ring) log.push({ sender: this.nodeId, message });
    }
    if (this.synchronizing) return log.length > before;
    for (const message of this.sent.splice(0)) log.push({ sender: this.nodeId, message });
    this.token();
    return log.length > before;
  }

  protected override queue(message: RingMessage): void {
    if (message !== BARRIER && this.variant.withoutService?.includes(this.nodeId)) return;
    if (this.synchronizing) this.#syncQueue.push({ message, ring: this.ring });
    else super.queue(message);
  }

  /** Sends the state that the engine exchanges, as far as there is room. */
  synchronize(): void {
    if (!this.synchronizing || this.#processed || this.ring === null) return;
    this.#processed = this.engine.sync!.process();
    if (this.#processed) this.queue(BARRIER);
  }

  override deliver(sender: number, message: RingMessage): void {
    if (message !== BARRIER) super.deliver(sender, message);
    else if (this.#barriers !== null && ++this.#barriers === this.ring!.members.length) {
      this.engine.sync!.activate();
      this.synchronizing = false;
      this.engine.synchronized!();
    }
    this.take();
  }

  override configurationChanged(change: Parameters<TestNode["configurationChanged"]>[0]): void {
    const interrupted = this.synchronizing && this.ring !== null;
    const cause = { kind: "shutDown", by: [], ms: 0, text: "" } as const;
    const left = [{ ...cause, nodeIds: change.left.filter((id) => this.heardLeaving.has(id)) }];
    super.configurationChanged({ ...change, reason: { cause, left, joined: [] } });
    if (change.kind === "transitional") {
      this.#barriers = null;
      if (interrupted) this.engine.sync!.abort();
      return;
    }
    this.#barriers = 0;
    this.#processed = false;
    const { members, ringId } = change;
    const votes = members.filter((nodeId) => this.voters?.includes(nodeId) ?? true).length;
    const isMajority = votes * 2 > (this.voters?.length ?? this.clusterSize);
    if (this.quorum.hasProvider) this.reportQuorum(isMajority || this.variant.quorum === "always");
    this.engine.sync!.init({ transitional: this.transitional, members, ringId });
    this.take();
  }

  /** Reports whether the node is quorate in its ring. */
  reportQuorum(quorate: boolean): void {
    const { members, id } = this.ring!;
    this.quorum.report(members, quorate, id);
    this.take();
  }

  /** Does what `corosync-cmapctl -s runtime.force_service.lock str yes` does. */
  force(): void {
    this.map.setString("runtime.force_service.lock", "yes");
  }

  /** Replaces the nodelist, as a reload does. `votes` has the votes of each node id. */
  reload(votes: Record<number, number>): void {
    for (const key of [...this.map.keys("nodelist.")]) this.map.delete(key);
    for (const [at, [nodeId, count]] of Object.entries(votes).entries()) {
      this.map.setNumber(`nodelist.node.${at}.nodeid`, "u32", Number(nodeId));
      this.map.setNumber(`nodelist.node.${at}.quorum_votes`, "u32", count);
    }
  }

  take(): void {
    for (const client of this.clients) client.hear();
  }
}

/** A cluster whose rings the test controls. */
export class LockCluster extends TotalOrder<RingMessage, LockNode> {
  constructor(
    readonly size: number,
    readonly variant: Variant = {},
  ) {
    super();
    for (let id = 1; id <= size; id++) this.add(new LockNode(id, size, undefined, variant));
  }

  /** Restarts a node, which keeps only the state on its disk. */
  restart(id: number, leaseMs?: number): LockNode {
    for (const { wanted } of this.node(id).clients)
      for (const one of wanted) if (one.state === "held") one.state = "lost";
    return this.add(new LockNode(id, this.size, leaseMs, this.variant));
  }

  /** Forms rings of these nodes. Messages of an old ring reach only the nodes that stay with their sender. */
  form(...groups: readonly (readonly number[])[]): void {
    for (const ids of groups) this.install(ids, 0);
  }

  /** Lets a node synchronize, send or receive one message. Returns false if it has nothing to do. */
  step(node: LockNode): boolean {
    node.synchronize();
    node.pass(0);
    node.take();
    return node.send() || this.catchUp(node, 1);
  }

  /** Lets the time of a lease pass, in which the clients renew theirs. */
  passLease(): void {
    for (let step = 0; step < 5; step++) {
      this.settle();
      for (const node of this.nodes.values()) node.pass(LEASE_MS / 5);
      for (const node of this.nodes.values()) node.take();
    }
    this.settle();
  }

  /** Runs the nodes until no message is under way. */
  settle(): void {
    for (let busy = true; busy;) {
      busy = false;
      for (const node of this.nodes.values()) {
        node.send();
        while (this.step(node)) busy = true;
        if (node.sent.length > 0) busy = true;
      }
    }
  }
}
