/**
 * Returns a promise that settles like `promise`, or rejects with the signal's reason if the signal aborts first. An
 * aborted wait stays in memory until `promise` settles, so use `Waiters` to wait repeatedly for the same event.
 */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return signal === undefined ? promise : race(promise, signal);
}

/**
 * Waits for a resource to open, and rejects with the signal's reason if the signal aborts first. If the resource opens
 * after the abort, `close` is called on it immediately.
 */
export async function abortableOpening<T>(
  opening: Promise<T>,
  signal: AbortSignal | undefined,
  close: (opened: T) => Promise<unknown>,
): Promise<T> {
  try {
    return await abortable(opening, signal);
  } catch (error) {
    opening.then(close).catch(() => undefined);
    throw error;
  }
}

async function race<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  let forget: () => void = () => undefined;
  const aborted = new Promise<never>((_, reject) => {
    forget = whenAborted(signal, () => reject(signal.reason));
  });
  try {
    return await Promise.race([promise, aborted]);
  } finally {
    forget();
  }
}

const waiting = new WeakMap<EventTarget, Set<() => void>>();

/**
 * Calls `callback` when the signal aborts, or at once if it already has. All callbacks of a signal share one listener,
 * because Node warns of a leak when there are more than ten.
 * @returns a function that removes the callback
 */
export function whenAborted(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal?.aborted) callback();
  if (signal === undefined || signal.aborted) return () => undefined;
  if (typeof signal.addEventListener !== "function") throw new TypeError("signal must be an AbortSignal");
  const callbacks = waiting.get(signal) ?? new Set();
  waiting.set(signal, callbacks.add(callback));
  // Adding the same listener twice has no effect.
  signal.addEventListener("abort", callAll, { once: true });
  return () => {
    callbacks.delete(callback);
    if (callbacks.size === 0) signal.removeEventListener("abort", callAll);
  };
}

function callAll(this: EventTarget): void {
  for (const callback of [...waiting.get(this)!]) callback();
}
