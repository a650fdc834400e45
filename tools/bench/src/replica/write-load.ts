import { setTimeout as pause } from "node:timers/promises";
import { median } from "../sample-table.ts";

/** A store of values by key on three nodes. */
export interface SharedStore {
  /** Resolves when the store promises to keep the value. */
  set(key: string, value: string): Promise<unknown>;
  /** Returns the latest acknowledged value. Not every store can. */
  read?(key: string): Promise<unknown>;
}

export interface CallRate {
  readonly perSecond: number;
  readonly medianMs: number;
}

const VALUE = "x".repeat(64);
const KEYS = Array.from({ length: 1000 }, (_, i) => `key${i}`);

/** Runs a number of writers or readers, each of which goes on as soon as its last call is answered. */
export async function measureCalls(
  store: SharedStore,
  call: "set" | "read",
  writers: number,
  seconds: number,
): Promise<CallRate> {
  const startMs = performance.now();
  const tookMs: number[] = [];
  const write = async (writer: number): Promise<void> => {
    let beganMs = performance.now();
    for (let count = writer; beganMs < startMs + seconds * 1000; count += writers) {
      await store[call]!(KEYS[count % KEYS.length]!, VALUE);
      const nowMs = performance.now();
      tookMs.push(nowMs - beganMs);
      beganMs = nowMs;
    }
  };
  await Promise.all(Array.from({ length: writers }, (_, writer) => write(writer)));
  return {
    perSecond: (tookMs.length * 1000) / (performance.now() - startMs),
    medianMs: median(tookMs),
  };
}

/** Calls at a steady rate. */
export async function callSteadily(
  store: SharedStore,
  call: "set" | "read",
  perSecond: number,
  seconds: number,
): Promise<CallRate> {
  const startMs = performance.now();
  const count = Math.round(perSecond * seconds);
  // Each program has its own phase, so that the writes of different nodes do not come together.
  const phase = Math.random();
  const tookMs: number[] = [];
  for (let i = 0; i < count; i++) {
    await pause(startMs + ((i + phase) * 1000) / perSecond - performance.now());
    const beganMs = performance.now();
    await store[call]!(KEYS[i % KEYS.length]!, VALUE);
    tookMs.push(performance.now() - beganMs);
  }
  return { perSecond: count / seconds, medianMs: median(tookMs) };
}
