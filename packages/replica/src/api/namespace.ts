import { abortable, CsError, type ListenOptions, whenAborted } from "@corosync/service";
import { type EventOf, type EventType, Listeners } from "@corosync/service/internal";
import type { ReplicaEvent } from "../protocol/host.ts";
import { because, type ReadOnlyReason } from "../protocol/read-only-reason.ts";
import type { CommandKind, StoreStatus, StoreUsage } from "../store/store-messages.ts";
import type { CommandHead, MapChange } from "../store/store-state.ts";
import type { Table } from "../store/table.ts";
import { type StoreClient, type StoreUser, timeoutError } from "./store-client.ts";
import { onLimit, type WaitOptions } from "./wait-limit.ts";

/** A map's member of the store, and its events. */
export interface Replication extends AsyncDisposable {
  /** The shared time, in milliseconds since 1970, as a command would get it now. */
  readonly timeMs: number;
  /** Whether commands can be applied now. It turns false within about 2 seconds when a majority stops answering. */
  readonly writable: boolean;
  /** Why commands have to wait, with the nodes that are missing; null while `writable`. */
  readonly readOnlyReason: ReadOnlyReason | null;
  /** Whether the store did not have the state yet when this program opened it. */
  readonly created: boolean;
  /** The ids of the store's members that are here. Each program is a member, and its id begins with its node's. */
  readonly members: readonly string[];
  /** The ids of the nodes that vote. */
  readonly voters: readonly number[];
  /** The id of this member, as it appears in `members`. */
  readonly id: string;
  /** How full the store is. It is up to 100 ms old. */
  readonly usage: StoreUsage;
  /** Resolves with the reason when the state stops for good. After `close` that is CS_ERR_BAD_HANDLE. */
  readonly ended: Promise<CsError>;
  /**
   * Resolves when the local copy has every write that any member had acknowledged before this call. Concurrent calls
   * share one round through the ring, which needs a majority but no disk.
   * @throws CsError CS_ERR_TRY_AGAIN when `waitMs` is over; the signal's reason when it aborts
   */
  sync(options?: WaitOptions): Promise<void>;
  /**
   * Goes on with the newest copy of the store that is here, although the majority is lost. Writes that only the lost
   * copies had are given up, in all its states. It still needs programs on a majority of `nodes`, and does nothing while
   * there is a quorum.
   * @throws CsError CS_ERR_TRY_AGAIN when `waitMs` is over; the signal's reason when it aborts
   */
  recover(options?: WaitOptions): Promise<void>;
  /** Calls `listener` with each event of that type, until the function it returns is called. */
  on<T extends EventType<ReplicaEvent>>(
    type: T,
    listener: (event: EventOf<ReplicaEvent, T>) => void,
    options?: ListenOptions,
  ): () => void;
  /**
   * Closes the state; its data stays in the store. With its last state a program leaves the store, unless that belongs to
   * an embedded node with `peers`. A member in memory first hands its node's vote to another one, and waits for that one
   * to have the data; a member on disk waits for its last writes. When `waitMs` is over, 30 seconds by default, or the
   * signal aborts, it leaves regardless. A directory on a disk that hangs stays in use until the disk answers.
   */
  close(options?: WaitOptions): Promise<void>;
}

/** The longest serialized command. In UTF-8 it always fits into one message of the group. */
const COMMAND_CHARACTERS = 64 * 1024 * 1024;
/** How long opening a state waits before it prints a warning with the reason for the delay. */
const WARNING_MS = 4000;
const LEAVE_MS = 30_000;
/** How long a program that has given up opening a state still waits for the others. */
const SHUTDOWN_MS = 1000;

