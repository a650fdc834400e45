import { join, resolve } from "node:path";
import { MessageChannel, type MessagePort } from "node:worker_threads";
import type { Cluster, Unready } from "@corosync/client";
import { startThread } from "@corosync/ipc/internal";
import { CsError, whenAborted } from "@corosync/service";
import type { ReplicaEvent } from "../protocol/host.ts";
import { because, describe, type ReadOnlyReason } from "../protocol/read-only-reason.ts";
import { SharedClock } from "../protocol/shared-clock.ts";
import {
  type Answer,
  type CommandKind,
  type Report,
  type Reports,
  type Request,
  type StoreConnection,
  type StoreStatus,
  sizeOfChange,
  UNREAD_BYTES,
  type WorkerData,
} from "../store/store-messages.ts";
import {
  DEFAULT_STORE,
  type StoreOptions,
  type StoreSettings,
  storeSettings,
} from "../store/store-settings.ts";
import type { MapChange } from "../store/store-state.ts";
import { Table } from "../store/table.ts";
import { onLimit, type WaitOptions } from "./wait-limit.ts";

/** The key under which the result of `openCluster` has a `StoreHost`. It is the same in every copy of this package. */
export const STORE_HOST = Symbol.for("@corosync/replica.host");

/** A node in another thread that runs the stores of its program. */
export interface StoreHost {
  /** Those of the store that the node has opened by itself. */
  readonly settings: StoreSettings;
  connect(connection: StoreConnection): void;
}

/** A state that is open. */
export interface StoreUser {
  readonly name: string;
  /** The default for its calls. */
  readonly waitMs: number | undefined;
  readonly readOnlyReason: ReadOnlyReason | null;
  handle(report: ReplicaEvent | CsError | "status"): void;
  close(): Promise<void>;
}

interface Call {
  readonly user: StoreUser;
  /** Ends the wait. @param error for a call that will have no effect */
  giveUp(error: unknown): void;
  settle(answer: Answer): void;
}

/** How long a call that is given up waits to hear whether its command was sent. */
const WITHDRAW_MS = 200;
/** How long `close` waits for a store, after its own limit, to release its directory. */
const RELEASE_MS = 2000;
/** `health` warns when a store has this share of its limit. */
const NEARLY_FULL = 0.8;
/** V8 begins a full garbage collection when buffers have grown by 64 MiB since the last. */
const COLLECTION_BYTES = 128 * 2 ** 20;

const clients = new WeakMap<Cluster, Map<string, StoreClient>>();

/** The stores that this program has open on a cluster, by name. */
export function storesOf(cluster: Cluster): Map<string, StoreClient> {
  return clients.get(cluster) ?? clients.set(cluster, new Map()).get(cluster)!;
}

/** A program's connection to a store, which all its states in that store share. */
export class StoreClient {
  readonly users = new Set<StoreUser>();
  /** Both are there once the store has answered. */
  table!: Table;
  status: StoreStatus | undefined;
  /** Why the store has stopped, or is closing. */
  error: CsError | null = null;
  readonly #port: MessagePort;
  readonly #clock = new SharedClock(() => performance.now());
  readonly #calls = new Map<number, Call>();
  readonly #reads = new Map<number, Call>();
  readonly #watches = new Map<number, (change: MapChange<string> | null) => void>();
  /** Resolves when the store has released its directory. */
  readonly #released: Promise<unknown>;
  /** Resolves when a successor should no longer wait for that. */
  #overdue: Promise<unknown>;
  readonly #removeCheck: () => void;
  readonly #removeHook: () => void;
  #requests: Request[] = [];
  #lastId = 0;
  /** The last read that has not been posted, or 0. */
  #unpostedRead = 0;
  #isPostDue = false;

