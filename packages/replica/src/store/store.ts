import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import type { CsError } from "@corosync/service";
import { joinFields } from "../protocol/fields.ts";
import type { ReplicaEvent, ReplicaHost } from "../protocol/host.ts";
import type { Outcome, Proposal } from "../protocol/proposals.ts";
import { because, describe, type ReadOnlyCause, type ReadOnlyReason } from "../protocol/read-only-reason.ts";
import { Replica, TICK_MS } from "../protocol/replica.ts";
import { Database, PAGE_BYTES } from "../storage/database.ts";
import { type StoreDirectory, storageError } from "../storage/directory.ts";
import { LogStorage } from "../storage/log-storage.ts";
import { isOutOfRoom } from "../storage/sqlite.ts";
import type { NodeList } from "./node-list.ts";
import { PeerTransport } from "./peer-transport.ts";
import { defaultLimitBytes, inMib, limitsOf, WRITE_COPIES } from "./store-limits.ts";
import type { GroupEvent, StoreNode, StoreUsage } from "./store-messages.ts";
import type { StoreSettings } from "./store-settings.ts";
import { type CommandHead, NODE_MAP, type Operation, type StateChange, StoreState } from "./store-state.ts";
import { SnapshotLostError } from "./tables.ts";

/** A store's process group, which is in another thread. */
export interface StoreGroup {
  join(pid: number): void;
  leave(): void;
  send(message: Uint8Array): void;
  /** Resolves when the group has room for more. @throws when the engine is lost */
  multicast(message: Uint8Array): Promise<void>;
  /** Passes on what was sent, without waiting for the end of the turn. */
  flush(): void;
}

/** What a store reports to those that use it in its own thread. */
export interface StoreListener {
  /** Called after each transaction and each tick. A change is null if a snapshot has replaced all maps. */
  committed(changes: readonly (StateChange | null)[], isTick: boolean): void;
  /** Called when `replica` has been replaced, with the old one, which settles no more proposals. */
  restarted(old: Replica): void;
  notify?(event: ReplicaEvent): void;
  warn(text: string): void;
}

/** One run of the replica on the database. */
interface Member {
  readonly pid: number;
  readonly replica: Replica;
  readonly state: StoreState;
  readonly storage: LogStorage | null;
  readonly transport: PeerTransport;
}

/** How long an acknowledgement that is probably not needed is held back. A write waits this long if it was needed. */
const HOLD_BACK_MS = 10;
/** The time allowed for connecting and joining, on top of the longest pause between two attempts to reconnect. */
const JOIN_MS = 3000;
/** Members join under random numbers above all real process ids, which programs in containers can have in common. */
const PIDS = [2 ** 22, 2 ** 31] as const;
/** Each member removes expired entries this much later than the one before it, and so steps in if that one hangs. */
const EXPIRY_MS = 400;
/** A transaction ends, and the room on the disk is measured, after this much has arrived. */
const TRANSACTION_BYTES = 512 * 1024;
/** The most old values that one transaction keeps for watchers. A few small commands can delete far more. */
const CHANGED_BYTES = 16 * 1024 * 1024;
/** How soon a disk that has refused a write is tried again. The time doubles while the member fails again at once. */
const [RETRY_MS, RETRY_MAX_MS] = [500, 30_000];