/** A namespace of a store, as one call of `replicatedMap` has opened it. */
export class Namespace implements Replication, StoreUser {
  created = false;
  readonly waitMs: number | undefined;
  readonly #client: StoreClient;
  readonly #listeners = new Listeners<ReplicaEvent>();
  readonly #stopped = new AbortController();
  /** Functions that check, after each event, whether a wait is over. */
  readonly #conditions = new Set<() => void>();
  /** The namespace's slot never changes within a table. */
  readonly #slots = new WeakMap<Table, number>();
  #wasWritable = false;
  #isCache: boolean | null = null;
  /** The epoch in which the namespace was opened. */
  #epoch: number | null = null;
  readonly ended = new Promise<CsError>((resolve) => {
    whenAborted(this.#stopped.signal, () => resolve(this.#stopped.signal.reason));
  });

  constructor(
    client: StoreClient,
    readonly name: string,
    options: WaitOptions,
  ) {
    this.#client = client;
    this.waitMs = options.waitMs;
    client.users.add(this);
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
  async open({ signal: given, waitMs }: WaitOptions, isCache: boolean | null): Promise<void> {
    const aborter = new AbortController();
    const limit = { signal: aborter.signal, waitMs: Number.POSITIVE_INFINITY };
    const waiting = () => `${this.name} is waiting: ${this.readOnlyReason?.message ?? "no answer yet"}`;
    const warning = setTimeout(() => process.emitWarning(waiting(), "ReplicaWarning"), WARNING_MS);
    let forget: (() => void) | null = null;
    try {
      forget = onLimit(
        given,
        waitMs,
        () => timeoutError(this),
        (reason) => aborter.abort(reason),
      );
      await this.until(() => this.#client.status?.isReady === true, limit);
      await this.#client.read(this, limit);
      this.created = this.locked((_, namespace) => namespace < 0);
      this.#isCache = isCache;
      this.#epoch = this.status.epoch;
      if (this.created || isCache !== null) await abortable(this.#create(), aborter.signal);
    } catch (error) {
      await this.close({ waitMs: SHUTDOWN_MS });
      throw error;
    } finally {
      forget?.();
      clearTimeout(warning);
    }
  }

  /** Reads the table at one moment. `namespace` is -1, which has no keys, if the store lacks it. */
  locked<Result>(read: (table: Table, namespace: number) => Result): Result {
    const { table } = this.#client;
    return table.locked(() => {
      if (!this.#slots.get(table)) this.#slots.set(table, table.find(0, this.name));
      return read(table, this.#slots.get(table) || -1);
    });
  }

  write<Result>(
    head: CommandHead,
    values: string[],
    kind: CommandKind,
    options?: WaitOptions,
  ): Promise<Result> {
    const command = [JSON.stringify(head), ...values];
    const length = command.reduce((sum, text) => sum + text.length, 0);
    if (length > COMMAND_CHARACTERS)
      return Promise.reject(new CsError("CS_ERR_TOO_BIG", `propose of ${length} characters to ${this.name}`));
    return this.#refusal() ?? this.#client.propose(this, command, kind, options);
  }

  sync(options?: WaitOptions): Promise<void> {
    return this.#refusal() ?? this.#client.read(this, options);
  }

  /** Returns the chunks of the namespace's entries at one moment. */
  dump(): Promise<Uint8Array[]> {
    return this.#refusal() ?? this.#client.dump(this);
  }

  /** See `StoreClient.watch`. */
  watch(changed: (change: MapChange<string> | null) => void): Int32Array {
    return this.#client.watch(this.name, this.#stopped.signal, changed);
  }

  async recover(options?: WaitOptions): Promise<void> {
    this.#client.post(["recover", "now"]);
    await this.until(() => this.#client.readOnlyReason === null, options).finally(() =>
      this.#client.post(["recover", "no"]),
    );
  }

  on<T extends EventType<ReplicaEvent>>(
    type: T,
    listener: (event: EventOf<ReplicaEvent, T>) => void,
    options?: ListenOptions,
  ): () => void {
    return this.#listeners.on(type, listener, options);
  }

  async close({ signal, waitMs = this.waitMs ?? LEAVE_MS }: WaitOptions = {}): Promise<void> {
    const limit = new AbortController();
    const forget = onLimit(signal, Math.max(1, waitMs), Error, () => limit.abort());
    this.handle(new CsError("CS_ERR_BAD_HANDLE", `${this.name} was closed`));
    await this.#client.remove(this, this.#stopped.signal.reason, limit.signal).finally(forget);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Takes an event, an error that stops the state, or the news that the status has changed. */
  handle(report: ReplicaEvent | CsError | "status"): void {
    if (report instanceof CsError) this.#stopped.abort(report);
    else if (report !== "status" && report.type !== "writable" && report.type !== "readOnly")
      this.#listeners.emit(report);
    const reason = this.readOnlyReason;
    if (reason === null && this.#epoch !== null && this.#epoch !== this.status.epoch) {
      // A store without writes has given way to another, which may not know that this is a cache.
      this.#epoch = this.status.epoch;
      this.#create().catch(() => undefined);
    }
    const hasChanged = this.#wasWritable !== (reason === null);
    this.#wasWritable = reason === null;
    if (hasChanged)
      this.#listeners.emit(reason === null ? { type: "writable" } : { type: "readOnly", reason });
    for (const check of this.#conditions) check();
  }

  /** Waits for a condition, which is checked after each `handle`. @throws the error with which the state stops */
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
        signal,
        waitMs,
        () => timeoutError(this),
        (reason) => end(() => reject(reason)),
      );
      this.#conditions.add(check);
      check();
    });
  }

  /** The command may be repeated, so an outcome that is unknown is no reason to fail. */
  async #create(): Promise<void> {
    const options = { waitMs: Number.POSITIVE_INFINITY };
    await this.write(["open", this.name, [this.#isCache]], [], "bookkeeping", options).catch(
      (error: CsError) =>
        error.code === "CS_ERR_LIBRARY" && !this.#stopped.signal.aborted
          ? this.#create()
          : Promise.reject(error),
    );
  }

  #refusal(): Promise<never> | null {
    const { aborted, reason } = this.#stopped.signal;
    return aborted ? Promise.reject(reason) : null;
  }
}
