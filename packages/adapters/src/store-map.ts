/**
 * The replicated map that backs a store. It differs from a plain one in three ways. It opens in the background, so that an
 * instance can start alone and instances can open their stores in any order. Every request has a time limit. And the
 * stores of one program that have the same name share one map.
 */
import { type Cluster, CsError } from "@corosync/client";
import {
  type MapOptions as AllOptions,
  ClosedError,
  NotAppliedError,
  type ReplicatedMap,
  replicatedMap,
  type WaitOptions,
} from "@corosync/replica";
import { checkStorage, MAP_OPTIONS, openSettingsOf, storeOf } from "@corosync/replica/internal";
import { type OptionSchemas, STRING } from "@corosync/support";
import { emitWarning } from "@corosync/support/system";
import { WAIT_MS, WAIT_MS_SCHEMA } from "./wait-ms.ts";

/**
 * The options that the session store, the Keyv store and the rate limiter have in common. All options except `name` and
 * `waitMs` are passed on to `replicatedMap`.
 */
export interface StoreOptions extends Omit<AllOptions, keyof WaitOptions | "create"> {
  /**
   * The name of the data set. Adapters for the same framework share their data if they use the same name, on any
   * instance. Defaults to "default". Within one program, two adapters share data only if that is asked for explicitly.
   */
  readonly name?: string;
  /** How long a request may wait for a majority of the nodes before it fails, in milliseconds. Defaults to 5000. */
  readonly waitMs?: number;
}

const { signal: _signal, waitMs: _waitMs, create: _create, ...PASSED_ON } = MAP_OPTIONS;
export const STORE_OPTIONS: OptionSchemas<StoreOptions> = {
  name: STRING,
  waitMs: WAIT_MS_SCHEMA,
  ...PASSED_ON,
};

/**
 * The methods that the session store, the Keyv store and the rate limiter provide in addition to the methods that their
 * framework calls.
 */
export interface Store {
  /**
   * Resolves when this instance's copy of the data is up to date and a majority of the nodes is responding. Calling
   * this method is optional, because every request waits for the same condition.
   * @throws NotAppliedError if `waitMs` elapses first; ClosedError if the store has stopped
   */
  ready(): Promise<void>;
  /**
   * Closes this store. The data is not deleted: it remains on the other instances, and in this instance's storage
   * directory if it has one. Closing the cluster also closes this store.
   */
  close(): Promise<void>;
}

type MapOptions = Omit<StoreOptions, "name" | "waitMs">;

const members = new WeakMap<Cluster, Map<string, SharedMember>>();

/** This program's member of a map, which one or more stores use. */
class SharedMember {
  /** Null while it is being opened. */
  map: ReplicatedMap<unknown> | null = null;
  /** Why it has stopped for good. */
  error: Error | null = null;
  /** Since when it has not been writable, on the monotonic clock. */
  unavailableSinceMs: number | null = performance.now();
  /** The adapters that use this map, in the order in which they were opened. */
  readonly users = new Set<unknown>();
  /** Called when the map has been opened, or cannot be. */
  readonly waiting = new Set<() => void>();
  readonly #closing = new AbortController();
  readonly #running: Promise<void>;
  readonly #removeHook: () => void;
  readonly #removeCheck: () => void;

  /** @param previous a member that is closing, and may still hold the directory */
  constructor(
    readonly cluster: Cluster,
    readonly name: string,
    readonly options: MapOptions,
    previous: SharedMember | undefined,
  ) {
    this.#removeHook = cluster.beforeClose(() => this.close());
    // A map reports its own readiness, but not that it could not be opened.
    this.#removeCheck = cluster.addReadinessCheck(() => {
      const { map, error } = this;
      if (map !== null || error === null) return null;
      const reason = `the store "${name}" cannot be opened: ${error.message}`;
      const hasDiskFailed = error instanceof CsError && error.code === "CS_ERR_FAILED_OPERATION";
      return hasDiskFailed ? { live: false, reason } : reason;
    });
    this.#running = this.#run(previous).catch((error: Error) => {
      if (this.isClosed) return;
      // The cluster reports the loss of the engine, but not that the engine refuses this program.
      const isRefused = error instanceof CsError && error.code === "CS_ERR_ACCESS";
      if (cluster.connected || isRefused)
        this.#warn(`has stopped, and all requests to it will fail: ${error.message}`);
      this.#stop(error);
    });
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  async close(): Promise<void> {
    this.#removeCheck();
    this.#stop(closedError(this.name));
    this.#closing.abort(this.error);
    await this.map?.close();
    await this.#running;
    this.#removeHook();
  }

  async #run(previous: SharedMember | undefined): Promise<void> {
    // The first store opens its map at once, because its `storage` also applies to the stores that follow.
    if (previous !== undefined) await previous.close();
    const { signal } = this.#closing;
    for (let options = this.options; ; options = { ...options, storage: false }) {
      const opening = replicatedMap(this.cluster, this.name, { ...options, signal });
      const isInMemory = openSettingsOf(this.cluster)?.storage === false;
      const map = await opening;
      if (this.isClosed) return await map.close();
      this.#opened(map);
      const error = await map.replicated.ended;
      if (this.isClosed) return;
      // This copy has writes that the others gave up when they recovered. A copy on disk is left to the administrator.
      const isObsolete = error.code === "CS_ERR_EXIST" || error.code === "CS_ERR_NOT_EXIST";
      if (!isObsolete || this.options.recover !== true || !isInMemory) throw error;
      this.#warn(
        "is discarding its local copy of the data, because the other instances have recovered without that copy",
      );
      this.map = null;
      await map.close();
    }
  }

  #opened(map: ReplicatedMap<unknown>): void {
    this.map = map;
    const update = () => {
      this.unavailableSinceMs = map.replicated.writable
        ? null
        : (this.unavailableSinceMs ?? performance.now());
    };
    map.replicated.on("writable", update);
    map.replicated.on("readOnly", update);
    update();
    for (const wake of this.waiting) wake();
  }

  #stop(error: Error): void {
    this.error ??= error;
    for (const wake of this.waiting) wake();
  }

  #warn(text: string): void {
    emitWarning(`${this.name} ${text}`, "ReplicaWarning");
  }
}

