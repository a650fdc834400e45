/** How many times the event loop is checked within the timeout. */
const CHECKS = 5;

/**
 * Emits a process warning when the event loop was blocked for longer than a node may be silent.
 * @param blocked called with the duration of each such block
 * @returns a function that stops the checks
 */
export function watchLoop(timeoutMs: number, blocked: (blockedMs: number) => void): () => void {
  const everyMs = timeoutMs / CHECKS;
  const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;
  let lastMs = performance.now();
  const timer = setInterval(() => {
    const nowMs = performance.now();
    const blockedMs = nowMs - lastMs - everyMs;
    lastMs = nowMs;
    if (blockedMs < timeoutMs) return;
    blocked(blockedMs);
    const message = `The event loop was blocked for ${seconds(blockedMs)}, and other nodes exclude this node after ${seconds(timeoutMs)}. Open the node with self and peers, so that the node gets its own thread, or move the computation to a worker.`;
    process.emitWarning(message, "ClusterWarning");
  }, everyMs);
  timer.unref();
  return () => clearInterval(timer);
}
