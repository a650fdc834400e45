import { ByteSpan } from "@corosync/codec";
import type { Answer, ServerConnection, ServiceEngine, ServiceHost } from "@corosync/service";
import { answering, hearing, Outbox, sendEvent } from "@corosync/service";
import { type Claim, LockTable } from "./lock-table.ts";
import { decode, EVENT, encode, type LockMessage, MESSAGE } from "./protocol.ts";

/** The maximum number of locks that the clients of one node may hold or wait for. */
const WISHES_MAX = 16_384;

/** The lock service of one node. */
export class LockEngine implements ServiceEngine {
  readonly id = 16;
  readonly name = "corosync_lock";
  readonly description = "corosync distributed lock service";
  readonly subsystem = "LOCK";
  readonly ipcName = "lock";
  readonly unloadPriority = 0;
  readonly #table = new LockTable(this, (claim, event) => this.#tell(claim, event));
  readonly sync = this.#table;
  readonly requests = [
    answering(true, (connection, bytes) => this.#acquire(connection, decode(bytes))),
    answering(false, (connection, bytes) => this.#release(connection, decode(bytes).number)),
    answering(false, (_, bytes) => this.#status(decode(bytes).name)),
  ];
  readonly messages = [
    hearing(this, (nodeId, bytes) => this.#table.acquired(nodeId, decode(bytes))),
    hearing(this, (nodeId, bytes) => this.#table.released(nodeId, decode(bytes))),
    hearing(this, (nodeId, bytes) => this.#table.claimed(nodeId, decode(bytes))),
    hearing(this, (nodeId, bytes) => this.#table.stated(nodeId, decode(bytes))),
  ];
  host!: ServiceHost;
  #outbox!: Outbox;
  /** Locks that clients have requested and not released. */
  readonly #wishes = new Map<string, { readonly connection: ServerConnection; readonly number: number }>();

  start(host: ServiceHost): void {
    this.host = host;
    this.#outbox = new Outbox(host);
    host.quorum.subscribe(() => this.#sayQuorum());
  }

  synchronized(): void {
    this.#table.decide();
    this.#sayQuorum();
    this.#outbox.flush();
  }

  connectionClosed(gone: ServerConnection): void {
    for (const { connection, number } of this.#wishes.values())
      if (connection === gone) this.#release(connection, number);
  }

  #acquire(connection: ServerConnection, { number, flag, name }: LockMessage): Answer {
    const wish = `${connection.id}/${number}`;
    if (name === "") return "CS_ERR_INVALID_PARAM";
    if (this.#wishes.has(wish)) return "CS_ERR_EXIST";
    if (this.#wishes.size >= WISHES_MAX) return "CS_ERR_NO_RESOURCES";
    const message = encode({ client: connection.id, number, flag, name });
    if (!this.host.multicast(MESSAGE.acquire, new ByteSpan(message))) return "later";
    this.#wishes.set(wish, { connection, number });
    return "CS_OK";
  }

  #release({ id: client }: ServerConnection, number: number): Answer {
    if (!this.#wishes.delete(`${client}/${number}`)) return "CS_ERR_NOT_EXIST";
    this.#outbox.post(MESSAGE.release, () => encode({ client, number }));
    return "CS_OK";
  }

  #status(name: string): Answer {
    const queue = this.#table.queue(name);
    const [first] = queue;
    if (first === undefined || first.token === 0n) return encode({ ticket: BigInt(queue.size) });
    return encode({ flag: 1, number: first.nodeId, token: first.token, ticket: BigInt(queue.size - 1) });
  }

  /** Tells a client of this node that its request was granted or is lost. */
  #tell({ nodeId, client, number, token }: Claim, event: keyof typeof EVENT): void {
    const wish = nodeId === this.host.nodeId ? this.#wishes.get(`${client}/${number}`) : undefined;
    if (wish === undefined) return;
    if (event === "lost") this.#wishes.delete(`${client}/${number}`);
    sendEvent(wish.connection, EVENT[event], encode({ number, token }));
  }

  /** Announces a change of this node's quorum. Locks are granted only when all members have announced quorum. */
  #sayQuorum(): void {
    if (this.host.synchronizing || this.#table.saidQuorate === this.host.quorum.quorate) return;
    this.#outbox.post(MESSAGE.state, () => this.#table.state());
  }
}
