import { ByteSpan } from "@corosync/codec";
import type { RequestResult, ServerConnection, ServiceEngine, ServiceHost } from "@corosync/service";
import { messageHandler, Outbox, requestHandler, sendEvent } from "@corosync/service";
import { defaultLeaseMs, LeaseTable } from "./lock-leases.ts";
import { CLAIMS_MAX, type Claim, LockTable } from "./lock-table.ts";
import { decode, EVENT, encode, type LockMessage, MESSAGE } from "./protocol.ts";

/** The maximum number of locks that the clients of one node may hold or wait for. */
const REQUESTS_MAX = 16_384;

/** A lock that a client of this node has requested and not released. */
interface LocalRequest {
  readonly connection: ServerConnection;
  readonly number: number;
  /** Set by the grant. `stopTimer` cancels the release of a lock that is not renewed. */
  grant?: { readonly name: string; readonly token: bigint; readonly durationMs: number };
  stopTimer?: () => void;
  /** The latest renewal, the members that have not confirmed it, and the longest wait that one of them asks for. */
  renewal?: { readonly request: LockMessage; readonly missing: Set<number>; waitMs: number };
}

/** The lock service of one node. */
export class LockEngine implements ServiceEngine {
  readonly id = 16;
  readonly name = "corosync_lock";
  readonly description = "corosync distributed lock service";
  readonly subsystem = "LOCK";
  readonly ipcName = "lock";
  readonly unloadPriority = 0;
  readonly needsGrowingRingSequence = true;
  readonly #table = new LockTable(this, (claim, event) => this.#notify(claim, event));
  readonly sync = this.#table;
  readonly requests = [
    requestHandler(true, (connection, bytes) => this.#acquire(connection, decode(bytes))),
    requestHandler(false, (connection, bytes) => this.#release(connection, decode(bytes).number)),
    requestHandler(false, (_, bytes) => this.#status(decode(bytes).name)),
    requestHandler(false, (connection, bytes) => this.#renew(connection, decode(bytes))),
  ];
  readonly messages = [
    messageHandler(this, (nodeId, bytes) => this.#table.acquired(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.#released(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.#table.claimed(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.#table.stated(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.#confirm(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.#confirmed(nodeId, decode(bytes))),
  ];
  host!: ServiceHost;
  #outbox!: Outbox;
  #leases!: LeaseTable;
  readonly #requests = new Map<string, LocalRequest>();

  /** @param leaseMs by default, it follows from the ring's timeouts */
  constructor(readonly leaseMs?: number) {}

  start(host: ServiceHost): void {
    this.host = host;
    this.#outbox = new Outbox(host);
    this.#leases = new LeaseTable(host);
    host.quorum.subscribe(() => this.#announceQuorum());
  }

  synchronized(): void {
    this.#table.decide();
    this.#announceQuorum();
    this.#outbox.flush();
    for (const local of this.#requests.values())
      if (local.renewal) this.#requestConfirmations(local, local.renewal.request);
  }

  connectionClosed(gone: ServerConnection): void {
    // A connection that is still open is being closed by a shutdown. Its holder may be busy, so the lease has to run out.
    for (const { connection, number, grant } of this.#requests.values())
      if (connection === gone && !(gone.open && grant !== undefined)) this.#release(connection, number);
  }

  #acquire(connection: ServerConnection, { number, flag, name }: LockMessage): RequestResult {
    const key = `${connection.id}/${number}`;
    if (name === "") return "CS_ERR_INVALID_PARAM";
    if (this.#requests.has(key)) return "CS_ERR_EXIST";
    if (this.#requests.size >= REQUESTS_MAX) return "CS_ERR_NO_RESOURCES";
    const message = encode({ client: connection.id, number, flag, name });
    if (!this.host.multicast(MESSAGE.acquire, new ByteSpan(message))) return "later";
    this.#requests.set(key, { connection, number });
    return "CS_OK";
  }

  #release({ id: client }: ServerConnection, number: number): RequestResult {
    this.#requests.get(`${client}/${number}`)?.stopTimer?.();
    const isKnown = this.#requests.delete(`${client}/${number}`);
    // A client that has lost its lock releases it, too. That ends the lease, which the next holder waits for.
    if (isKnown || this.#outbox.length < CLAIMS_MAX)
      this.#outbox.post(MESSAGE.release, () => encode({ client, number }));
    return isKnown ? "CS_OK" : "CS_ERR_NOT_EXIST";
  }

  #released(nodeId: number, message: LockMessage): void {
    this.#leases.end(nodeId, message);
    this.#table.released(nodeId, message);
  }

  #renew(connection: ServerConnection, request: LockMessage): RequestResult {
    const local = this.#requests.get(`${connection.id}/${request.number}`);
    if (local?.grant === undefined) return "CS_ERR_NOT_EXIST";
    this.#watchHolder(local);
    this.#requestConfirmations(local, request);
    return "CS_OK";
  }

  /** Takes the lock from a client that hangs. By its own clock, its lease has ended before. */
  #watchHolder(local: LocalRequest): void {
    local.stopTimer?.();
    local.stopTimer = this.host.setTimer(local.grant!.durationMs, () => {
      this.#release(local.connection, local.number);
      sendEvent(local.connection, EVENT.lost, encode({ number: local.number, token: local.grant!.token }));
    });
  }

  /** A renewal counts only if all members of a quorate ring confirm it. A new ring is asked when it is synchronized. */
  #requestConfirmations(local: LocalRequest, request: LockMessage): void {
    const { synchronizing } = this.host;
    local.renewal = { request, missing: new Set(synchronizing ? [] : this.#table.members), waitMs: 0 };
    if (!synchronizing)
      this.#post(MESSAGE.renew, { ...request, ...local.grant, client: local.connection.id });
  }

  #confirm(nodeId: number, renewal: LockMessage): void {
    const durationMs = this.#leases.renew(nodeId, renewal, this.#table.members, this.#leaseMs);
    this.#post(MESSAGE.confirm, { ...renewal, durationMs, name: "" });
  }

  #confirmed(nodeId: number, { client, number, token, ticket, durationMs }: LockMessage): void {
    const local = this.#requests.get(`${client}/${number}`);
    const renewal = local?.renewal;
    if (local?.grant?.token !== token || renewal?.request.ticket !== ticket) return;
    renewal.waitMs = Math.max(renewal.waitMs, durationMs);
    if (!renewal.missing.delete(nodeId) || renewal.missing.size > 0) return;
    delete local.renewal;
    sendEvent(local.connection, EVENT.renewed, encode({ number, ticket, durationMs: renewal.waitMs }));
  }

  /** Dropping one of these messages is safe, since it can only make a lease end. */
  #post(fn: number, message: LockMessage): void {
    if (this.#outbox.length < CLAIMS_MAX) this.#outbox.post(fn, () => encode(message));
  }

  get #leaseMs(): number {
    return this.leaseMs ?? defaultLeaseMs(this.host);
  }

  #status(name: string): RequestResult {
    const queue = this.#table.queue(name);
    const [first] = queue;
    if (first === undefined || first.token === 0n) return encode({ ticket: BigInt(queue.size) });
    return encode({ flag: 1, number: first.nodeId, token: first.token, ticket: BigInt(queue.size - 1) });
  }

  /** Notifies a client of this node that its request was granted or is lost. */
  #notify({ nodeId, client, number, name, token }: Claim, event: "granted" | "lost"): void {
    const local = nodeId === this.host.nodeId ? this.#requests.get(`${client}/${number}`) : undefined;
    if (local === undefined) return;
    const durationMs = this.#leaseMs;
    if (event === "lost") {
      local.stopTimer?.();
      this.#requests.delete(`${client}/${number}`);
    } else {
      local.grant = { name, token, durationMs };
      this.#watchHolder(local);
    }
    sendEvent(local.connection, EVENT[event], encode({ number, token, durationMs }));
  }

  /** Announces a change of this node's quorum. Locks are granted only when all members have announced quorum. */
  #announceQuorum(): void {
    if (this.host.synchronizing || this.#table.announcedQuorate === this.host.quorum.quorate) return;
    this.#outbox.post(MESSAGE.state, () => this.#table.state());
  }
}
