import { randomInt } from "node:crypto";
import type { CsError } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import { joinFields } from "../protocol/fields.ts";
import type { Process, ReplicaEvent, ReplicaHost } from "../protocol/host.ts";
import type { Outcome, Proposal } from "../protocol/proposals.ts";
import { because, describe, type ReadOnlyCause, type ReadOnlyReason } from "../protocol/read-only-reason.ts";
import { Replica, TICK_MS } from "../protocol/replica.ts";
import { Database, PAGE_BYTES } from "../storage/database.ts";
import { type StoreDirectory, storageError } from "../storage/directory.ts";
import { LogStorage } from "../storage/log-storage.ts";
import { type Clock, Timer } from "./clock.ts";
import { DiskSpace } from "./disk-space.ts";
import type { NodeList } from "./node-list.ts";
import { PeerTransport } from "./peer-transport.ts";
import { SnapshotLostError } from "./snapshot.ts";
import { defaultLimitBytes, inMib, WRITE_COPIES } from "./store-limits.ts";
import type { GroupEvent, StoreNode, StoreUsage } from "./store-messages.ts";
import type { StoreSettings } from "./store-settings.ts";
import { type CommandHead, NODE_MAP, type Operation, type StateChange, StoreState } from "./store-state.ts";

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
  /** Its command to remove expired entries, while that is on its way. */
  expiry: Proposal | null;
}

type Phase =
  | "running"
  /** The database has refused something, so the open transaction may have half a command. */
  | "failed"
  /** The member has been read from the database again, and stays out of the group until the disk has room. */
  | "waitingForRoom"
  | "stopped";

