import type { Cluster } from "@corosync/client";
import { NotAppliedError, type ReplicatedMap } from "@corosync/replica";
import { BOOLEAN, checkOptions, type OptionSchemas } from "@corosync/support";
import session, { type SessionData } from "express-session";
import * as v from "valibot";
import { STORE_OPTIONS, type Store, StoreMap, type StoreOptions } from "./store-map.ts";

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

/**
 * A session store for express-session whose sessions are replicated to all instances of the cluster. Every read sees
 * the writes that any instance has completed. Create the store with `sessionStore`.
 */
export class SessionStore extends session.Store implements Store {
  /** Sessions as JSON, which is what express-session expects a store to keep of them. */
  readonly #map: StoreMap<string>;
  readonly #ttlMs: number;
  readonly #touches: boolean;

  /** Creates the store synchronously, for code that cannot use `await`. Equivalent to calling `sessionStore`. */
  constructor(cluster: Cluster, options: SessionStoreOptions = {}) {
    super();
    checkOptions(options, OPTIONS);
    this.#ttlMs = options.ttlMs ?? DAY_MS;
    this.#touches = !options.disableTouch;
    this.#map = new StoreMap(cluster, "express-session", options);
  }

  /** Reads a session. The callback's result is null if the session does not exist or has expired. */
  override get(id: string, callback: Callback<SessionData | null>): void {
    // Unlike `sync` and `get`, `read` never misses a session that a touch under way then keeps.
    const reading = this.#map.request(async (map, limit) => sessionOf(map, id, await map.read(id, limit)));
    report(reading, callback);
  }

  /** Saves a session. The session expires when its cookie does, or after `ttlMs` if the cookie has no expiry date. */
  override set(id: string, data: SessionData, callback?: Callback<void>): void {
    const save = async () => {
      const [text, ttlMs] = [JSON.stringify(data), this.#ttlOf(data)];
      await this.#map.request((map, limit) => map.set(id, text, { ...limit, ttlMs }));
    };
    report(save(), callback);
  }

  /**
   * Saves a session only if the stored session exists and has the given generation, as `@fastify/session` requires.
   * Otherwise the callback gets an error with the code `ENOENT`.
   */
  compareAndSet(id: string, generation: string, data: SessionData, callback?: Callback<void>): void {
    const save = this.#map.request(async (map, limit) => {
      const [text, ttlMs] = [JSON.stringify(data), this.#ttlOf(data)];
      for (const endMs = performance.now() + limit.waitMs!; performance.now() < endMs;) {
        const stored = await map.read(id, limit);
        if (stored === undefined || generationOf(id, stored) !== generation)
          throw Object.assign(new Error("The session has been destroyed or regenerated."), {
            code: "ENOENT",
          });
        if (await map.compareAndSet(id, stored, text, { ...limit, ttlMs })) return;
        // Another write has intervened. A save that keeps the generation counts as made just before that write.
        if (generationOf(id, text) === generation) return;
      }
      throw new NotAppliedError("compareAndSet", "Other requests kept saving the session for all of waitMs.");
    });
    report(save, callback);
  }

  /**
   * Extends the lifetime of a session to match its cookie. Does nothing if `disableTouch` is set. This method never
   * changes the session's data, and never restores a destroyed session.
   */
  override touch(id: string, data: SessionData, callback?: Callback<void>): void {
    const touch = async () => {
      if (this.#touches) await this.#map.request((map, limit) => map.touch(id, this.#ttlOf(data), limit));
    };
    report(touch(), callback);
  }

  /** Deletes a session. */
  override destroy(id: string, callback?: Callback<void>): void {
    report(
      this.#map.request(async (map, limit) => void (await map.delete(id, limit))),
      callback,
    );
  }

  /** Reads all sessions. The callback's result is an object that maps each session id to its session. */
  override all(callback: Callback<Record<string, SessionData>>): void {
    const reading = this.#map.read((map) =>
      Object.fromEntries(Array.from(map, ([id, text]) => [id, sessionOf(map, id, text)!])),
    );
    report(reading, callback);
  }

  /** Counts the sessions. */
  override length(callback: Callback<number>): void {
    report(
      this.#map.read((map) => map.size),
      callback,
    );
  }

  /** Deletes all sessions. */
  override clear(callback?: Callback<void>): void {
    report(
      this.#map.request(async (map, limit) => void (await map.clear(limit))),
      callback,
    );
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
function sessionOf(map: ReplicatedMap<string>, id: string, text: string | undefined): SessionData | null {
  if (text === undefined) return null;
  const data = JSON.parse(text);
  const entry = data.cookie?.expires ? map.getEntry(id) : undefined;
  if (entry === undefined) return data;
  const expiresMs = Date.now() + entry.expiresAtMs! - map.replicated.timeMs;
  if (Math.abs(expiresMs - Date.parse(data.cookie.expires)) > COOKIE_RESOLUTION_MS)
    data.cookie.expires = new Date(expiresMs).toISOString();
  return data;
}

/** `@fastify/session` changes a session's generation when it regenerates the session under the same id. */
function generationOf(id: string, text: string): string {
  return JSON.parse(text).__fastifySessionMetadata?.generation ?? id;
}

/** Calls back outside the promise, so that an exception of the callback is an ordinary uncaught one. */
function report<Result>(request: Promise<Result>, callback: Callback<Result> = warnOfError): void {
  request.then(
    (result) => process.nextTick(callback, null, result),
    (error) => process.nextTick(callback, error),
  );
}

function warnOfError(error: unknown): void {
  if (error !== null) process.emitWarning(`A change to a session has failed: ${error}`, "ReplicaWarning");
}

/**
 * Opens a session store for express-session whose sessions are replicated to all instances of the cluster. Resolves
 * without waiting for the other instances; each request waits for a majority instead.
 * @throws TypeError if an option is invalid
 * @example
 * ```ts
 * import { sessionStore } from "@corosync/adapters/express-session";
 * import { openCluster } from "@corosync/embedded";
 * import express from "express";
 * import session from "express-session";
 *
 * const cluster = await openCluster();
 * const store = await sessionStore(cluster);
 * const app = express();
 * app.use(session({ store, secret: "the same on all instances", resave: false, saveUninitialized: false }));
 * ```
 */
export async function sessionStore(cluster: Cluster, options?: SessionStoreOptions): Promise<SessionStore> {
  return new SessionStore(cluster, options);
}