  /** @param previous a client of the same store that has ended, and may still hold the directory */
  private constructor(
    cluster: Cluster,
    readonly settings: StoreSettings,
    previous: StoreClient | undefined,
  ) {
    const { port1, port2 } = new MessageChannel();
    this.#port = port1.on("message", (reports: Reports) => this.#receive(reports));
    const lost = (cause?: unknown) => {
      const advice = cause instanceof Error ? cause.message : "The thread of the store has ended.";
      this.#stop(new CsError("CS_ERR_LIBRARY", `store ${settings.store}`, { advice }));
    };
    this.#overdue = this.#released = new Promise((resolve) => port1.once("close", resolve)).then(() =>
      lost(),
    );
    this.#removeCheck = cluster.addReadinessCheck((signal) => this.#check(signal));
    this.#removeHook = cluster.beforeClose(async () => {
      await Promise.all([...this.users].map((user) => user.close()));
    });
    if (previous !== undefined) previous.#removeCheck();
    void Promise.resolve(previous === undefined ? null : previous.#overdue)
      .then(() => startStore(cluster, { port: port2, settings }, lost))
      .catch((error) => {
        lost(error);
        port2.close();
      });
  }

  /** Returns the client of the store that the options name. @throws TypeError for options that it was not opened with */
  static of(cluster: Cluster, options: StoreOptions): StoreClient {
    const name = options.store ?? DEFAULT_STORE;
    const stores = storesOf(cluster);
    const known = stores.get(name);
    const fixed =
      known?.error === null ? known.settings : name === DEFAULT_STORE ? hostOf(cluster)?.settings : undefined;
    const directory = cluster.stateDirectory && storeDirectory(cluster.stateDirectory, name);
    const settings = storeSettings(
      { ...options, ...(options.storage && { storage: resolve(options.storage) }) },
      directory,
      fixed,
    );
    const client = known?.error === null ? known : new StoreClient(cluster, settings, known);
    stores.set(name, client);
    if (options.recover === true) client.post(["recover", "always"]);
    return client;
  }

  get timeMs(): number {
    return this.#clock.nowMs();
  }

  get readOnlyReason(): ReadOnlyReason | null {
    return this.status === undefined ? describe(because("joining")) : this.status.readOnlyReason;
  }

  /** Sends a request together with all that the pending promise callbacks add. */
  post(request?: Request): void {
    if (request !== undefined) this.#requests.push(request);
    if (this.#isPostDue) return;
    this.#isPostDue = true;
    void Promise.resolve().then(() => process.nextTick(this.#flush));
  }

  /** Resolves when the table has every write that was acknowledged before. */
  read(user: StoreUser, options: WaitOptions | undefined): Promise<void> {
    return this.#call(user, this.#reads, options, (id) => {
      this.#unpostedRead = id;
      this.post();
    });
  }

  dump(user: StoreUser): Promise<Uint8Array[]> {
    return this.#call(user, this.#calls, { waitMs: Number.POSITIVE_INFINITY }, (id) =>
      this.post(["dump", id, user.name]),
    );
  }

  /** @param command a `CommandHead` in JSON, and its values */
  propose<Result>(
    user: StoreUser,
    command: string[],
    kind: CommandKind,
    options?: WaitOptions,
  ): Promise<Result> {
    return this.#call(user, this.#calls, options, (id) => this.post(["propose", id, command, kind]));
  }

  /**
   * Passes on the changes of a namespace while its counter of watchers is above 0, or null if some were dropped.
   * @returns the counters
   */
  watch(name: string, signal: AbortSignal, changed: (change: MapChange<string> | null) => void): Int32Array {
    const id = ++this.#lastId;
    const counters = new Int32Array(new SharedArrayBuffer(8));
    this.#watches.set(id, (change) => {
      if (change !== null) Atomics.sub(counters, UNREAD_BYTES, sizeOfChange(change));
      changed(change);
    });
    this.post(["watch", id, name, counters]);
    whenAborted(signal, () => {
      this.#watches.delete(id);
      this.post(["unwatch", id]);
    });
    return counters;
  }

  /** Gives up the calls of a user. After the last one, closes the store. @param limit ends the wait for a successor */
  async remove(user: StoreUser, error: CsError, limit: AbortSignal): Promise<void> {
    this.users.delete(user);
    if (this.users.size === 0) {
      this.#removeCheck();
      this.error ??= error;
      this.post(["close", true]);
      const overdue = new Promise((resolve) =>
        whenAborted(limit, () => {
          this.post(["close", false]);
          setTimeout(resolve, RELEASE_MS).unref();
        }),
      );
      this.#overdue = Promise.race([this.#overdue, overdue]);
      await Promise.race([this.#released, overdue]);
      this.#removeHook();
    }
    for (const call of [...this.#reads.values(), ...this.#calls.values()])
      if (call.user === user) call.giveUp(error);
  }

  #call<Result>(
    user: StoreUser,
    calls: Map<number, Call>,
    { signal, waitMs = user.waitMs }: WaitOptions = {},
    send: (id: number) => void,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const id = ++this.#lastId;
      const isRead = calls === this.#reads;
      let reason: unknown;
      const settle = (answer: Answer) => {
        if (!calls.delete(id)) return;
        forget?.();
        if (answer === "withdrawn") reject(reason ?? this.error);
        else if (typeof answer === "string") reject(this.#refusal(user, answer));
        else resolve((isRead ? undefined : answer) as Result);
      };
      const giveUp = (error: unknown) => {
        reason ??= error;
        if (isRead) return settle("withdrawn");
        this.post(["withdraw", id]);
        // The store's thread may hang.
        setTimeout(settle, WITHDRAW_MS, "unknown");
      };
      const timeout = () =>
        timeoutError(user, isRead ? "Timed out after waitMs" : "The command was not applied");
      const forget = onLimit(signal, waitMs, timeout, giveUp);
      calls.set(id, { user, giveUp, settle });
      send(id);
    });
  }

  #refusal(
    { name, readOnlyReason }: StoreUser,
    answer: Exclude<Extract<Answer, string>, "withdrawn">,
  ): Error {
    const operation = `propose to ${name}`;
    const noSpace = (why: string, remedy: string) => {
      const advice = `The command was not applied, because ${why}. Delete entries, or ${remedy}.`;
      return new CsError("CS_ERR_NO_SPACE", operation, { advice });
    };
    const store = `the store "${this.settings.store}"`;
    switch (answer) {
      case "full":
        return noSpace(
          `${store} has reached its limit of ${mib(this.status!.usage.limitBytes)}`,
          "raise maxStoreBytes on all members",
        );
      case "diskFull":
        return noSpace(`the disk of ${store} is full, here or on too many other members`, "make room there");
      case "notNumber":
        return new TypeError(`increment in ${name}: the value of the key is not a number`);
      case "malformed":
        return new TypeError(`${operation}: the command is malformed`);
      case "unknown": {
        const advice = `The command was sent, and may or may not be applied${readOnlyReason === null ? "" : `: ${readOnlyReason.message}`}.`;
        return new CsError("CS_ERR_LIBRARY", operation, { advice });
      }
    }
  }

  readonly #flush = (): void => {
    this.#isPostDue = false;
    if (this.#unpostedRead !== 0) this.#requests.push(["read", this.#unpostedRead]);
    this.#port.postMessage(this.#requests);
    this.#requests = [];
    this.#unpostedRead = 0;
  };

  #receive([timeMs, reports]: Reports): void {
    for (const report of reports)
      if (report[0] === "status" && report[1].epoch !== this.status?.epoch) this.#clock.reset();
    this.#clock.observe(timeMs);
    // The answers to withdrawn commands come before the reason.
    for (const report of reports) if (report[0] === "stopped") this.error ??= restoreError(report[1]);
    for (const report of reports) this.#handle(report);
  }

  #handle(report: Report): void {
    switch (report[0]) {
      case "answer":
        this.#calls.get(report[1])?.settle(report[2]);
        return;
      case "read":
        for (const [id, call] of this.#reads)
          if (id > report[1]) break;
          else call.settle(true);
        return;
      case "change":
        this.#watches.get(report[1])?.(report[2]);
        return;
      case "table":
        this.#replaceTable(new Table(report[1]));
        return;
      case "status":
        this.status = report[1];
        for (const user of [...this.users]) user.handle("status");
        return;
      case "event":
        for (const user of [...this.users]) user.handle(report[1]);
        return;
      case "warning":
        process.emitWarning(report[1], "ReplicaWarning");
        return;
      case "stopped":
        if (report[1].code === "CS_ERR_FAILED_OPERATION" && this.status !== undefined)
          process.emitWarning(
            `The store "${this.settings.store}" has stopped: ${report[1].message}`,
            "ReplicaWarning",
          );
        // The store has answered every command that it had received.
        for (const call of this.#calls.values()) call.settle("withdrawn");
        this.#stop(this.error!);
        return;
    }
  }

  /**
   * Only a full garbage collection frees the old table. V8 does not count memory that another thread has shared, so a
   * quiet program would keep one table for each snapshot. It does count a buffer, which takes no memory while untouched.
   */
  #replaceTable(table: Table): void {
    const hadData = this.status?.usage.bytes;
    this.table = table;
    if (hadData) Buffer.allocUnsafeSlow(COLLECTION_BYTES);
  }

  #stop(error: CsError): void {
    this.error ??= error;
    for (const user of [...this.users]) user.handle(this.error);
    for (const call of this.#reads.values()) call.settle("withdrawn");
    for (const call of this.#calls.values()) call.settle("unknown");
  }

  /** A store whose disk has failed keeps the program from being live, because a restart helps once the disk is usable. */
  async #check(signal: AbortSignal): Promise<Unready | null> {
    const subject = `the store "${this.settings.store}"`;
    if (this.error?.code === "CS_ERR_FAILED_OPERATION")
      return { live: false, reason: `${subject} has stopped: ${this.error.message}` };
    if (this.error !== null) return `${subject} has stopped: ${this.error.message}`;
    let reason = this.readOnlyReason?.message;
    // `readOnlyReason` takes up to 2 s to notice a silent majority, so a read asks it now.
    reason ??= await this.read([...this.users][0]!, { signal, waitMs: Number.POSITIVE_INFINITY }).then(
      () => undefined,
      () =>
        this.users.size === 0
          ? undefined
          : (this.readOnlyReason?.message ?? "a majority did not answer in time"),
    );
    if (reason !== undefined) return `${subject} is read-only: ${reason}`;
    // A full store is still ready: all members are as full, and they serve reads and deletes.
    const { permanentBytes, limitBytes, isDiskFull } = this.status!.usage;
    if (isDiskFull)
      return {
        warning: `the disk of ${subject} is full, here or on too many other members, so this one refuses writes that add data`,
      };
    const share = `${mib(permanentBytes)} of its limit of ${mib(limitBytes)}`;
    return permanentBytes < NEARLY_FULL * limitBytes ? null : { warning: `${subject} has ${share}` };
  }
}

