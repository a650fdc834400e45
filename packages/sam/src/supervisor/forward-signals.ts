import { constants } from "node:os";

const FORWARDED = ["SIGTERM", "SIGINT", "SIGHUP"] as const;

/**
 * Catches the signals that ask this process to exit and forwards them to the instance, which would otherwise be
 * orphaned. The handlers are installed before the first instance starts, so that no signal is missed.
 */
export class SignalForwarder {
  readonly #handlers: readonly { readonly name: NodeJS.Signals; readonly handler: () => void }[];

  /** @param terminate receives the signals; it is not called before the constructor has returned */
  constructor(terminate: (signal: number) => void) {
    this.#handlers = FORWARDED.map((name) => ({ name, handler: () => terminate(constants.signals[name]) }));
    for (const { name, handler } of this.#handlers) process.on(name, handler);
  }

  /** Removes the signal handlers. */
  stop(): void {
    for (const { name, handler } of this.#handlers) process.off(name, handler);
  }
}
