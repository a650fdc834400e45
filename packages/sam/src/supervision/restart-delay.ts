import type { SupervisionSettings } from "./supervision-environment.ts";

/** Doubling alone would leave a delay of 0 unchanged. */
const MIN_GROWN_DELAY_MS = 100;
/** An instance that cannot start usually lacks something, such as its daemon, that a quick retry will not find either. */
const DEFAULT_LIMIT_BEFORE_START_MS = 10_000;

type DelaySettings = Pick<SupervisionSettings, "restartDelayMs" | "maxRestartDelayMs">;

/** The delay before a restart. It doubles up to a limit, and is reset when an instance has run for that long. */
export class RestartDelay {
  readonly #settings: DelaySettings;
  /** The delay after the next failure, before the settings are applied to it. */
  #grownMs = 0;

  constructor(settings: DelaySettings) {
    this.#settings = settings;
  }

  /** Counts the failure of an instance that ran for `lifetimeMs`, and returns the delay that follows it. */
  takeMs(lifetimeMs: number, beforeStart: boolean): number {
    const { restartDelayMs, maxRestartDelayMs } = this.#settings;
    // A limit of 0 keeps the delay at `restartDelayMs`.
    const limitMs = maxRestartDelayMs ?? (beforeStart ? DEFAULT_LIMIT_BEFORE_START_MS : 0);
    if (lifetimeMs >= limitMs) this.#grownMs = 0;
    const delayMs = Math.max(restartDelayMs, Math.min(this.#grownMs, limitMs));
    this.#grownMs = Math.max(2 * delayMs, MIN_GROWN_DELAY_MS);
    return delayMs;
  }
}
