import { ByteSpan } from "@corosync/codec";
import type { RequestResult, ServerConnection, ServiceEngine, ServiceHost } from "@corosync/service";
import { FORMATS, messageHandler, Outbox, requestHandler } from "@corosync/service";
import { LeaseTable } from "./lock-leases.ts";
import { Session } from "./lock-session.ts";
import { LockTable } from "./lock-table.ts";
import { CLAIMS_MAX, type Format, MESSAGE, type Message, REQUEST, STATUS_ANSWER } from "./protocol.ts";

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
  readonly formats = FORMATS;
  readonly needsGrowingRingSequence = true;
  readonly sync = new LockTable(this, (claim, event) => {
    const session = claim.nodeId === this.host.nodeId ? this.#sessions.get(claim.client) : undefined;
    if (session?.requests.has(claim.number)) session[event](claim);
  });
  /** In the order of the ids, like `messages`. */
  readonly requests = [
    requestHandler(true, ({ id }, bytes) => this.#acquire(id, REQUEST.acquire.decode(bytes))),
    requestHandler(false, ({ id }, bytes) => this.#session(id).release(REQUEST.release.decode(bytes).number)),
    requestHandler(false, (_, bytes) => this.#status(REQUEST.status.decode(bytes).name)),
    requestHandler(false, ({ id }, bytes) => this.#session(id).renew(REQUEST.renew.decode(bytes).askedAtMs)),
  ];
  readonly messages = [
    this.#handler(MESSAGE.acquire, (sender, request) => this.sync.acquired(sender, request)),
    this.#handler(MESSAGE.release, (sender, release) => this.sync.released(sender, release)),
    this.#handler(MESSAGE.claim, (sender, claim) => this.sync.claimed(sender, claim)),
    this.#handler(MESSAGE.state, (sender, state) => this.sync.stated(sender, state)),
    this.#handler(MESSAGE.renew, (sender, renewal) => this.#confirm(sender, renewal)),
    this.#handler(MESSAGE.confirm, (sender, confirmation) => this.#confirmed(sender, confirmation)),
    this.#handler(MESSAGE.lease, (_, lease) => this.leases.reserve(lease)),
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
    host.quorum.subscribe(() => this.#outbox.post(MESSAGE.state.id, () => this.sync.state()));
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

  #handler<T>(format: Format<T>, handle: (sender: number, message: T) => void) {
    return messageHandler(this, (sender, bytes) => handle(sender, format.decode(bytes)));
  }

  #session(client: number): Session {
    return this.#sessions.get(client)!;
  }

  #acquire(client: number, { number, waits, name }: Omit<Message<"acquire">, "client">): RequestResult {
    const { requests } = this.#session(client);
    const count = [...this.#sessions.values()].reduce((sum, other) => sum + other.requests.size, 0);
    if (name === "") return "CS_ERR_INVALID_PARAM";
    if (requests.has(number)) return "CS_ERR_EXIST";
    if (count >= REQUESTS_MAX) return "CS_ERR_NO_RESOURCES";
    const message = new ByteSpan(MESSAGE.acquire.encode({ client, number, waits, name }));
    if (!this.host.multicast(MESSAGE.acquire.id, message)) return "later";
    requests.set(number, null);
    return "CS_OK";
  }

  /** A renewal covers all locks that the table has granted to its program by now. */
  #confirm(nodeId: number, renewal: Message<"renew">): void {
    const durationMs = this.leases.ownMs;
    this.leases.extend(nodeId, durationMs);
    if (this.#outbox.length < CLAIMS_MAX) this.#post(MESSAGE.confirm, { ...renewal, nodeId, durationMs });
  }

  #confirmed(member: number, confirmation: Message<"confirm">): void {
    if (confirmation.nodeId !== this.host.nodeId) return;
    this.#sessions.get(confirmation.client)?.confirmed(member, confirmation);
  }

  readonly #post = <T>(format: Format<T>, message: T): void =>
    this.#outbox.post(format.id, () => format.encode(message));

  #status(name: string): RequestResult {
    const queue = this.sync.queue(name);
    const [first] = queue;
    if (first === undefined || first.token === 0n)
      return STATUS_ANSWER.encode({ nodeId: 0, token: 0n, waiting: queue.size });
    return STATUS_ANSWER.encode({ nodeId: first.nodeId, token: first.token, waiting: queue.size - 1 });
  }
}
