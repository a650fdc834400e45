import type { Cluster } from "@corosync/client";
import type { ReplicatedMap } from "@corosync/replica";
import { BOOLEAN, checkOptions, type OptionSchemas } from "@corosync/support";
import { emitWarning } from "@corosync/support/system";
import session, { type SessionData } from "express-session";
import * as v from "valibot";
import { SessionWriter } from "./session-writer.ts";
import { STORE_OPTIONS, type Store, StoreMap, type StoreOptions } from "./store-map.ts";
import { generationOf, parseSession } from "./stored-session.ts";

const DAY_MS = 24 * 60 * 60 * 1000;
/** The `Expires` attribute of a cookie has whole seconds. */
const COOKIE_RESOLUTION_MS = 1000;

/** The options of `sessionStore`. */
export interface SessionStoreOptions extends StoreOptions {
  /**
   * How long a session is kept after its last request if its cookie has no `maxAge`, in milliseconds. Defaults to one
   * day.
   */
  readonly ttlMs?: number;
  /**
   * If true, using a session does not extend its lifetime; only saving the session does. This avoids one write per
   * request. Defaults to false.
   */
  readonly disableTouch?: boolean;
}

const OPTIONS: OptionSchemas<SessionStoreOptions> = {
  ...STORE_OPTIONS,
  ttlMs: v.message(v.pipe(v.number(), v.finite(), v.gtValue(0)), "a positive number"),
  disableTouch: BOOLEAN,
};

/** A Node-style callback of the session store. It receives either an error, or null and the result. */
export type Callback<Result> = (error: unknown, result?: Result) => void;

/** The stored session that an object stands for. */
interface Origin {
  readonly id: string;
  readonly incarnation: string | undefined;
}

/**
 * A session store for express-session whose sessions are replicated to all instances of the cluster. Every read sees
 * the writes that any instance has completed. Create the store with `sessionStore`.
 */
export class SessionStore extends session.Store implements Store {
  /** Sessions as JSON, which is what express-session expects a store to keep of them. */
  readonly #map: StoreMap<string>;
  readonly #writer: SessionWriter;
  /** The objects that were loaded from this store, and the sessions of requests that were saved to it. */
  readonly #origins = new WeakMap<object, Origin>();
  readonly #ttlMs: number;
  readonly #touches: boolean;

