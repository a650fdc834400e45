import { join, resolve } from "node:path";
import { MessageChannel, type MessagePort } from "node:worker_threads";
import type { Cluster, Unready } from "@corosync/client";
import { CsError, whenAborted } from "@corosync/engine";
import { emitWarning } from "@corosync/support/system";
import type { ReplicaEvent } from "../protocol/host.ts";
import { because, describe, type ReadOnlyReason } from "../protocol/read-only-reason.ts";
import { SharedClock } from "../protocol/shared-clock.ts";
import { damageOf } from "../storage/database.ts";
import { lacksResultCode } from "../storage/sqlite.ts";
import { type Clock, SYSTEM_CLOCK } from "../store/clock.ts";
import { inMib } from "../store/store-limits.ts";
import { linkStore } from "../store/store-link.ts";
import {
  type CommandKind,
  type Gap,
  type MapChange,
  Outbox,
  type Report,
  type Reports,
  type Request,
  type StoreStatus,
  sizeOfChange,
  UNREAD_BYTES,
} from "../store/store-messages.ts";
import { type StoreOptions, type StoreSettings, storeSettings } from "../store/store-settings.ts";
import { type Call, CallQueue, type Refusal } from "./call-queue.ts";
import { checkStorage } from "./check-storage.ts";
import {
  ClosedError,
  LockLostError,
  NotAppliedError,
  OutcomeUnknownError,
  StoreFullError,
  TooLargeError,
} from "./store-errors.ts";
import { StoreReader } from "./store-reader.ts";
import { startStoreThread, startWorker } from "./store-thread.ts";
import type { WaitOptions } from "./wait-limit.ts";

/** The key under which the result of `openCluster` has a `StoreHost`. It is the same in every copy of this package. */
export const STORE_HOST = Symbol.for("@corosync/replica.host");

/** A node in another thread that has opened the store by itself. */
export interface StoreHost {
  readonly settings: StoreSettings;
  readonly clock?: Clock;
  connect(port: MessagePort): void;
}

/** A map that is open. */
export interface StoreUser {
  readonly name: string;
  /** The default for its calls. */
  readonly waitMs: number | undefined;
  readonly readOnlyReason: ReadOnlyReason | null;
  handle(report: ReplicaEvent | ClosedError | "status"): void;
  close(): Promise<void>;
}

/** How long `close` waits for a store, after its own limit, to release its directory. */
const RELEASE_MS = 2000;
/** `health` warns when a store has this share of its limit. */
const NEARLY_FULL = 0.8;
/** The most that waits in the queue. */
const QUEUE_BYTES = 64 * 1024 * 1024;

const clients = new WeakMap<Cluster, StoreClient>();

/** The store that this program has open on a cluster, or had open last. */
export function storeOf(cluster: Cluster): StoreClient | undefined {
  return clients.get(cluster);
}

/** Returns the settings of the cluster's store, if the store is open. */
export function openSettingsOf(cluster: Cluster): StoreSettings | undefined {
  const known = clients.get(cluster);
  return known?.error === null ? known.settings : hostOf(cluster)?.settings;
}

/** A program's connection to a store, which all its maps share. */
export class StoreClient {
  readonly users = new Set<StoreUser>();
  /** It is there once the store has answered. */
  status: StoreStatus | undefined;
  /** Why the store has stopped, or is closing. */
  error: ClosedError | null = null;
  #reader: StoreReader | null = null;
  readonly #outbox: Outbox<Request>;
  readonly clock: Clock;
  readonly #sharedClock = new SharedClock(() => this.clock.monotonicMs());
  readonly #calls: CallQueue;
  readonly #watches = new Map<number, (change: MapChange<string> | Gap) => void>();
  /** Resolves when the store has released its directory. */
  readonly #released: Promise<unknown>;
  /** Resolves when a successor should no longer wait for that. */
  #overdue: Promise<unknown>;
  readonly #removeCheck: () => void;
  readonly #removeHook: () => void;
  /** Of watches and dumps. */
  #lastId = 0;

