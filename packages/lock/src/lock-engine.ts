import { ByteSpan } from "@corosync/codec";
import type { RequestResult, ServerConnection, ServiceEngine, ServiceHost } from "@corosync/engine";
import { messageHandler, Outbox, requestHandler } from "@corosync/engine";
import type { ConfigurationChange } from "@corosync/engine/internal";
import { LOCK_REFUSAL_KEY } from "@corosync/support";
import { FORCE_KEY, type Refusal } from "./lock-decision.ts";
import { LeaseTable } from "./lock-leases.ts";
import { Majority } from "./lock-majority.ts";
import { Session } from "./lock-session.ts";
import { LockTable } from "./lock-table.ts";
import {
  CLAIMS_MAX,
  type Claim,
  type Format,
  LOCK_FORMATS,
  LOCK_REQUEST_FORMATS,
  MESSAGE,
  type Message,
  REFUSAL,
  REQUEST,
  REQUESTS_MAX,
} from "./protocol.ts";

/** The lock service of one node. */
export class LockEngine implements ServiceEngine {
  readonly id = 16;
  readonly name = "corosync_lock";
  readonly description = "corosync distributed lock service";
  readonly subsystem = "LOCK";
  readonly ipcName = "lock";
  readonly unloadPriority = 0;
  readonly formats = LOCK_FORMATS;
  readonly requestFormats = LOCK_REQUEST_FORMATS;
  readonly needsGrowingRingSequence = true;
  readonly sync = new LockTable(this);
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
    this.#handler(MESSAGE.state, (sender, state) => this.#stated(sender, state)),
    this.#handler(MESSAGE.renew, (sender, renewal) => this.#confirm(sender, renewal)),
    this.#handler(MESSAGE.confirm, (sender, confirmation) => this.#confirmed(sender, confirmation)),
    this.#handler(MESSAGE.lease, (_, lease) => this.leases.reserve(lease)),
  ];
  readonly configurationChanged = (change: ConfigurationChange): void => {
    this.majority.nodesLeft(change);
    this.sync.remain(change.members);
  };
  readonly messageUnreadable = (nodeId: number) => this.sync.unreadable(nodeId);
  host!: ServiceHost;
  leases!: LeaseTable;
  majority!: Majority;
  /** Why the ring grants no locks. It is null while the ring grants them, and before the first ring. */
  #refusal: Refusal | null = null;
  #stopWatching: readonly (() => void)[] = [];
  #outbox!: Outbox;
  readonly #sessions = new Map<number, Session>();
  /** The number of requests in all sessions. */
  #requestCount = 0;

  /** @param leaseMs by default, it follows from the ring's timeouts */
  constructor(readonly leaseMs?: number) {}

  start(host: ServiceHost): void {
    this.host = host;
    this.#outbox = new Outbox(host);
    this.leases = new LeaseTable(host, this.leaseMs);
    this.majority = new Majority(host);
    let cancelReport = (): void => undefined;
    // A reload changes one key at a time, so read the complete configuration in a later turn of the event loop.
    const configurationChanged = () => {
      cancelReport();
      cancelReport = host.setTimer(0, this.#report);
    };
    const anyChange = { add: true, modify: true, delete: true, prefix: true };
    this.#stopWatching = [
      host.quorum.subscribe(this.#report),
      host.map.track("nodelist.", anyChange, configurationChanged),
      host.map.track("quorum.", anyChange, configurationChanged),
      host.map.track(FORCE_KEY, { add: true, modify: true }, () => host.setTimer(0, () => this.#force())),
    ];
  }

  stop(): void {
    for (const stop of this.#stopWatching) stop();
    this.host.map.delete(LOCK_REFUSAL_KEY);
  }

  claimChanged(claim: Claim, event: "granted" | "lost"): void {
    const session = claim.nodeId === this.host.nodeId ? this.#sessions.get(claim.client) : undefined;
    if (session?.requests.has(claim.number)) session[event](claim);
  }

  /** A ring that this node has missed may have granted leases, and higher tokens than those of the pending grants. */
  grantsMissed(): void {
    this.leases.forget();
    for (const session of this.#sessions.values()) session.revokePending();
  }

  decided(refusal: Refusal | null): void {
    if (refusal?.text === this.#refusal?.text) return;
    this.#refusal = refusal;
    if (refusal === null) this.host.map.delete(LOCK_REFUSAL_KEY);
    else this.host.map.setString(LOCK_REFUSAL_KEY, refusal.text);
    this.host.log(refusal?.level ?? "notice", refusal?.text ?? "This ring is granting locks.");
    for (const session of this.#sessions.values()) session.explain(refusal?.text ?? "");
  }

  synchronized(): void {
    this.sync.decide();
    this.#outbox.flush();
    for (const session of this.#sessions.values()) session.askToRenew();
  }

  connectionOpened(connection: ServerConnection): void {
    this.#sessions.set(
      connection.id,
      new Session(connection, this.leases, this.#post, () => this.#requestCount--),
    );
  }

  connectionClosed({ id }: ServerConnection): void {
    const session = this.#sessions.get(id);
    session?.close();
    this.#requestCount -= session?.requests.size ?? 0;
    this.#sessions.delete(id);
  }

  #handler<T>(format: Format<T>, handle: (sender: number, message: T) => void) {
    return messageHandler(this, (sender, bytes) => handle(sender, format.decode(bytes)));
  }

  readonly #report = (): void => this.#outbox.post(MESSAGE.state.id, () => this.sync.state());

  /** A force on one member applies to the whole ring. */
  #stated(sender: number, state: Message<"state">): void {
    const isNewForce = this.sync.stated(sender, state) && state.majority.isForced && !this.majority.isForced;
    if (isNewForce) this.#continueWithoutMajority();
  }

  /** Carries out the request that an administrator has written to the configuration map. */
  #force(): void {
    const { host } = this;
    const isRequested = host.map.string(FORCE_KEY) === "yes";
    host.map.delete(FORCE_KEY);
    if (!isRequested) return;
    if (this.#refusal?.canBeForced && !host.synchronizing) this.#continueWithoutMajority();
    else
      host.log(
        "warning",
        "The administrator's request to continue is ignored, because locks are not waiting for a majority in a quorate ring.",
      );
  }

  #continueWithoutMajority(): void {
    this.majority.force();
    this.host.log(
      "warning",
      `An administrator has forced this ring to grant locks without a majority, until another node joins. The first lock is granted after one lease of ${this.leases.ownMs} ms.`,
    );
    this.#report();
  }

  #session(client: number): Session {
    return this.#sessions.get(client)!;
  }

  #acquire(client: number, { number, waits, name }: Omit<Message<"acquire">, "client">): RequestResult {
    const session = this.#session(client);
    const { requests } = session;
    if (name === "") return "CS_ERR_INVALID_PARAM";
    if (requests.has(number)) return "CS_ERR_EXIST";
    if (this.#requestCount >= REQUESTS_MAX) return "CS_ERR_NO_RESOURCES";
    const message = new ByteSpan(MESSAGE.acquire.encode({ client, number, waits, name }));
    if (!this.host.multicast(MESSAGE.acquire.id, message)) return "later";
    requests.set(number, null);
    this.#requestCount++;
    session.explain(this.#refusal?.text ?? "");
    return "CS_OK";
  }

  /** A renewal covers all locks that the table has granted to its program by now. */
  #confirm(nodeId: number, renewal: Message<"renew">): void {
    const durationMs = this.leases.ownMs;
    this.leases.extend(nodeId, durationMs);
    const confirm = (isSafe = true) => {
      if (isSafe && this.#outbox.length < CLAIMS_MAX)
        this.#post(MESSAGE.confirm, { ...renewal, nodeId, durationMs });
    };
    // Members without the service do not confirm. Safe delivery shows that they were still in this ring.
    const { members, confirmers } = this.leases;
    if (nodeId === this.host.nodeId && confirmers.length < members.length) this.host.whenSafe(confirm);
    else confirm();
  }

  #confirmed(member: number, confirmation: Message<"confirm">): void {
    if (confirmation.nodeId !== this.host.nodeId) return;
    this.#sessions.get(confirmation.client)?.confirmed(member, confirmation);
  }

  readonly #post = <T>(format: Format<T>, message: T): void =>
    this.#outbox.post(format.id, () => format.encode(message));

  #status(name: string): RequestResult {
    const queue = this.sync.queue(name);
    const { first } = queue;
    const status =
      first === undefined || first.token === 0n
        ? { nodeId: 0, token: 0n, waiting: queue.size }
        : { nodeId: first.nodeId, token: first.token, waiting: queue.size - 1 };
    return REFUSAL.statusAnswer.encode({ ...status, refusal: this.#refusal?.text ?? "" });
  }
}
