import type { SupervisionTimer } from "../supervision/supervision-environment.ts";
import { setDeadline } from "./deadline.ts";

/** The timers that limit the time of an instance. The others schedule an action of the supervisor. */
const DEADLINES: ReadonlySet<SupervisionTimer> = new Set(["check", "kill", "start"]);

/**
 * The timers of a supervision. An instance's deadlines leave out the time in which the supervisor did not run, because
 * the instance may have been paused too. Pending input is read before a timer fires.
 */
export class SupervisionTimers {
  readonly #expired: (timer: SupervisionTimer) => void;
  readonly #cancels = new Map<SupervisionTimer, () => void>();

  constructor(expired: (timer: SupervisionTimer) => void) {
    this.#expired = expired;
  }

  /** Restarts a timer, or clears it if `ms` is null. */
  set(timer: SupervisionTimer, ms: number | null): void {
    this.#cancels.get(timer)?.();
    if (ms === null) return;
    const start = DEADLINES.has(timer) ? setDeadline : setOrdinaryTimeout;
    const cancel = start(() => this.#due(timer), ms);
    this.#cancels.set(timer, cancel);
  }

  #due(timer: SupervisionTimer): void {
    const afterInput = setImmediate(() => this.#expired(timer));
    this.#cancels.set(timer, () => clearImmediate(afterInput));
  }
}

/** Unlike a deadline, this keeps the supervisor alive between two instances. */
function setOrdinaryTimeout(expired: () => void, delayMs: number): () => void {
  const handle = setTimeout(expired, delayMs);
  return () => clearTimeout(handle);
}
