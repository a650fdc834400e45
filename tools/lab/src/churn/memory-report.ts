/**
 * Prints a daemon's JavaScript memory use periodically, as "memory HEAP EXTERNAL" in bytes. Load it with `--import
 * memory-report.js?everyMs=N`. With `--expose-gc` it collects garbage first, and so reports live memory.
 *
 * It collects twice, because V8 frees array buffers on a background thread that only the next collection waits for.
 * After one collection, up to 0.5 MB of them would still be counted.
 */
const everyMs = Number(new URL(import.meta.url).searchParams.get("everyMs"));

setInterval(() => {
  globalThis.gc?.();
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  process.stdout.write(`memory ${heapUsed} ${external}\n`);
}, everyMs).unref();