  /** Creates the store synchronously, for code that cannot use `await`. Equivalent to calling `sessionStore`. */
  constructor(cluster: Cluster, options: SessionStoreOptions = {}) {
    super();
    checkOptions(options, OPTIONS);
    this.#ttlMs = options.ttlMs ?? DAY_MS;
    this.#touches = !options.disableTouch;
    this.#map = new StoreMap<string>(cluster, "express-session", options, this, (users) => {
      if (users.size > 0 && options.name === undefined)
        throw new TypeError(
          'This program already has a session store with the default name, and a second one would share its sessions. Give the second store its own name, or pass name: "default" to share them.',
        );
    });
    this.#writer = new SessionWriter(this.#map);
  }

  /** Reads a session. The callback's result is null if the session does not exist or has expired. */
  override get(id: string, callback: Callback<SessionData | null>): void {
    // Unlike `sync` and `get`, `read` never misses a session that a touch under way then keeps.
    const reading = this.#writer.afterWrites(id, async (map, remaining) => {
      const text = await map.read(id, remaining());
      return text === undefined ? null : this.#load(map, id, text);
    });
    report(reading, callback);
  }

  /** Turns loaded data into the session of a request. express-session calls this method. */
  override createSession(
    ...[request, data]: Parameters<session.Store["createSession"]>
  ): ReturnType<session.Store["createSession"]> {
    const created = super.createSession(request, data);
    const origin = this.#origins.get(data);
    if (origin !== undefined) this.#origins.set(created, origin);
    return created;
  }

  /**
   * Saves a session. The session expires when its cookie does, or after `ttlMs` if the cookie has no expiry date.
   *
   * If `data` was loaded from this store under the same id, and that session has since been destroyed or has expired,
   * the call succeeds without saving anything. The same applies to a request's new session once it has been saved. Any
   * other object creates the session if necessary.
   */
  override set(id: string, data: SessionData, callback?: Callback<void>): void {
    const originOf = () => {
      const origin = this.#origins.get(data);
      return origin?.id === id ? origin : undefined;
    };
    const save = async () => {
      const known = originOf();
      await this.#writer.save(id, {
        json: JSON.stringify(data),
        ttlMs: this.#ttlOf(data),
        condition: known && `incarnation ${known.incarnation}`,
        accepts: (stored) => {
          // An earlier save of the same object may have finished since the call.
          const origin = originOf();
          return origin === undefined || (stored !== undefined && stored.incarnation === origin.incarnation);
        },
        saved: (incarnation) => {
          const belongsToRequest = typeof (data as Partial<session.Session>).save === "function";
          if (belongsToRequest && !this.#origins.has(data)) this.#origins.set(data, { id, incarnation });
        },
      });
    };
    report(save(), callback);
  }

  /**
   * Saves a session only if the stored session exists and has the given generation, as `@fastify/session` requires.
   * Otherwise the callback gets an error with the code `ENOENT`.
   */
  compareAndSet(id: string, generation: string, data: SessionData, callback?: Callback<void>): void {
    const save = async () => {
      const isSaved = await this.#writer.save(id, {
        json: JSON.stringify(data),
        ttlMs: this.#ttlOf(data),
        condition: generationOf(id, data) === generation ? `generation ${generation}` : undefined,
        accepts: (stored) => stored !== undefined && generationOf(id, stored.data) === generation,
      });
      if (!isSaved)
        throw Object.assign(new Error("The session has been destroyed or regenerated."), { code: "ENOENT" });
    };
    report(save(), callback);
  }

  /**
   * Extends the lifetime of a session to match its cookie. Does nothing if `disableTouch` is set. This method never
   * changes the session's data, and never restores a destroyed session.
   */
  override touch(id: string, data: SessionData, callback?: Callback<void>): void {
    const touch = async () => {
      if (this.#touches)
        await this.#writer.afterWrites(id, (map, remaining) => map.touch(id, this.#ttlOf(data), remaining()));
    };
    report(touch(), callback);
  }

  /** Deletes a session. Requests that are still running cannot save the session again. */
  override destroy(id: string, callback?: Callback<void>): void {
    report(this.#writer.destroy(id), callback);
  }

  /** Reads all sessions. The callback's result is an object that maps each session id to its session. */
  override all(callback: Callback<Record<string, SessionData>>): void {
    const reading = this.#writer.afterWrites(null, async (map, remaining) => {
      await map.sync(remaining());
      return Object.fromEntries(Array.from(map, ([id, text]) => [id, this.#load(map, id, text)]));
    });
    report(reading, callback);
  }

  /** Counts the sessions. */
  override length(callback: Callback<number>): void {
    const counting = this.#writer.afterWrites(null, async (map, remaining) => {
      await map.sync(remaining());
      return map.size;
    });
    report(counting, callback);
  }

  /** Deletes all sessions. A session that is created before the callback is called may be deleted too. */
  override clear(callback?: Callback<void>): void {
    const clearing = this.#writer.afterWrites(null, async (map, remaining) => {
      const limit = remaining();
      await map.clear(limit);
      // The map deletes in batches, and keeps the sessions that requests have saved between the batches.
      await Promise.all(map.keys().map((id) => map.delete(id, limit)));
    });
    report(clearing, callback);
  }

  /**
   * Resolves when this instance's copy of the sessions is up to date and a majority of the nodes is responding. Calling
   * this method is optional, because every request waits for the same condition.
   * @throws NotAppliedError if `waitMs` elapses first; ClosedError if the store has stopped
   */
  ready(): Promise<void> {
    return this.#map.ready();
  }

  /**
   * Closes this session store. The sessions are not deleted: they remain on the other instances, and in this instance's
   * storage directory if it has one.
   */
  close(): Promise<void> {
    return this.#map.close();
  }

  #load(map: ReplicatedMap<string>, id: string, text: string): SessionData {
    const { data, incarnation } = parseSession(text);
    correctExpiry(map, id, data);
    this.#origins.set(data, { id, incarnation });
    return data;
  }

  #ttlOf({ cookie }: SessionData): number {
    // A session that was read with `get` has the date as a string.
    const expiresMs = new Date(cookie?.expires || Number.NaN).getTime();
    // express-session itself reports a date that is not valid.
    return Number.isNaN(expiresMs) ? this.#ttlMs : Math.max(0, expiresMs - Date.now());
  }
}

/**
 * The date in a stored cookie is that of the last save, by the clock of the instance that made it. After a touch or on
 * another clock it may be in the past, and saving the session again would end it. So it is set from the entry's expiry.
 */
function correctExpiry(map: ReplicatedMap<string>, id: string, data: SessionData): void {
  const cookie = data.cookie as unknown as { expires?: string | null } | undefined;
  if (!cookie?.expires) return;
  const entry = map.getEntry(id);
  if (entry === undefined) return;
  const expiresMs = Date.now() + entry.expiresAtMs! - map.replicated.timeMs;
  if (Math.abs(expiresMs - Date.parse(cookie.expires)) > COOKIE_RESOLUTION_MS)
    cookie.expires = new Date(expiresMs).toISOString();
}

/** Calls back outside the promise, so that an exception of the callback is an ordinary uncaught one. */
function report<Result>(request: Promise<Result>, callback: Callback<Result> = warnOfError): void {
  request.then(
    (result) => process.nextTick(callback, null, result),
    (error) => process.nextTick(callback, error),
  );
}

function warnOfError(error: unknown): void {
  if (error !== null) emitWarning(`A change to a session has failed: ${error}`, "ReplicaWarning");
}

/**
 * Opens a session store for express-session whose sessions are replicated to all instances of the cluster. Resolves
 * without waiting for the other instances; each request waits for a majority instead.
 * @throws TypeError if an option is invalid, or if `name` is missing and this program already has a store with the
 *   default name
 * @example
 * ```ts
 * import { sessionStore } from "@corosync/adapters/express-session";
 * import { openCluster } from "@corosync/embedded";
 * import express from "express";
 * import session from "express-session";
 *
 * const cluster = await openCluster({ stateDirectory: "/var/lib/web" });
 * const store = await sessionStore(cluster);
 * const app = express();
 * app.use(session({ store, secret: "the same on all instances", resave: false, saveUninitialized: false }));
 * ```
 */
export async function sessionStore(cluster: Cluster, options?: SessionStoreOptions): Promise<SessionStore> {
  return new SessionStore(cluster, options);
}