/** One store's access to its map. `User` is the class of the adapter. */
export class StoreMap<Value, User = unknown> implements Store {
  readonly #member: SharedMember;
  readonly #user: User;
  readonly #waitMs: number;
  #isClosed = false;

  /**
   * @param kind keeps the maps of different frameworks apart
   * @param options have been checked
   * @param checkSharing throws if `user` must not share the map with the open adapters of this program
   * @throws TypeError if `storage` is missing, or if the map is open with other options
   */
  constructor(
    cluster: Cluster,
    kind: string,
    options: StoreOptions,
    user: User,
    checkSharing?: (users: ReadonlySet<User>) => void,
  ) {
    checkStorage(cluster, options, openSettingsOf(cluster));
    // JSON drops what is undefined, and the fixed order makes the text comparable.
    const mapOptions = JSON.stringify(options, Object.keys(PASSED_ON));
    const name = `${kind}:${options.name ?? "default"}`;
    this.#waitMs = options.waitMs ?? WAIT_MS;
    const byName = members.get(cluster) ?? new Map<string, SharedMember>();
    members.set(cluster, byName);
    let member = byName.get(name);
    if (member === undefined || member.error !== null) {
      member = new SharedMember(cluster, name, JSON.parse(mapOptions), member);
      byName.set(name, member);
    } else if (JSON.stringify(member.options) !== mapOptions)
      throw new TypeError(
        `${name} is already open with ${JSON.stringify(member.options)}. Pass the same options, or another name.`,
      );
    this.#member = member;
    this.#user = user;
    checkSharing?.(this.users);
    member.users.add(user);
  }

  /** The open adapters of this program that have the same map, in the order in which they were opened. */
  get users(): ReadonlySet<User> {
    return this.#member.users as Set<User>;
  }

  /** Whether there has been no majority for so long that a request would probably wait in vain. */
  get isUnavailable(): boolean {
    const sinceMs = this.#member.unavailableSinceMs;
    return sinceMs !== null && performance.now() - sinceMs >= this.#waitMs;
  }

  /** Runs one request, which must pass `limit` on to the map. */
  async request<Result>(
    send: (map: ReplicatedMap<Value>, limit: WaitOptions) => Promise<Result>,
  ): Promise<Result> {
    const member = this.#member;
    let waitMs = this.#waitMs;
    if (!this.#isClosed && member.map === null && member.error === null) {
      const startMs = performance.now();
      await this.#untilOpen();
      waitMs = Math.max(1, waitMs - (performance.now() - startMs));
    }
    if (this.#isClosed) throw closedError(member.name);
    if (member.error !== null) throw member.error;
    if (member.map === null) {
      const reason = storeOf(member.cluster)?.readOnlyReason?.message ?? "the store has not answered yet";
      throw new NotAppliedError(member.name, `Timed out after waitMs while opening the store: ${reason}.`);
    }
    return await send(member.map as ReplicatedMap<Value>, { waitMs });
  }

  /** Reads from the local copy, once it has every acknowledged write. */
  read<Result>(read: (map: ReplicatedMap<Value>) => Result): Promise<Result> {
    return this.request(async (map, limit) => {
      await map.sync(limit);
      return read(map);
    });
  }

  ready(): Promise<void> {
    return this.read(() => undefined);
  }

  async close(): Promise<void> {
    this.#member.users.delete(this.#user);
    this.#isClosed = true;
    if (this.#member.users.size === 0) await this.#member.close();
  }

  #untilOpen(): Promise<void> {
    const { waiting } = this.#member;
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        waiting.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, this.#waitMs);
      waiting.add(wake);
    });
  }
}

function closedError(name: string): ClosedError {
  return new ClosedError(new CsError("CS_ERR_BAD_HANDLE", `${name} was closed`));
}