/** One member of a store: it connects a replica and its state to a process group, a database and timers. */
export class Store {
  readonly listeners = new Set<StoreListener>();
  readonly #database: Database;
  readonly #stopped = new AbortController();
  readonly #addresses = new Map<number, string | undefined>();
  /** The limit that this member asks for if the store is created. */
  readonly #askedLimitBytes: number;
  #member: Member;
  /** A member that has "failed" may have half a command in its transaction. One that is "waiting" has left the group. */
  #phase: "running" | "failed" | "waiting" = "running";
  #nodeList: NodeList | null = null;
  /** Those of the open transaction, and the size of the old values among them. */
  #changes: (StateChange | null)[] = [];
  #changedBytes = 0;
  /** The sizes that follow from the cluster's limit, and the same for what this member's volume can hold of it. */
  #limits = limitsOf(0);
  #ownLimits = limitsOf(0);
  #disk: ReturnType<StoreDirectory["measure"]>;
  #unmeasuredBytes = 0;
  #retry = { delayMs: RETRY_MS, joinedMs: Number.NEGATIVE_INFINITY };
  #isFlushDue = false;
  #isTickDue = false;
  #holdsBack = false;
  #isExpiring = false;
  #hasComparedLimit = false;
  #release!: (released: Promise<void>) => void;
  /** Resolves when the store has stopped and released its directory. */
  readonly released = new Promise<void>((resolve) => {
    this.#release = resolve;
  });

  /** Reads the directory. Call `setNodeList` and `start` next. @throws the errors of `LogStorage` */
  constructor(
    readonly settings: StoreSettings,
    readonly node: StoreNode,
    readonly directory: StoreDirectory,
    readonly group: StoreGroup,
  ) {
    this.#database = new Database(directory.connection);
    this.#disk = directory.measure();
    this.#askedLimitBytes = settings.maxStoreBytes ?? defaultLimitBytes(this.#disk.volumeBytes);
    this.#member = this.#load();
    this.#followLimit();
  }

  get replica(): Replica {
    return this.#member.replica;
  }

  get state(): StoreState {
    return this.#member.state;
  }