function hostOf(cluster: Cluster): StoreHost | undefined {
  return (cluster as { readonly [STORE_HOST]?: StoreHost })[STORE_HOST];
}

/** A store runs in the thread of an embedded node, which may be this one, and beside a daemon in a thread of its own. */
async function startStore(cluster: Cluster, connection: StoreConnection, failed: (error: Error) => void) {
  const { connectOptions } = cluster;
  const host = hostOf(cluster);
  if (host !== undefined) host.connect(connection);
  else if (connectOptions === null)
    void (await import("../store/serve-store.ts")).serveStore(connection, cluster);
  else {
    const workerData: WorkerData = { ...connection, connectOptions };
    // This path is valid both from the sources and from the build.
    const installed = import.meta.url && new URL("../../dist/thread-main.js", import.meta.url);
    const thread = {
      packageName: "@corosync/replica",
      installed: installed || "",
      bundledName: "corosync-store",
    } as const;
    startThread(thread, workerData, [connection.port]).on("error", failed);
  }
}

/** Names that differ get directories that differ, also on a file system that ignores case. */
export function storeDirectory(stateDirectory: string, name: string): string {
  const escaped = name.replace(/[^a-z0-9_-]/gu, (other) =>
    Buffer.from(other).toString("hex").replace(/../g, "%$&"),
  );
  return join(stateDirectory, `store-${escaped}`);
}

export function timeoutError(
  { name, readOnlyReason }: StoreUser,
  outcome = "Timed out after waitMs",
): CsError {
  const advice = `${outcome}: ${readOnlyReason?.message ?? "no answer yet"}.`;
  return new CsError("CS_ERR_TRY_AGAIN", name, { advice });
}

/** An error loses its class on its way between threads. */
function restoreError({ code, message }: Pick<CsError, "code" | "message">): CsError {
  return Object.assign(new CsError(code, ""), { message });
}

function mib(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}
