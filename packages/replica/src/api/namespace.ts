import { abortable, CsError, type ListenOptions, whenAborted } from "@corosync/engine";
import { type EventOf, type EventType, Listeners } from "@corosync/engine/internal";
import { checkArgument, checkOptions } from "@corosync/support";
import { emitWarning } from "@corosync/support/system";
import type { ReplicaEvent } from "../protocol/host.ts";
import { because, type ReadOnlyReason } from "../protocol/read-only-reason.ts";
import { encodeKey } from "../store/entry.ts";
import { LIMIT_BYTES } from "../store/store-limits.ts";
import type { CommandKind, Gap, MapChange, StoreStatus, StoreUsage } from "../store/store-messages.ts";
import type { CommandHead, Operation } from "../store/store-state.ts";
import { type StoreClient, type StoreUser, timeoutError } from "./store-client.ts";
import { ClosedError, LockLostError, OutcomeUnknownError } from "./store-errors.ts";
import type { StoreReader } from "./store-reader.ts";
import { onLimit, WAIT_OPTIONS, type WaitOptions } from "./wait-limit.ts";

/** The options of the `ReplicatedMap` methods that write. */
export interface WriteOptions extends WaitOptions {
  /**
   * A lock or leadership from `@corosync/lock` with which to fence the write. The write is refused with a
   * `LockLostError` if the lock is no longer held, if a later holder of the same lock has already written to the store
   * with this option, or if the write has waited for ten minutes.
   */
  readonly lock?: {
    readonly name: string;
    readonly token: bigint;
    readonly held: boolean;
    readonly signal: AbortSignal;
  };
}

/**
 * The replication status, events and administration of the store that contains a map. The store holds all maps of a
 * cluster, and each program that opens it is a member with its own copy. Available as `ReplicatedMap.replicated`.
 */
export interface Replication extends AsyncDisposable {
  /**
   * The current time on the clock that all members of the store share, in milliseconds since 1970. The expiry times of
   * entries refer to this clock.
   */
  readonly timeMs: number;
  /**
   * True if the store can currently apply writes from this member. The value becomes false within about 2 seconds after
   * a majority of the nodes stops responding.
   */
  readonly writable: boolean;
  /**
   * The reason why writes currently have to wait, including the ids of any missing nodes. Null while `writable` is
   * true.
   */
  readonly readOnlyReason: ReadOnlyReason | null;
  /** True if the map did not exist yet when this program opened it. */
  readonly created: boolean;
  /**
   * The ids of the store's members that are currently connected, including this member. Each program that has opened
   * the store is one member. A member's id begins with the id of its node.
   */
  readonly members: readonly string[];
  /** The ids of the voting nodes. A write is acknowledged once a majority of these nodes has it. */
  readonly voters: readonly number[];
  /** This program's member id, as it appears in `members`. */
  readonly id: string;
  /** The store's current size and limits. The figures may be up to 100 ms old. */
  readonly usage: StoreUsage;
  /**
   * A promise that resolves with the reason when the map has stopped permanently. After `close`, the error's code is
   * CS_ERR_BAD_HANDLE.
   */
  readonly ended: Promise<ClosedError>;
  /**
   * Permanently changes the store's size limit on all members. If the new limit is below `usage.bytes`, entries of
   * caches are evicted. Other entries are kept, and writes that add data are refused while the store is over the limit.
   * @param bytes the new limit in bytes on disk, at least 1 MiB. Each member's volume needs a little more than twice
   *   the limit.
   * @throws the same errors as any write; see `ReplicatedMap`
   */
  setLimit(bytes: number, options?: WaitOptions): Promise<void>;
  /**
   * Brings the local copy up to date. Resolves when the local copy has every write that any member had acknowledged
   * before this call. The call needs a majority of the nodes, but does not wait for a disk. Concurrent calls share one
   * exchange of messages.
   * @throws NotAppliedError if `waitMs` elapses; the signal's reason if the signal aborts
   */
  sync(options?: WaitOptions): Promise<void>;
  /**
   * Forces the store to continue after the copies of a majority have been lost, using the newest copy among the
   * connected members. Writes that only the lost copies had are discarded, in all maps of the store.
   *
   * Programs must still be running on a majority of the nodes in the option `nodes`, although their copies may be
   * empty. The call does nothing while the store has a quorum.
   * @throws NotAppliedError if `waitMs` elapses; the signal's reason if the signal aborts
   */
  recover(options?: WaitOptions): Promise<void>;
  /**
   * Adds a listener for the store's events of the given type; see `ReplicaEvent`.
   * @returns a function that removes the listener
   */
  on<T extends EventType<ReplicaEvent>>(
    type: T,
    listener: (event: EventOf<ReplicaEvent, T>) => void,
    options?: ListenOptions,
  ): () => void;
  /**
   * Closes the map. The map's data stays in the store.
   *
   * Closing a program's last map also makes the program leave the store, unless the store belongs to an embedded node
   * that was opened with `peers`. Before leaving, a member without a storage directory hands its node's vote to another
   * member, and waits until that member has the data. A member with a storage directory waits for its last writes.
   *
   * The member leaves regardless when `waitMs` elapses or the signal aborts. `waitMs` defaults to the value given to
   * `replicatedMap`, or else to 30 seconds. If the disk hangs, the storage directory remains locked until the disk
   * responds.
   */
  close(options?: WaitOptions): Promise<void>;
}