  /** @param previous a client that has ended, and may still hold the directory */
  private constructor(
    cluster: Cluster,
    readonly settings: StoreSettings,
    previous: StoreClient | undefined,
  ) {
    this.clock = hostOf(cluster)?.clock ?? SYSTEM_CLOCK;
    this.#calls = new CallQueue(this.clock, (request) => this.post(request));
    const { port1, port2 } = new MessageChannel();
    port1.on("message", (reports: Reports) => this.#receive(reports));
    this.#outbox = new Outbox((requests) => {
      const lastRead = requests.findLast(({ type }) => type === "read");
      port1.postMessage(requests.filter((request) => request.type !== "read" || request === lastRead));
    });
    const lost = (cause?: unknown) => {
      const advice = cause instanceof Error ? cause.message : "The thread of the store has ended.";
      this.#stop(new ClosedError(new CsError("CS_ERR_BAD_HANDLE", `store ${settings.store}`, { advice })));
    };
    this.#overdue = this.#released = new Promise((resolve) => port1.once("close", resolve)).then(() =>
      lost(),
    );
    this.#removeCheck = cluster.addReadinessCheck((signal) => this.#check(signal));
    this.#removeHook = cluster.beforeClose(async () => {
      await Promise.all([...this.users].map((user) => user.close()));
    });
    if (previous !== undefined) previous.#giveWay();
    void Promise.resolve(previous === undefined ? null : previous.#overdue)
      .then(() => connectStore(cluster, port2, settings, lost))
      .catch((error) => {
        lost(error);
        port2.close();
      });
  }

  /**
   * Returns the client of the cluster's store.
   * @throws TypeError if `storage` is missing, or for options that the store was not opened with
   */
  static of(cluster: Cluster, options: StoreOptions): StoreClient {
    const known = clients.get(cluster);
    const open = openSettingsOf(cluster);
    checkStorage(cluster, options, open);
    const settings = storeSettings(
      { ...options, ...(options.storage && { storage: resolve(options.storage) }) },
      cluster.stateDirectory && storeDirectory(cluster.stateDirectory),
      open,
    );
    const client = known?.error === null ? known : new StoreClient(cluster, settings, known);
    clients.set(cluster, client);
    if (options.recover === true) client.post({ type: "recover", when: "always" });
    return client;
  }

  /**
   * Reads the database, also after the store has stopped. The member stops if the database is damaged, or if SQLite fails
   * and the runtime does not report why.
   * @throws ClosedError if the member stops; otherwise CsError
   */
  query<Result>(read: (reader: StoreReader) => Result): Result {
    if (this.#reader === null) throw this.error;
    try {
      return read(this.#reader);
    } catch (cause) {
      const damage = damageOf(cause);
      const { message } = damage ?? (cause as Error);
      const options = { advice: `${message}.`, cause };
      const error = new CsError("CS_ERR_FAILED_OPERATION", `store ${this.settings.store}`, options);
      if (damage === null && !lacksResultCode(cause)) throw error;
      this.post({ type: "damaged", message });
      throw new ClosedError(error);
    }
  }

  get timeMs(): number {
    return this.#sharedClock.nowMs();
  }

  get readOnlyReason(): ReadOnlyReason | null {
    return this.status === undefined ? describe(because("joining")) : this.status.readOnlyReason;
  }

  post(request: Request): void {
    this.#outbox.post(request);
  }

  /** Resolves when the reader has every write that was acknowledged before, and those that this program has queued. */
  read(
    user: StoreUser,
    options: WaitOptions | undefined,
    kind: "read" | "healthRead" = "read",
  ): Promise<void> {
    return this.#call(user, kind, 0, options, (id) => ({ type: "read", id }));
  }

  /** Yields the lines of a map's dump. */
  async *dump(user: StoreUser): AsyncGenerator<string, void, undefined> {
    const dump = ++this.#lastId;
    const limit = { waitMs: Number.POSITIVE_INFINITY };
    const next = () =>
      this.#call<string[] | null>(user, "dump", 0, limit, (id) => ({
        type: "dump",
        id,
        dump,
        map: user.name,
      }));
    try {
      for (let lines = await next(); lines !== null; lines = await next()) yield* lines;
    } finally {
      this.post({ type: "endDump", dump });
    }
  }

  /**
   * @param command a `CommandHead` in JSON, and its values
   * @param spareBytes how far the command must stay below the limit for one write
   */
  propose<Result>(
    user: StoreUser,
    command: string[],
    kind: CommandKind,
    options: WaitOptions,
    spareBytes: number,
  ): Promise<Result> {
    const bytes = command.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
    const { maxWriteBytes } = this.status!.usage;
    if (bytes + spareBytes > maxWriteBytes) {
      const advice = `The write has ${bytes + spareBytes} bytes, but the limit for one write is ${maxWriteBytes} bytes (${inMib(maxWriteBytes)}). Split the value, or keep it elsewhere.`;
      return Promise.reject(new TooLargeError(`write to ${user.name}`, advice));
    }
    if (this.#calls.queuedBytes + bytes > QUEUE_BYTES) {
      const advice = `The write was not applied, because ${inMib(QUEUE_BYTES)} of writes are waiting already. Await some of those writes before you start more.`;
      const error = new NotAppliedError(`write to ${user.name}`, advice);
      // The program may retry at once, and the queue shrinks only when the event loop turns.
      return new Promise((_, reject) => this.clock.setTimer(0, () => reject(error)));
    }
    return this.#call(user, "write", bytes, options, (id) => ({ type: "propose", id, command, kind }));
  }

  /**
   * Passes on the changes of a map while its counter of watchers is above 0.
   * @returns the counters
   */
  watch(name: string, signal: AbortSignal, changed: (change: MapChange<string> | Gap) => void): Int32Array {
    const id = ++this.#lastId;
    const counters = new Int32Array(new SharedArrayBuffer(8));
    this.#watches.set(id, (change) => {
      if (typeof change !== "string") Atomics.sub(counters, UNREAD_BYTES, sizeOfChange(change));
      changed(change);
    });
    this.post({ type: "watch", id, map: name, counters });
    whenAborted(signal, () => {
      this.#watches.delete(id);
      this.post({ type: "unwatch", id });
    });
    return counters;
  }

  /** Gives up the calls of a user. After the last one, closes the store. @param limit ends the wait for a successor */
  async remove(user: StoreUser, error: ClosedError, limit: AbortSignal): Promise<void> {
    this.users.delete(user);
    this.#calls.giveUpAll(user, "queued", error);
    if (this.users.size === 0) {
      this.#removeCheck();
      this.error ??= error;
      this.#closeReader();
      this.post({ type: "close", handsOver: true });
      const overdue = new Promise((resolve) =>
        whenAborted(limit, () => {
          this.post({ type: "close", handsOver: false });
          setTimeout(resolve, RELEASE_MS).unref();
        }),
      );
      this.#overdue = Promise.race([this.#overdue, overdue]);
      await Promise.race([this.#released, overdue]);
      this.#removeHook();
    }
    this.#calls.giveUpAll(user, "sent", error);
  }

  #call<Result>(
    user: StoreUser,
    kind: Call["kind"],
    bytes: number,
    { signal, waitMs = user.waitMs }: WaitOptions = {},
    request: Call["request"],
  ): Promise<Result> {
    if (this.error !== null) return Promise.reject(this.error);
    const errorFor: Call["errorFor"] = (why) => {
      if (why !== "timeout") return this.#refusal(user, why);
      return kind === "write" ? timeoutError(user, "The write was not applied") : timeoutError(user);
    };
    return this.#calls.add(
      { kind, owner: user, bytes, request, errorFor },
      signal,
      waitMs,
    ) as Promise<Result>;
  }

  #refusal({ name, readOnlyReason }: StoreUser, answer: Refusal): Error {
    const operation = `write to ${name}`;
    const notApplied = (why: string) => `The write was not applied, because ${why}.`;
    const store = `the store "${this.settings.store}"`;
    switch (answer) {
      case "full": {
        const why = `${store} has reached its limit of ${inMib(this.status!.usage.limitBytes)}`;
        return new StoreFullError(
          operation,
          `${notApplied(why)} Delete entries, or raise the limit with setLimit.`,
        );
      }
      case "diskFull": {
        const why = `the disk of ${store} is full on this member, or on too many other members`;
        return new StoreFullError(operation, `${notApplied(why)} Delete entries, or free some disk space.`);
      }
      case "lockLost":
        return new LockLostError(
          operation,
          notApplied(
            "a later holder of the lock has already written to the store, or the write has waited for ten minutes",
          ),
        );
      case "dumpLost":
        return new NotAppliedError(
          `dump of ${name}`,
          "Too much data changed during the dump. Start the dump again.",
        );
      case "notNumber":
        return new TypeError(`increment in ${name}: the value of the key is not a number`);
      case "malformed":
        return new TypeError(`${operation}: the command is malformed`);
      case "unknown": {
        const why = readOnlyReason === null ? "" : `: ${readOnlyReason.message}`;
        return new OutcomeUnknownError(operation, `The write was sent, and may or may not be applied${why}.`);
      }
    }
  }

  #receive({ timeMs, reports }: Reports): void {
    for (const report of reports)
      if (report.type === "status" && report.status.epoch !== this.status?.epoch) this.#sharedClock.reset();
    this.#sharedClock.observe(timeMs);
    // The answers to cancelled commands come before the reason.
    for (const report of reports) if (report.type === "stopped") this.error ??= new ClosedError(report.error);
    for (const report of reports) this.#handle(report);
    this.#calls.sendQueued();
  }

  #handle(report: Report): void {
    switch (report.type) {
      case "answer":
        this.#calls.answered(report.id, report.answer, this.error);
        return;
      case "read":
        this.#calls.readsServed(report.id);
        return;
      case "change":
        this.#watches.get(report.watch)?.(report.change);
        return;
      case "opened":
        if (this.error === null) this.#openReader(report.file);
        return;
      case "status":
        this.status = report.status;
        this.#calls.maxWriteBytes = report.status.usage.maxWriteBytes;
        for (const user of [...this.users]) user.handle("status");
        return;
      case "event":
        for (const user of [...this.users]) user.handle(report.event);
        return;
      case "warning":
        emitWarning(report.text, "ReplicaWarning");
        return;
      case "stopped":
        if (report.error.code === "CS_ERR_FAILED_OPERATION" && this.status !== undefined)
          emitWarning(
            `The store "${this.settings.store}" has stopped: ${report.error.message}`,
            "ReplicaWarning",
          );
        // The store has answered every command that it had received.
        this.#calls.close(this.error!, "notApplied");
        this.#stop(this.error!);
        return;
    }
  }

  #openReader(file: string): void {
    try {
      this.#reader = new StoreReader(file);
      this.post({ type: "reading" });
    } catch (cause) {
      const advice = `${(cause as Error).message}.`;
      this.#stop(
        new ClosedError(new CsError("CS_ERR_FAILED_OPERATION", `storage ${file}`, { advice, cause })),
      );
    }
  }

  #closeReader(): void {
    this.#reader?.close();
    this.#reader = null;
  }

  /** Called when the store is opened again. */
  #giveWay(): void {
    this.#removeCheck();
    // While any connection is open, SQLite remembers which pages it has copied to the database file, even if their sync
    // has failed. It would not copy those pages again.
    if (this.error?.code === "CS_ERR_FAILED_OPERATION") this.#closeReader();
  }

  #stop(error: ClosedError): void {
    this.error ??= error;
    for (const user of [...this.users]) user.handle(this.error);
    this.#calls.close(this.error, "unknown");
  }

  /** A store whose disk has failed keeps the program from being live, because a restart helps once the disk is usable. */
  async #check(signal: AbortSignal): Promise<Unready | null> {
    const subject = `the store "${this.settings.store}"`;
    if (this.error?.code === "CS_ERR_FAILED_OPERATION")
      return { live: false, reason: `${subject} has stopped: ${this.error.message}` };
    if (this.error !== null) return `${subject} has stopped: ${this.error.message}`;
    let reason = this.readOnlyReason?.message;
    // `readOnlyReason` takes up to 2 s to notice a silent majority, so a read asks it now.
    reason ??= await this.read(
      [...this.users][0]!,
      { signal, waitMs: Number.POSITIVE_INFINITY },
      "healthRead",
    ).then(
      () => undefined,
      () =>
        this.users.size === 0
          ? undefined
          : (this.readOnlyReason?.message ?? "a majority did not answer in time"),
    );
    const { usage, diskWarning } = this.status ?? {};
    if (usage !== undefined && usage.volumeBytes < usage.neededVolumeBytes)
      return `the volume of ${subject} is too small: it has ${inMib(usage.volumeBytes)}, but the limit of ${inMib(usage.limitBytes)} needs ${inMib(usage.neededVolumeBytes)}. Enlarge the volume, or lower the limit with setLimit`;
    if (reason !== undefined)
      return `${subject} is read-only: ${reason}${diskWarning ? `. The store also ${diskWarning}` : ""}`;
    if (diskWarning) return { warning: `${subject} ${diskWarning}` };
    // A full store is still ready: all members are as full, and they serve reads and deletes.
    const { permanentBytes, limitBytes, isDiskFull } = usage!;
    if (isDiskFull)
      return {
        warning: `the disk of ${subject} is full on this member, or on too many other members, so writes that add data will evict cache entries or be refused`,
      };
    const share = `${inMib(permanentBytes)} of its limit of ${inMib(limitBytes)}`;
    return permanentBytes < NEARLY_FULL * limitBytes ? null : { warning: `${subject} is using ${share}` };
  }
}

function hostOf(cluster: Cluster): StoreHost | undefined {
  return (cluster as { readonly [STORE_HOST]?: StoreHost })[STORE_HOST];
}

/** Beside a daemon the store's thread has its own connection. Otherwise the thread of the node links it to the ring. */
function connectStore(
  cluster: Cluster,
  port: MessagePort,
  settings: StoreSettings,
  failed: (error: Error) => void,
) {
  const { connectOptions } = cluster;
  const host = hostOf(cluster);
  if (host !== undefined) host.connect(port);
  else if (connectOptions !== null) startWorker({ port, settings, connectOptions }, port).on("error", failed);
  else {
    const { worker, ring } = startStoreThread();
    worker.on("error", failed);
    void linkStore(ring, { port, settings }, cluster);
  }
}

/** The directory of the store under the `stateDirectory` of an embedded node. */
export function storeDirectory(stateDirectory: string): string {
  return join(stateDirectory, "store-default");
}

export function timeoutError(
  { name, readOnlyReason }: StoreUser,
  outcome = "Timed out after waitMs",
): CsError {
  return new NotAppliedError(
    name,
    `${outcome}: ${readOnlyReason?.message ?? "the store has not answered yet"}.`,
  );
}
