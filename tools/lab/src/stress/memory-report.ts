/**
 * Prints a daemon's memory every second, as "memory LIVE RESIDENT" in bytes. Load it with `--expose-gc --import`.
 *
 * It collects garbage twice, because V8 frees array buffers on a background thread that only the next collection waits for.
 * After one collection, up to 0.5 MB of them would still be counted.
 */
setInterval(() => {
  globalThis.gc?.();
  globalThis.gc?.();
  const { heapUsed, external, rss } = process.memoryUsage();
  process.stdout.write(`memory ${heapUsed + external} ${rss}\n`);
}, 1000).unref();
