import { median } from "../sample-table.ts";

/** A store of values by key on three nodes. */
export interface SharedStore {
  /** Resolves when the store promises to keep the value. */
  set(key: string, value: string): Promise<unknown>;
}

export interface WriteRate {
  readonly writesPerSecond: number;
  readonly medianMs: number;
}

const VALUE = "x".repeat(64);
const KEYS = Array.from({ length: 1000 }, (_, i) => `key${i}`);

/** Runs a number of writers, each of which writes again as soon as its last write is acknowledged. */
export async function measureWrites(
  store: SharedStore,
  writers: number,
  seconds: number,
): Promise<WriteRate> {
  const startMs = performance.now();
  const tookMs: number[] = [];
  const write = async (writer: number): Promise<void> => {
    let beganMs = performance.now();
    for (let count = writer; beganMs < startMs + seconds * 1000; count += writers) {
      await store.set(KEYS[count % KEYS.length]!, VALUE);
      const nowMs = performance.now();
      tookMs.push(nowMs - beganMs);
      beganMs = nowMs;
    }
  };
  await Promise.all(Array.from({ length: writers }, (_, writer) => write(writer)));
  return {
    writesPerSecond: (tookMs.length * 1000) / (performance.now() - startMs),
    medianMs: median(tookMs),
  };
}
