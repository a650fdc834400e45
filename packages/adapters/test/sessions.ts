import type { Cluster } from "@corosync/client";
import { replicatedMap, StoreFullError } from "@corosync/replica";
import type { SessionData } from "express-session";
import type { Callback, SessionStore } from "../src/express-session.ts";

declare module "express-session" {
  interface SessionData {
    user?: string;
  }
}

export type Three<Item> = [Item, Item, Item];

export function sessionOf(user: string, maxAgeMs?: number): SessionData {
  const expires = maxAgeMs === undefined ? null : new Date(Date.now() + maxAgeMs);
  return { user, cookie: { originalMaxAge: maxAgeMs ?? null, expires } };
}

/** The methods of a store, with promises in place of callbacks. */
export function promised(store: SessionStore) {
  const call = <Result>(start: (callback: Callback<Result>) => void) =>
    new Promise<Result | undefined>((resolve, reject) =>
      start((error, result) => (error === null ? resolve(result) : reject(error))),
    );
  return {
    get: (id: string) => call<SessionData | null>((done) => store.get(id, done)),
    set: (id: string, data: SessionData) => call<void>((done) => store.set(id, data, done)),
    compareAndSet: (id: string, generation: string, data: SessionData) =>
      call<void>((done) => store.compareAndSet(id, generation, data, done)),
    touch: (id: string, data: SessionData) => call<void>((done) => store.touch(id, data, done)),
    destroy: (id: string) => call<void>((done) => store.destroy(id, done)),
    all: () => call<Record<string, SessionData>>((done) => store.all(done)),
    length: () => call<number>((done) => store.length(done)),
    clear: () => call<void>((done) => store.clear(done)),
  };
}

/** Fills a small store until not even the smallest entry fits. Returns the map that has the added entries. */
export async function fill(cluster: Cluster) {
  const map = await replicatedMap<string>(cluster, "filler");
  let count = 0;
  for (const length of [100_000, 20_000, 4000, 300, 0])
    try {
      for (;;) await map.set(`${count++}`, "x".repeat(length));
    } catch (error) {
      if (!(error instanceof StoreFullError)) throw error;
    }
  return map;
}
