/** Settles as `promise` does, or rejects with the signal's reason if that comes first. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return signal === undefined ? promise : race(promise, signal);
}

/** Like `abortable`, for a resource that must be closed. If it opens after the abort, it is closed at once. */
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
  let abort: () => void = () => undefined;
  const aborted = new Promise<never>((_, reject) => {
    abort = () => reject(signal.reason);
  });
  const forget = whenAborted(signal, abort);
  try {
    return await Promise.race([promise, aborted]);
  } finally {
    forget();
  }
}

/** The one listener of a signal, and the callbacks that it runs. */
interface Watch {
  readonly callbacks: Set<() => void>;
  readonly abort: () => void;
}

const watches = new WeakMap<AbortSignal, Watch>();

/**
 * Calls `callback` when the signal aborts, or at once if it already has. All callbacks of a signal share one listener,
 * because Node warns of a leak when there are more than ten.
 * @returns a function that removes the callback
 */
export function whenAborted(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal === undefined) return () => undefined;
  if (signal.aborted) {
    callback();
    return () => undefined;
  }
  const { callbacks, abort } = watches.get(signal) ?? watch(signal);
  callbacks.add(callback);
  return () => {
    if (!callbacks.delete(callback) || callbacks.size > 0) return;
    watches.delete(signal);
    signal.removeEventListener("abort", abort);
  };
}

function watch(signal: AbortSignal): Watch {
  const callbacks = new Set<() => void>();
  const abort = () => {
    for (const callback of [...callbacks]) callback();
  };
  const made = { callbacks, abort };
  watches.set(signal, made);
  signal.addEventListener("abort", abort, { once: true });
  return made;
}

/** Waits for `ms` milliseconds. @throws the signal's reason when it aborts */
export async function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  try {
    await abortable(
      new Promise<void>((resolve) => {
        timer = setTimeout(resolve, ms);
      }),
      signal,
    );
  } finally {
    clearTimeout(timer);
  }
}