  /** Aborts with a CsError when this member has stopped for good. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  get readOnlyReason(): ReadOnlyReason | null {
    const reason = this.#phase === "waiting" ? because("diskFull") : this.replica.readOnlyReason;
    const { absent = [], names } = this.#nodeList ?? {};
    if (reason?.code === "noVoters" && absent.length > 0)
      return describe(because("notFounded", absent), names);
    return reason && describe(reason, this.#nodeList?.names);
  }

  get usage(): StoreUsage {
    const { limitBytes, maxWriteBytes, neededVolumeBytes } = this.#limits;
    const { bytes } = this.state.tables;
    const permanentBytes = bytes - this.state.cacheBytes;
    const isDiskFull = this.#phase === "waiting" || this.replica.isDiskFull || this.replica.lacksRoom;
    const { volumeBytes } = this.#disk;
    return { bytes, permanentBytes, limitBytes, maxWriteBytes, isDiskFull, volumeBytes, neededVolumeBytes };
  }

  setNodeList(nodeList: NodeList): void {
    this.#nodeList = nodeList;
    const { addresses, voters, mayCreate, request } = nodeList;
    this.#member.transport.addresses = addresses;
    if (this.settings.nodes === null && voters.length > 0) this.replica.setNodes(voters, mayCreate, request);
  }

  /** Joins the store's group. */
  start(): void {
    const timer = setInterval(() => (this.stopped.aborted ? clearInterval(timer) : this.#tick()), TICK_MS);
    if (this.#phase === "running") this.group.join(this.#member.pid);
  }

  /** Takes an event of the group that was joined under `pid`. */
  receive(pid: number, event: GroupEvent): void {
    const member = this.#member;
    const { replica } = member;
    if (pid !== member.pid || this.stopped.aborted) return;
    if (event[0] === "message" && event[2] === pid) member.transport.delivered(event[3]);
    if (event[0] === "message") this.#receive(member, event[1], event[2], event[3]);
    else if (event[0] === "membership") replica.membership(event[1]);
    else if (event[0] === "configuration") replica.configuration(event[1], event[2]);
    else if (event[0] === "address") this.#addresses.set(event[1], event[2]);
    else {
      replica.disconnected();
      member.transport.disconnected();
    }
    if (event[0] === "overflow" && this.#phase === "running") this.group.join(pid);
    this.flushSoon();
  }

  /**
   * Decides whether the disks have room for a command that adds data. When too few have, caches give way, by a command that
   * all members apply. A minority with full disks takes nothing from the others.
   */
  makeRoom(command: readonly string[]): boolean {
    const bytes = command.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
    const { roomBytes } = this.#disk;
    if (this.#phase === "waiting" || roomBytes < WRITE_COPIES * bytes) return false;
    if (!this.replica.lacksRoom) return roomBytes >= this.#ownLimits.reserveBytes;
    if (this.state.cacheBytes < bytes) return false;
    this.#maintain(["evict", [2 * bytes + PAGE_BYTES]], () => undefined);
    return true;
  }

  /** @param command a `CommandHead` in JSON, and its values */
  propose(command: readonly string[], isWrite: boolean, settle: (outcome: Outcome) => void): Proposal {
    const proposal = { command: joinFields(command), isWrite, settle };
    this.replica.propose(proposal);
    this.flushSoon();
    return proposal;
  }

  /** Flushes after the messages that are waiting for this thread, so that they share a transaction. */
  flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    setImmediate(() => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  /** Runs work on the database, and handles its failure. */
  guard(work: () => void): void {
    try {
      if (this.#phase !== "failed" && !this.stopped.aborted) work();
    } catch (error) {
      this.fail(error);
    }
  }

  /** Stops without handing over a vote; see `Replica.leave`. */
  stop(error: CsError): void {
    if (this.stopped.aborted) return;
    const { storage, transport } = this.#member;
    this.#stopped.abort(error);
    transport.close();
    this.group.leave();
    const release = async () => {
      await storage?.idle();
      storage?.persistence.requestCommitIndex();
      if (this.#phase === "running") this.#commit();
      await storage?.idle();
    };
    // What a last write fails to save was never acknowledged.
    const ignore = () => undefined;
    this.#release(
      release()
        .catch(ignore)
        .then(() => this.directory.close())
        .catch(ignore),
    );
  }

  #load(): Member {
    const { settings, node, directory } = this;
    const pid = randomInt(...PIDS);
    const state = new StoreState(this.#database, (change) => this.#collect(change));
    const multicast = (message: Uint8Array) => this.group.multicast(message);
    const transport = new PeerTransport(node.nodeId, settings.tcpPort, multicast, (text) => this.#warn(text));
    transport.ringAddress = async (nodeId) => this.#addresses.get(nodeId);
    const host: ReplicaHost = {
      send: (message) => this.group.send(message),
      stream: (messages, transfer) =>
        void transport.send(transfer, this.#guarded(messages)).then(() => this.flushSoon()),
      offered: (sender, offer) =>
        transport.receive(sender.nodeId, offer, (bytes) =>
          this.#receive(member, sender.nodeId, sender.pid, bytes),
        ),
      notify: (event) => queueMicrotask(() => this.#notify(event)),
      failed: (error) => this.fail(error),
      monotonicMs: () => performance.now(),
      wallClockMs: () => Date.now(),
      random: () => randomInt(2 ** 48 - 1),
    };
    const replica = new Replica(state, { nodeId: node.nodeId, pid }, host, {
      mode: settings.learner ? null : directory.isTemporary ? "memory" : "disk",
      nodes: settings.nodes ?? [],
      returnMs: node.reconnectMs + JOIN_MS,
      limitBytes: this.#askedLimitBytes,
      keptBytes: this.#ownLimits.keptBytes,
    });
    const storage =
      replica.persistence &&
      new LogStorage(directory, this.#database, replica.persistence, {
        owner: `the store "${settings.store}" of ${node.name}`,
        nowMs: () => performance.now(),
        synced: () => this.#flush(),
        failed: (error) => this.fail(storageError(directory.path, error)),
      });
    this.#database.commit();
    const member = { pid, replica, state, storage, transport };
    return member;
  }

  #collect(change: StateChange | null): void {
    this.#changedBytes += change?.was?.length ?? 0;
    if (change?.was === undefined || this.#changedBytes <= CHANGED_BYTES) this.#changes.push(change);
    else this.#changes.push({ type: "dropped", map: change.map, key: change.key, was: undefined });
  }

  /** A snapshot that meets a damaged entry stops this member, and is not passed on. */
  *#guarded(messages: Iterable<Uint8Array>): Generator<Uint8Array, void, undefined> {
    try {
      for (const message of messages) {
        yield message;
        if (this.#phase !== "running" || this.stopped.aborted) return;
      }
    } catch (error) {
      if (!(error instanceof SnapshotLostError)) this.fail(error);
    }
  }

  #notify(facts: ReplicaEvent<ReadOnlyCause>): void {
    if (this.#phase === "failed") return;
    const names = this.#nodeList?.names;
    const event = "reason" in facts ? { ...facts, reason: describe(facts.reason, names) } : facts;
    // These may mean lost writes, so they are reported even if the program does not listen.
    if (event.type === "majorityLost") this.#warn(`has lost its majority: ${event.reason.message}`);
    if (event.type === "recovered")
      this.#warn("continues without its majority, and may be missing acknowledged writes");
    if (event.type === "conflict")
      this.#warn(`lacks writes that a program on node ${names?.get(event.nodeId) ?? event.nodeId} has`);
    for (const listener of this.listeners) listener.notify?.(event);
  }

  #receive(member: Member, nodeId: number, pid: number, message: Uint8Array): void {
    if (member !== this.#member || this.#phase !== "running" || this.stopped.aborted) return;
    member.replica.message(nodeId, pid, message);
    this.#unmeasuredBytes += message.length;
    if (this.#unmeasuredBytes >= Math.min(TRANSACTION_BYTES, this.#ownLimits.maxWriteBytes)) this.#flush();
    else this.flushSoon();
  }

  #tick(): void {
    this.guard(() => {
      this.replica.tick();
      this.#isTickDue = true;
      this.#expire();
      this.flushSoon();
    });
  }

  /** Reads hide expired entries at once, but only a command removes them. Like any, it also evicts what is over the limit. */
  #expire(): void {
    const { replica, state } = this;
    if (replica.readOnlyReason !== null || this.#isExpiring) return;
    const isOver = state.tables.bytes > this.#limits.limitBytes && state.cacheBytes > 0;
    if (!isOver && !state.hasExpired(replica.timeMs - EXPIRY_MS * replica.members.indexOf(replica.id)))
      return;
    this.#isExpiring = true;
    this.#maintain(["expire", []], () => {
      this.#isExpiring = false;
      setImmediate(() => this.guard(() => this.#expire()));
    });
  }

  #maintain(operation: Operation, done: () => void): void {
    this.propose([JSON.stringify([NODE_MAP, operation] satisfies CommandHead)], false, done);
  }

  #flush(): void {
    this.guard(() => {
      const { replica, state } = this;
      const isTick = this.#isTickDue;
      this.#isTickDue = false;
      if (this.#phase === "running") this.#advance();
      if (this.#phase === "failed") return;
      if (isTick || this.#unmeasuredBytes >= Math.min(TRANSACTION_BYTES, this.#ownLimits.maxWriteBytes)) {
        this.#disk = this.directory.measure();
        this.#unmeasuredBytes = 0;
        // The others hear of it, and caches give way, before this member has to refuse anything.
        replica.isDiskFull = this.#disk.roomBytes < 1.5 * this.#ownLimits.reserveBytes;
      }
      this.#followLimit();
      const changes = this.#changes;
      this.#changes = [];
      this.#changedBytes = 0;
      for (const listener of this.listeners) listener.committed(changes, isTick);
      if (replica.hasBacklog || (this.#phase === "running" && state.tables.hasObsolete)) this.flushSoon();
    });
  }

  #advance(): void {
    const { replica, state } = this;
    const holdsBack = replica.flush();
    if (this.#phase === "failed") return;
    // The other members write to their disks while this one does.
    this.group.flush();
    if (replica.isOpen) state.tables.abandonSnapshot();
    state.tables.deleteObsolete();
    this.#commit();
    if (!holdsBack || this.#holdsBack) return;
    this.#holdsBack = true;
    setTimeout(() => {
      this.#holdsBack = false;
      this.guard(() => replica.flush(true));
      this.flushSoon();
    }, HOLD_BACK_MS);
  }

  #commit(): void {
    const { state, storage } = this.#member;
    state.tables.save();
    (storage ?? this.#database).commit();
  }

  #followLimit(): void {
    const { replica, state, settings } = this;
    const limitBytes =
      state.tables.totals.limitBytes ?? replica.lastTerm?.limitBytes ?? this.#askedLimitBytes;
    if (replica.isOpen && !this.#hasComparedLimit && limitBytes !== (settings.maxStoreBytes ?? limitBytes))
      this.#warn(
        `has a limit of ${inMib(limitBytes)}. The option maxStoreBytes, which is ${inMib(this.#askedLimitBytes)}, counts only for a new store; call setLimit to change the limit`,
      );
    this.#hasComparedLimit ||= replica.isOpen;
    const ownBytes = Math.min(limitBytes, Math.floor(this.#disk.volumeBytes / 2.5));
    if (limitBytes === this.#limits.limitBytes && ownBytes === this.#ownLimits.limitBytes) return;
    this.#limits = limitsOf(limitBytes);
    this.#ownLimits = limitsOf(ownBytes);
    replica.setKeptBytes(this.#ownLimits.keptBytes);
    // The reserve has room for a write-ahead log of this length.
    const pages = Math.ceil(this.#ownLimits.maxWriteBytes / PAGE_BYTES);
    this.directory.connection.exec(`PRAGMA wal_autocheckpoint = ${pages}`);
  }

  /** Stops the member for an error of its database, or starts it again if the disk merely lacks room. */
  fail(error: unknown): void {
    if (this.#phase === "failed") return;
    this.#phase = "failed";
    const mayReturn = this.#member.storage !== null && isOutOfRoom((error as Error).cause ?? error);
    // This may be called from within the replica.
    queueMicrotask(() => {
      const stop = (cause: unknown) => this.stop(storageError(this.directory.path, cause));
      if (mayReturn) this.#restart().catch(stop);
      else stop(error);
    });
  }

  /**
   * The replica is ahead of a database that has refused a transaction. So it starts again from the database, as after a
   * crash, and stays out of the group until there is room. The program goes on reading meanwhile.
   */
  async #restart(): Promise<void> {
    const old = this.#member;
    old.transport.close();
    this.group.leave();
    this.#database.rollBack();
    await old.storage!.idle();
    if (old.storage!.failure !== null) throw old.storage!.failure;
    if (this.stopped.aborted) return;
    this.#changes = [];
    this.#isExpiring = false;
    this.#member = this.#load();
    this.#phase = "waiting";
    this.replica.recovers = old.replica.recovers;
    if (this.#nodeList !== null) this.setNodeList(this.#nodeList);
    for (const listener of this.listeners) listener.restarted(old.replica);
    const isRepeated = performance.now() - this.#retry.joinedMs < 2 * RETRY_MAX_MS;
    if (!isRepeated)
      this.#warn("has left the others until there is room on its disk, which has refused a write");
    const delayMs = isRepeated ? Math.min(2 * this.#retry.delayMs, RETRY_MAX_MS) : RETRY_MS;
    await delay(delayMs);
    while (!this.stopped.aborted && !this.directory.hasRoom()) await delay(RETRY_MS);
    if (this.stopped.aborted) return;
    this.#retry = { delayMs, joinedMs: performance.now() };
    this.#phase = "running";
    this.group.join(this.#member.pid);
  }

  #warn(text: string): void {
    for (const listener of this.listeners) listener.warn(`The store "${this.settings.store}" ${text}`);
  }
}