const NEXT_PHASES: Readonly<Record<Phase, readonly Phase[]>> = {
  running: ["failed", "stopped"],
  failed: ["waitingForRoom", "stopped"],
  waitingForRoom: ["running", "failed", "stopped"],
  stopped: [],
};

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
  /** The option `maxStoreBytes`, until it has been compared with the cluster's limit. */
  #expectedLimitBytes: number | null;
  readonly #space: DiskSpace;
  readonly #timers: Readonly<Record<"tick" | "flush" | "ack" | "expiry" | "rejoin", Timer>>;
  #member: Member;
  #phase: Phase = "running";
  #nodeList: NodeList | null = null;
  /** The changes of the open transaction, and the size of the old values among them. */
  #uncommitted = { changes: [] as (StateChange | null)[], oldBytes: 0 };
  /** The size of the messages that have arrived since the disk was measured. */
  #unmeasuredBytes = 0;
  readonly #retry = { delayMs: RETRY_MS, joinedMs: Number.NEGATIVE_INFINITY };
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
    readonly clock: Clock,
  ) {
    this.#database = new Database(directory.connection, () => directory.reserveForCheckpoint());
    this.#space = new DiskSpace(directory, (text) => this.#warn(text));
    this.#expectedLimitBytes = settings.maxStoreBytes;
    this.#askedLimitBytes = settings.maxStoreBytes ?? defaultLimitBytes(this.#space.volume.volumeBytes);
    this.#timers = {
      tick: new Timer(clock, () => this.#tick()),
      flush: new Timer(clock, () => this.#flush()),
      ack: new Timer(clock, () => this.guard(() => this.#sendHeldAck())),
      expiry: new Timer(clock, () => this.guard(() => this.#expire())),
      rejoin: new Timer(clock, () => this.guard(() => this.#rejoin())),
    };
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
    const reason = this.#phase === "waitingForRoom" ? because("diskFull") : this.replica.readOnlyReason;
    if (reason === null) return null;
    const described = describe(reasonFor(reason, this.#nodeList?.absent), this.#nodeList?.names);
    const { incoming } = this.state.tables;
    if (reason.code !== "catchingUp" || incoming === null) return described;
    const progress = `has received ${inMib(incoming.receivedBytes)} of about ${inMib(incoming.expectedBytes)}`;
    return { ...described, message: `${described.message}, and ${progress}` };
  }

  /** What the operator should do about the disk before it is full, if anything. */
  get diskWarning(): string | null {
    return this.#space.warning;
  }

  get usage(): StoreUsage {
    const { limitBytes, maxWriteBytes, neededVolumeBytes } = this.#space.limits;
    const { bytes } = this.state.tables;
    const permanentBytes = bytes - this.state.cacheBytes;
    const isDiskFull = this.#phase === "waitingForRoom" || this.replica.isDiskFull || this.replica.lacksRoom;
    const { volumeBytes } = this.#space.volume;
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
    this.#timers.tick.start(TICK_MS);
    if (this.#phase === "running") this.group.join(this.#member.pid);
  }

  /** Takes an event of the group that was joined under `pid`. */
  receive(pid: number, event: GroupEvent): void {
    const member = this.#member;
    const { replica } = member;
    if (pid !== member.pid || this.#phase !== "running") return;
    switch (event.type) {
      case "message":
        if (event.sender.pid === pid) member.transport.delivered(event.bytes);
        this.#receive(member, event.sender, event.bytes);
        break;
      case "membership":
        replica.membership(event.processes);
        break;
      case "configuration":
        replica.configuration(event.ring, event.nodes);
        break;
      case "address":
        this.#addresses.set(event.nodeId, event.address);
        break;
      case "disconnected":
      case "overflow":
        replica.disconnected();
        member.transport.disconnected();
        if (event.type === "overflow") this.group.join(pid);
    }
    this.flushSoon();
  }

  /**
   * Decides whether the disks have room for a command that adds data. When too few have, caches give way, by a command that
   * all members apply. A minority with full disks takes nothing from the others.
   */
  makeRoom(command: readonly string[]): boolean {
    const bytes = command.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
    const { roomBytes } = this.#space;
    if (this.#phase === "waitingForRoom" || roomBytes < WRITE_COPIES * bytes) return false;
    if (!this.replica.lacksRoom) return roomBytes >= this.#space.ownLimits.reserveBytes;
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
    this.#timers.flush.start(0);
  }

  /** Runs work on the database, and handles its failure. */
  guard(work: () => void): void {
    try {
      if (this.#phase === "running" || this.#phase === "waitingForRoom") work();
    } catch (error) {
      this.fail(error);
    }
  }

  /** Stops without handing over a vote; see `Replica.leave`. */
  stop(error: CsError): void {
    if (this.#phase === "stopped") return;
    const { storage, transport } = this.#member;
    const wasRunning = this.#phase === "running";
    this.#enter("stopped");
    for (const timer of Object.values(this.#timers)) timer.stop();
    this.#stopped.abort(error);
    transport.close();
    this.group.leave();
    const release = async () => {
      await storage?.idle();
      storage?.persistence.requestCommitIndex();
      if (wasRunning && !storage?.failure) this.#commit();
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

  #enter(phase: Phase): void {
    if (!NEXT_PHASES[this.#phase].includes(phase))
      invariantViolated(`a store cannot go from the phase ${this.#phase} to the phase ${phase}`);
    this.#phase = phase;
  }

  #load(): Member {
    const { settings, node, directory, clock } = this;
    const pid = randomInt(...PIDS);
    const state = new StoreState(this.#database, (change) => this.#collect(change));
    const multicast = (message: Uint8Array) => this.group.multicast(message);
    const transport = new PeerTransport(
      node.nodeId,
      settings.tcpPort,
      multicast,
      (text) => this.#warn(text),
      clock,
    );
    transport.ringAddress = async (nodeId) => this.#addresses.get(nodeId);
    const host: ReplicaHost = {
      send: (message) => this.group.send(message),
      stream: (messages, transfer) =>
        void transport.send(transfer, this.#guarded(messages)).then(() => this.flushSoon()),
      offered: (sender, offer) =>
        transport.receive(sender.nodeId, offer, (bytes) => this.#receive(member, sender, bytes)),
      notify: (event) => queueMicrotask(() => this.#notify(event)),
      failed: (error) => this.fail(error),
      monotonicMs: () => clock.monotonicMs(),
      wallClockMs: () => clock.wallClockMs(),
      random: () => randomInt(2 ** 48 - 1),
    };
    const replica = new Replica(state, { nodeId: node.nodeId, pid }, host, {
      mode: settings.learner ? null : directory.isTemporary ? "memory" : "disk",
      nodes: settings.nodes ?? [],
      returnMs: node.reconnectMs + JOIN_MS,
      limitBytes: this.#askedLimitBytes,
      keptBytes: this.#space.ownLimits.keptBytes,
    });
    const storage =
      replica.persistence &&
      new LogStorage(directory, this.#database, replica.persistence, {
        owner: `the store "${settings.store}" of ${node.name}`,
        nowMs: () => clock.monotonicMs(),
        synced: () => this.#flush(),
        failed: (error) => this.fail(storageError(directory.path, error)),
      });
    this.#database.commitSchema();
    const member: Member = { pid, replica, state, storage, transport, expiry: null };
    return member;
  }

  #collect(change: StateChange | null): void {
    const uncommitted = this.#uncommitted;
    uncommitted.oldBytes += change?.was?.length ?? 0;
    if (change?.was === undefined || uncommitted.oldBytes <= CHANGED_BYTES) uncommitted.changes.push(change);
    else uncommitted.changes.push({ type: "dropped", map: change.map, key: change.key, was: undefined });
  }

  /** A snapshot that meets a damaged entry stops this member, and is not passed on. */
  *#guarded(messages: Iterable<Uint8Array>): Generator<Uint8Array, void, undefined> {
    try {
      for (const message of messages) {
        yield message;
        if (this.#phase !== "running") return;
      }
    } catch (error) {
      if (!(error instanceof SnapshotLostError)) this.fail(error);
    }
  }

  #notify(facts: ReplicaEvent<ReadOnlyCause>): void {
    if (this.#phase !== "running") return;
    const names = this.#nodeList?.names;
    const event = "reason" in facts ? { ...facts, reason: describe(facts.reason, names) } : facts;
    // These may mean lost writes, so they are reported even if the program does not listen.
    if (event.type === "majorityLost") this.#warn(`has lost its majority: ${event.reason.message}`);
    if (event.type === "recovered")
      this.#warn("is continuing without its lost majority, and may be missing acknowledged writes");
    if (event.type === "conflict")
      this.#warn(
        `is missing writes that exist in the copy of a program on node ${names?.get(event.nodeId) ?? event.nodeId}`,
      );
    for (const listener of this.listeners) listener.notify?.(event);
  }

  #receive(member: Member, { nodeId, pid }: Process, message: Uint8Array): void {
    if (member !== this.#member || this.#phase !== "running") return;
    member.replica.message(nodeId, pid, message);
    this.#unmeasuredBytes += message.length;
    if (this.#isMeasureDue) this.#flush();
    else this.flushSoon();
  }

  get #isMeasureDue(): boolean {
    return this.#unmeasuredBytes >= Math.min(TRANSACTION_BYTES, this.#space.ownLimits.maxWriteBytes);
  }

  #tick(): void {
    if (this.#phase === "stopped") return;
    this.#timers.tick.start(TICK_MS);
    this.guard(() => {
      this.replica.tick();
      this.#expire();
    });
    this.#flush(true);
  }

  /** Reads hide expired entries at once, but only a command removes them. Like any, it also evicts what is over the limit. */
  #expire(): void {
    const member = this.#member;
    const { replica, state } = member;
    if (replica.readOnlyReason !== null || member.expiry !== null) return;
    const isOver = state.tables.bytes > this.#space.limits.limitBytes && state.cacheBytes > 0;
    const ownDelayMs = EXPIRY_MS * replica.members.indexOf(replica.id);
    if (!isOver && !state.hasExpired(replica.timeMs - ownDelayMs)) return;
    member.expiry = this.#maintain(["expire", []], () => {
      member.expiry = null;
      this.#timers.expiry.start(0);
    });
  }

  #maintain(operation: Operation, done: () => void): Proposal {
    return this.propose([JSON.stringify([NODE_MAP, operation] satisfies CommandHead)], false, done);
  }

  /** Ends the open transaction, and reports it. */
  #flush(isTick = false): void {
    this.guard(() => {
      const { replica, state } = this;
      if (this.#phase === "running") this.#advance();
      if (this.#phase === "failed") return;
      if (this.#database.hasChanges)
        invariantViolated("results are reported before their transaction has ended");
      this.#followLimit();
      const { changes } = this.#uncommitted;
      this.#uncommitted = { changes: [], oldBytes: 0 };
      for (const listener of this.listeners) listener.committed(changes, isTick);
      if (this.#phase !== "running") return;
      if (isTick || this.#isMeasureDue) this.#measure();
      if (replica.hasBacklog || state.tables.hasObsolete) this.flushSoon();
    });
  }

  #advance(): void {
    const { replica, state } = this;
    const holdsAckBack = replica.flush();
    if (this.#phase === "failed") return;
    // The other members write to their disks while this one does.
    this.group.flush();
    if (replica.isOpen) state.tables.abandonSnapshot();
    state.tables.deleteObsolete();
    this.#commit();
    if (holdsAckBack) this.#timers.ack.start(HOLD_BACK_MS);
  }

  #sendHeldAck(): void {
    this.replica.flush(true);
    this.flushSoon();
  }

  #commit(): void {
    const { state, storage } = this.#member;
    state.tables.save();
    (storage ?? this.#database).commit();
    this.directory.checkpointIfDue();
  }

  #measure(): void {
    this.#unmeasuredBytes = 0;
    this.#space.measure();
    this.replica.isDiskFull = this.#space.isNearlyFull;
  }

  #followLimit(): void {
    const { replica, state } = this;
    const limitBytes =
      state.tables.totals.limitBytes ?? replica.lastTerm?.limitBytes ?? this.#askedLimitBytes;
    this.#space.setLimit(limitBytes);
    replica.setKeptBytes(this.#space.ownLimits.keptBytes);
    if (!replica.isOpen || this.#expectedLimitBytes === null) return;
    if (limitBytes !== this.#expectedLimitBytes)
      this.#warn(
        `has a limit of ${inMib(limitBytes)}. The option maxStoreBytes, which is ${inMib(this.#expectedLimitBytes)}, applies only to a new store; call setLimit to change the limit`,
      );
    this.#expectedLimitBytes = null;
  }

  /** Stops the member for an error of its database, or starts it again if the disk merely lacks room. */
  fail(error: unknown): void {
    if (this.#phase === "failed" || this.#phase === "stopped") return;
    this.#enter("failed");
    // This may be called from within the replica.
    queueMicrotask(() => {
      this.#restartAfter(error).catch((cause) => this.stop(storageError(this.directory.path, cause)));
    });
  }

  /**
   * The replica is ahead of a database that has refused a transaction. So it starts again from the database, as after a
   * crash, and stays out of the group until there is room. The program goes on reading meanwhile.
   * @throws the error, unless it means that there is no room
   */
  async #restartAfter(error: unknown): Promise<void> {
    const old = this.#member;
    if (old.storage === null || !this.directory.probeForFullDisk((error as Error).cause ?? error))
      throw error;
    old.transport.close();
    this.group.leave();
    this.#database.rollBack();
    await old.storage.idle();
    if (old.storage.failure !== null) throw old.storage.failure;
    if (this.#phase === "stopped") return;
    this.#uncommitted = { changes: [], oldBytes: 0 };
    this.#member = this.#load();
    this.#enter("waitingForRoom");
    this.replica.recovers = old.replica.recovers;
    if (this.#nodeList !== null) this.setNodeList(this.#nodeList);
    for (const listener of this.listeners) listener.restarted(old.replica);
    const retry = this.#retry;
    const isRepeated = this.clock.monotonicMs() - retry.joinedMs < 2 * RETRY_MAX_MS;
    if (!isRepeated)
      this.#warn(
        "has disconnected from the other members, because its disk has refused a write. The store will rejoin when the disk has free space",
      );
    retry.delayMs = isRepeated ? Math.min(2 * retry.delayMs, RETRY_MAX_MS) : RETRY_MS;
    this.#timers.rejoin.start(retry.delayMs);
    this.flushSoon();
  }

  #rejoin(): void {
    if (!this.directory.reclaimRoom()) return void this.#timers.rejoin.start(RETRY_MS);
    this.#retry.joinedMs = this.clock.monotonicMs();
    this.#enter("running");
    this.#measure();
    this.group.join(this.#member.pid);
  }

  #warn(text: string): void {
    for (const listener of this.listeners) listener.warn(`The store "${this.settings.store}" ${text}`);
  }
}

/** Rewords a wait for the store's creation if the nodes are peers, which have a list `absent` and no option `nodes`. */
function reasonFor(reason: ReadOnlyCause, absent: readonly number[] | undefined): ReadOnlyCause {
  if (absent === undefined) return reason;
  if (reason.code === "notCreated") return because("notFounded", reason.nodes);
  return reason.code === "noVoters" && absent.length > 0 ? because("notFounded", absent) : reason;
}