/** How long opening a map waits before it prints a warning with the reason for the delay. */
const WARNING_MS = 4000;
const LEAVE_MS = 30_000;
/** How long a program that has given up opening a map still waits for the others. */
const SHUTDOWN_MS = 1000;
/**
 * Later commands for an entry can be longer than the one that has set it: `restore` and `touch` may have a time to live
 * with more digits, and `increment` makes a longer number. Those commands must not exceed the limit for one write.
 */
const ENTRY_SPARE_BYTES = 64;

/** A namespace of a store, as one call of `replicatedMap` has opened it. */
export class Namespace implements Replication, StoreUser {
  created = false;
  readonly waitMs: number | undefined;
  readonly #client: StoreClient;
  readonly #listeners = new Listeners<ReplicaEvent>();
  readonly #stopped = new AbortController();
  /** Functions that check, after each event, whether a wait is over. */
  readonly #conditions = new Set<() => void>();
  #wasWritable = false;
  /** Whether a write creates the map as a cache, if it has been dropped or the store has begun anew. */
  #isCache = false;
  /** The name as the database has it. */
  readonly #key: Buffer;
  readonly ended = new Promise<ClosedError>((resolve) => {
    whenAborted(this.#stopped.signal, () => resolve(this.#stopped.signal.reason));
  });

  constructor(
    client: StoreClient,
    readonly name: string,
    options: WaitOptions,
  ) {
    this.#client = client;
    this.#key = encodeKey(name);
    this.waitMs = options.waitMs;
    client.users.add(this);
  }

  /** @throws ClosedError after `close` */
  query<Result>(read: (reader: StoreReader, map: Buffer) => Result): Result {
    if (!this.#client.users.has(this)) throw this.#stopped.signal.reason;
    return this.#client.query((reader) => read(reader, this.#key));
  }

  get timeMs(): number {
    return this.#client.timeMs;
  }

  get writable(): boolean {
    return this.readOnlyReason === null;
  }

  get readOnlyReason(): ReadOnlyReason | null {
    const { aborted, reason } = this.#stopped.signal;
    return aborted ? { ...because("stopped"), message: reason.message } : this.#client.readOnlyReason;
  }

  get status(): StoreStatus {
    return this.#client.status!;
  }

  get members(): readonly string[] {
    return this.status.members;
  }

  get voters(): readonly number[] {
    return this.status.voters;
  }

  get id(): string {
    return this.status.id;
  }

  get usage(): StoreUsage {
    return this.status.usage;
  }

  /** Waits until the store has a majority, and creates the namespace if necessary. Closes it on failure. */
  async open(
    { signal: given, waitMs }: WaitOptions,
    isCache: boolean | null,
    creates: boolean,
  ): Promise<void> {
    const aborter = new AbortController();
    const limit = { signal: aborter.signal, waitMs: Number.POSITIVE_INFINITY };
    const waiting = () =>
      `${this.name} is waiting: ${this.readOnlyReason?.message ?? "the store has not answered yet"}`;
    // The error at the end of a short wait gives the same reason.
    const cancelWarning =
      waitMs !== undefined && waitMs <= 2 * WARNING_MS
        ? undefined
        : this.#client.clock.setTimer(WARNING_MS, () => emitWarning(waiting(), "ReplicaWarning"));
    let forget: (() => void) | null = null;
    try {
      forget = onLimit(
        this.#client.clock,
        given,
        waitMs,
        () => timeoutError(this),
        (reason) => aborter.abort(reason),
      );
      await this.until(() => this.#client.status?.isReady === true, limit);
      await this.#client.read(this, limit);
      this.created = !this.query((reader, map) => reader.hasMap(map));
      this.#isCache = isCache === true;
      if (this.created && !creates)
        throw new CsError("CS_ERR_NOT_EXIST", this.name, { advice: "The store has no such map." });
      if (this.created || isCache !== null)
        await abortable(this.repeat(["open", [isCache]], limit), aborter.signal);
    } catch (error) {
      await this.close({ waitMs: SHUTDOWN_MS });
      throw error;
    } finally {
      forget?.();
      cancelWarning?.();
    }
  }

  /**
   * @param spareBytes how far the write must stay below the limit for one write
   * @throws the errors that `ReplicatedMap` lists for writes
   */
  write<Result>(
    operation: Operation,
    values: string[],
    kind: CommandKind,
    options: WriteOptions = {},
    spareBytes = kind === "grows" ? ENTRY_SPARE_BYTES : 0,
  ): Promise<Result> {
    const { lock } = options;
    const context = {
      ...(this.#isCache && { isCache: true }),
      ...(lock && { lock: [lock.name, `${lock.token}`, this.timeMs] satisfies [string, string, number] }),
    };
    const head: CommandHead =
      this.#isCache || lock ? [this.name, operation, context] : [this.name, operation];
    const propose = (limit: WaitOptions) =>
      this.#refusal() ??
      this.#client.propose<Result>(this, [JSON.stringify(head), ...values], kind, limit, spareBytes);
    if (lock === undefined) return propose(options);
    const lost = () =>
      new LockLostError(
        `write to ${this.name}`,
        `The write was not applied, because the lock "${lock.name}" is no longer held.`,
      );
    if (!lock.held) return Promise.reject(lost());
    const aborter = new AbortController();
    const hooks = [
      whenAborted(options.signal, () => aborter.abort(options.signal!.reason)),
      whenAborted(lock.signal, () => aborter.abort(lost())),
    ];
    return propose({ ...options, signal: aborter.signal }).finally(() => {
      for (const forget of hooks) forget();
    });
  }

  /** Sends bookkeeping that may be applied twice, so that an outcome which is unknown is no reason to fail. */
  async repeat<Result>(operation: Operation, limit: WaitOptions): Promise<Result> {
    const remaining = this.deadline(limit);
    for (;;) {
      try {
        return await this.write<Result>(operation, [], "bookkeeping", remaining());
      } catch (error) {
        if (!(error instanceof OutcomeUnknownError)) throw error;
      }
    }
  }

  /** For a call of several steps: returns a function that gives the options of the next. That throws when time is over. */
  deadline<Options extends WaitOptions>(options: Options | undefined): () => Partial<Options> & WaitOptions {
    const endMs =
      this.#client.clock.monotonicMs() + (options?.waitMs ?? this.waitMs ?? Number.POSITIVE_INFINITY);
    return () => {
      const waitMs = endMs - this.#client.clock.monotonicMs();
      if (waitMs <= 0) throw timeoutError(this);
      return { ...(options as Options), waitMs };
    };
  }

  async setLimit(bytes: number, options?: WaitOptions): Promise<void> {
    checkArgument("bytes", bytes, LIMIT_BYTES);
    checkOptions(options, WAIT_OPTIONS);
    await this.write(["limit", [bytes]], [], "shrinks", options);
  }

  async sync(options?: WaitOptions): Promise<void> {
    checkOptions(options, WAIT_OPTIONS);
    await (this.#refusal() ?? this.#client.read(this, options));
  }

  /** See `StoreClient.dump`. */
  dump(): AsyncGenerator<string, void, undefined> {
    return this.#client.dump(this);
  }

  /** See `StoreClient.watch`. */
  watch(changed: (change: MapChange<string> | Gap) => void): Int32Array {
    return this.#client.watch(this.name, this.#stopped.signal, changed);
  }

  async recover(options?: WaitOptions): Promise<void> {
    checkOptions(options, WAIT_OPTIONS);
    this.#client.post({ type: "recover", when: "now" });
    await this.until(() => this.#client.readOnlyReason === null, options).finally(() =>
      this.#client.post({ type: "recover", when: "no" }),
    );
  }

  on<T extends EventType<ReplicaEvent>>(
    type: T,
    listener: (event: EventOf<ReplicaEvent, T>) => void,
    options?: ListenOptions,
  ): () => void {
    return this.#listeners.on(type, listener, options);
  }

  async close(options: WaitOptions = {}): Promise<void> {
    checkOptions(options, WAIT_OPTIONS);
    const { signal, waitMs = this.waitMs ?? LEAVE_MS } = options;
    const limit = new AbortController();
    const forget = onLimit(this.#client.clock, signal, waitMs, Error, () => limit.abort());
    this.handle(new ClosedError(new CsError("CS_ERR_BAD_HANDLE", `${this.name} was closed`)));
    await this.#client.remove(this, this.#stopped.signal.reason, limit.signal).finally(forget);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Takes an event, an error that stops the map, or the news that the status has changed. */
  handle(report: ReplicaEvent | ClosedError | "status"): void {
    if (report instanceof ClosedError) this.#stopped.abort(report);
    else if (report !== "status" && report.type !== "writable" && report.type !== "readOnly")
      this.#listeners.emit(report);
    const reason = this.readOnlyReason;
    const hasChanged = this.#wasWritable !== (reason === null);
    this.#wasWritable = reason === null;
    if (hasChanged)
      this.#listeners.emit(reason === null ? { type: "writable" } : { type: "readOnly", reason });
    for (const check of this.#conditions) check();
  }

  /** Waits for a condition, which is checked after each `handle`. @throws the error with which the map stops */
  until(holds: () => boolean, { signal, waitMs = this.waitMs }: WaitOptions = {}): Promise<void> {
    const stopped = this.#stopped.signal;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const end = (settle: () => void) => {
        forget?.();
        this.#conditions.delete(check);
        settle();
      };
      const check = () => {
        if (stopped.aborted) end(() => reject(stopped.reason));
        else if (holds()) end(resolve);
      };
      const forget = onLimit(
        this.#client.clock,
        signal,
        waitMs,
        () => timeoutError(this),
        (reason) => end(() => reject(reason)),
      );
      this.#conditions.add(check);
      check();
    });
  }

  #refusal(): Promise<never> | null {
    const { aborted, reason } = this.#stopped.signal;
    return aborted ? Promise.reject(reason) : null;
  }
}
