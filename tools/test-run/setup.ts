// Runs before each file of unit tests.
import { statSync } from "node:fs";
import * as fc from "fast-check";
import { afterAll, beforeEach, expect, vi } from "vitest";

// Mutation testing sets no seed, and needs the same tests for every mutant.
const seed = Number(process.env["TEST_SEED"] ?? 1);
// By default `maxLength` is only a cap, and a generator draws at most 10 items.
fc.configureGlobal({ seed, defaultSizeToMaxWhenMaxSpecified: true });

/** Recognizes equal bytes at once; vitest takes microseconds for each. It still compares, and shows, those that differ. */
function equalBytes(a: unknown, b: unknown): true | undefined {
  const comparable = a instanceof Uint8Array && b instanceof Uint8Array && a.constructor === b.constructor;
  return (comparable && Buffer.compare(a, b) === 0) || undefined;
}

// Files share a worker, and the testers of a worker add up.
const worker = globalThis as { comparesBytes?: true };
if (!worker.comparesBytes) expect.addEqualityTesters([equalBytes]);
worker.comparesBytes = true;

// For the same reason, a file that fails halfway must not leave its fakes to the next one.
afterAll(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
});

/**
 * While the last `stat` of the process is that of a socket or a pipe, Node does not resolve symbolic links in imports. It
 * would load a second copy of a workspace package, with error classes of its own. Removing a daemon's folder is enough.
 */
function forgetLastStat(): void {
  statSync(import.meta.filename);
}
forgetLastStat();
beforeEach(forgetLastStat);
