import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";

/** A store of values by key on three nodes. */
export interface SharedStore {
  /** Resolves when the store promises to keep the value. */
  set(key: string, value: string): Promise<unknown>;
  /** Returns the latest acknowledged value. */
  read(key: string): Promise<unknown>;
  clear(options: { readonly prefix: string }): Promise<unknown>;
}

type Calls = Pick<SharedStore, "set" | "read">;

const KEY_COUNT = 1000;
const STEADY_MS = 20;
/** A fill has about this much under way. */
const FILL_BYTES = 2_000_000;

export const textOf = (bytes: number) => randomBytes(bytes / 2).toString("hex");
export const times = (count: number, each: () => Promise<void>) =>
  Promise.all(Array.from({ length: count }, each));
const callOnce = (store: Calls, call: "set" | "read", key: string, value: string) =>
  call === "set" ? store.set(key, value) : store.read(key);
/** Two thirds of the keys of a fill begin with "old". */
const filledKey = (i: number) => `${i % 3 === 0 ? "new" : "old"}:${i}`;

/** Each caller goes on as soon as its last call is answered. @returns the calls a second */
export async function callRate(
  store: Calls,
  call: "set" | "read",
  callers: number,
  bytes: number,
  seconds: number,
): Promise<number> {
  const value = textOf(bytes);
  const startMs = performance.now();
  let count = 0;
  await times(callers, async () => {
    while (performance.now() < startMs + seconds * 1000)
      await callOnce(store, call, `key${count++ % KEY_COUNT}`, value);
  });
  return (count * 1000) / (performance.now() - startMs);
}

/** Makes one small write after the other, with pauses. @returns how long the slowest took, in milliseconds */
async function writeSteadily(store: Calls, until: AbortSignal): Promise<number> {
  const value = textOf(64);
  const tookMs: number[] = [];
  while (!until.aborted) {
    const startMs = performance.now();
    await store.set(`key${tookMs.length % KEY_COUNT}`, value);
    tookMs.push(performance.now() - startMs);
    await pause(STEADY_MS);
  }
  return Math.max(...tookMs);
}

/** The commands that start and stop steady writes in the background. */
export function probeCommands(store: Calls) {
  let stopProbe = async () => 0;
  return {
    startProbe: async () => {
      const stop = new AbortController();
      const probing = writeSteadily(store, stop.signal);
      stopProbe = async () => {
        stop.abort();
        return await probing;
      };
      return 0;
    },
    /** @returns the longest write since `startProbe`, in milliseconds */
    stopProbe: () => stopProbe(),
  };
}

/** Adds values until there are `count` or one is refused, whose reason it prints. @returns how many were added */
export async function fill(store: SharedStore, count: number, bytes: number): Promise<number> {
  const value = textOf(bytes);
  let [next, added, end] = [0, 0, count];
  await times(Math.min(500, Math.ceil(FILL_BYTES / bytes)), async () => {
    try {
      for (; next < end; added++) await store.set(filledKey(next++), value);
    } catch (error) {
      if (end > 0) console.error(`${error}`);
      end = 0;
    }
  });
  return added;
}

/** Reads the values of a fill. @returns how many are there */
export async function readFilled(store: SharedStore, count: number): Promise<number> {
  let [next, found] = [0, 0];
  await times(64, async () => {
    while (next < count) if ((await store.read(filledKey(next++))) !== undefined) found++;
  });
  return found;
}
