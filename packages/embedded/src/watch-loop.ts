/** How many times the event loop is checked within the timeout. */
const LOOKS = 5;

/**
 * Emits a process warning when the event loop was blocked for longer than a node may be silent.
 * @returns a function that stops the checks
 */
export function watchLoop(timeoutMs: number): () => void {
  const everyMs = timeoutMs / LOOKS;
  let lastMs = performance.now();
  const timer = setInterval(() => {
    const nowMs = performance.now();
    const stoodMs = nowMs - lastMs - everyMs;
    lastMs = nowMs;
    if (stoodMs < timeoutMs) return;
    const words = `This program let nothing else run for ${(stoodMs / 1000).toFixed(1)} s. Its node answers nobody then, and the others take it for dead after ${(timeoutMs / 1000).toFixed(1)} s: give the node a thread of its own, or compute in one.`;
    process.emitWarning(words, "ClusterWarning");
  }, everyMs);
  timer.unref();
  return () => clearInterval(timer);
}
