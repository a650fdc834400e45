import { ByteSpan } from "@corosync/codec";
import type { RequestResult, ServerConnection, ServiceEngine, ServiceHost } from "@corosync/service";
import { messageHandler, Outbox, requestHandler } from "@corosync/service";
import { LeaseTable } from "./lock-leases.ts";
import { Session } from "./lock-session.ts";
import { LockTable } from "./lock-table.ts";
import { CLAIMS_MAX, decode, encode, type LockMessage, MESSAGE } from "./protocol.ts";

/** The maximum number of locks that the clients of one node may hold or wait for. */
const REQUESTS_MAX = 16_384;

/** The lock service of one node. */
export class LockEngine implements ServiceEngine {
  readonly id = 16;
  readonly name = "corosync_lock";
  readonly description = "corosync distributed lock service";
  readonly subsystem = "LOCK";
  readonly ipcName = "lock";
  readonly unloadPriority = 0;
  readonly needsGrowingRingSequence = true;
  readonly sync = new LockTable(this, (claim, event) => {
    const session = claim.nodeId === this.host.nodeId ? this.#sessions.get(claim.client) : undefined;
    if (session?.requests.has(claim.number)) session[event](claim);
  });
  readonly requests = [
    requestHandler(true, ({ id }, bytes) => this.#acquire(id, decode(bytes))),
    requestHandler(false, ({ id }, bytes) => this.#sessions.get(id)!.release(decode(bytes))),
    requestHandler(false, (_, bytes) => this.#status(decode(bytes).name)),
    requestHandler(false, ({ id }, bytes) => this.#sessions.get(id)!.renew(decode(bytes))),
  ];
  readonly messages = [
    messageHandler(this, (nodeId, bytes) => this.sync.acquired(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.sync.released(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.sync.claimed(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.sync.stated(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.#confirm(nodeId, decode(bytes))),
    messageHandler(this, (nodeId, bytes) => this.#confirmed(nodeId, decode(bytes))),
    messageHandler(this, (_, bytes) => this.leases.reserve(decode(bytes))),
  ];
  readonly configurationChanged = ({ members }: { members: readonly number[] }) => this.sync.remain(members);
  host!: ServiceHost;
  leases!: LeaseTable;
  #outbox!: Outbox;
  readonly #sessions = new Map<number, Session>();

  /** @param leaseMs by default, it follows from the ring's timeouts */
  constructor(readonly leaseMs?: number) {}

  start(host: ServiceHost): void {
    this.host = host;
    this.#outbox = new Outbox(host);
    this.leases = new LeaseTable(host, this.leaseMs);
    host.quorum.subscribe(() => this.#outbox.post(MESSAGE.state, () => this.sync.state()));
  }

  synchronized(): void {
    this.sync.decide();
    this.#outbox.flush();
    for (const session of this.#sessions.values()) session.askToRenew();
  }

  connectionOpened(connection: ServerConnection): void {
    this.#sessions.set(connection.id, new Session(connection, this.leases, this.#post));
  }

  connectionClosed({ id }: ServerConnection): void {
    this.#sessions.get(id)?.close();
    this.#sessions.delete(id);
  }

  #acquire(client: number, { number, flag, name }: LockMessage): RequestResult {
    const { requests } = this.#sessions.get(client)!;
    const count = [...this.#sessions.values()].reduce((sum, other) => sum + other.requests.size, 0);
    if (name === "") return "CS_ERR_INVALID_PARAM";
    if (requests.has(number)) return "CS_ERR_EXIST";
    if (count >= REQUESTS_MAX) return "CS_ERR_NO_RESOURCES";
    const message = new ByteSpan(encode({ client, number, flag, name }));
    if (!this.host.multicast(MESSAGE.acquire, message)) return "later";
    requests.set(number, null);
    return "CS_OK";
  }

  /** A renewal covers all locks that the table has granted to its program by now. */
  #confirm(nodeId: number, renewal: LockMessage): void {
    const durationMs = this.leases.ownMs;
    this.leases.extend(nodeId, durationMs);
    if (this.#outbox.length < CLAIMS_MAX)
      this.#post(MESSAGE.confirm, { ...renewal, number: nodeId, durationMs });
  }

  #confirmed(nodeId: number, confirm: LockMessage): void {
    if (confirm.number === this.host.nodeId) this.#sessions.get(confirm.client)?.confirmed(nodeId, confirm);
  }

  readonly #post = (fn: number, fields: Partial<LockMessage>) => this.#outbox.post(fn, () => encode(fields));

  #status(name: string): RequestResult {
    const queue = this.sync.queue(name);
    const [first] = queue;
    if (first === undefined || first.token === 0n) return encode({ ticket: BigInt(queue.size) });
    return encode({ flag: 1, number: first.nodeId, token: first.token, ticket: BigInt(queue.size - 1) });
  }
}
