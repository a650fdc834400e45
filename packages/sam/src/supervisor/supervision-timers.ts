import type { SupervisionTimer } from "../supervision/supervision-environment.ts";

interface SetTimer {
  readonly ms: number;
  readonly handle: NodeJS.Timeout;
  /** Counts the restarts of the timer, so that an outdated expiry can be ignored. */
  generation: number;
}

/**
 * The timers of a supervision. Pending input is read before a timer fires, so that an instance does not miss a health
 * check merely because its supervisor was paused.
 */
export class SupervisionTimers {
  readonly #expired: (timer: SupervisionTimer) => void;
  readonly #timers = new Map<SupervisionTimer, SetTimer>();

  constructor(expired: (timer: SupervisionTimer) => void) {
    this.#expired = expired;
  }

  /** Restarts a timer, or clears it if `ms` is null. */
  set(timer: SupervisionTimer, ms: number | null): void {
    const known = this.#timers.get(timer);
    if (known !== undefined && known.ms === ms) {
      // Every health check takes this path, so it reuses the timer.
      known.generation++;
      known.handle.refresh();
      return;
    }
    clearTimeout(known?.handle);
    if (ms === null) this.#timers.delete(timer);
    else this.#timers.set(timer, { ms, handle: setTimeout(() => this.#due(timer), ms), generation: 0 });
  }

  #due(timer: SupervisionTimer): void {
    const due = this.#timers.get(timer);
    if (due === undefined) return;
    const { generation } = due;
    setImmediate(() => {
      if (this.#timers.get(timer) !== due || due.generation !== generation) return;
      this.#timers.delete(timer);
      this.#expired(timer);
    });
  }
}
