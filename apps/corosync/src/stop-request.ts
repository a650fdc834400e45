import type { DaemonExit } from "./daemon-exit.ts";

/**
 * The reason why a running daemon stops: a request or a fatal error. The text is for the log, and is null if the reason
 * has already been logged.
 */
export type ExitReason = { readonly kind: "requested"; readonly text: string | null } | DaemonExit;

/**
 * Collects requests to stop the daemon. The first reason wins, and a second signal makes the daemon hurry. A shutdown
 * requested through a service does not count as a signal, because systemd follows it with a SIGTERM.
 */
export class StopRequest {
  readonly reason: Promise<ExitReason>;
  readonly #requested = new AbortController();
  readonly #hurry = new AbortController();
  #signalled = false;
  #resolve: (reason: ExitReason) => void = () => undefined;

  constructor() {
    this.reason = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** Aborts on the first request. */
  get requested(): AbortSignal {
    return this.#requested.signal;
  }

  /** Aborts on the second signal. */
  get hurry(): AbortSignal {
    return this.#hurry.signal;
  }

  request(reason: ExitReason): void {
    const signal = "kind" in reason && reason.text !== null;
    if (signal && this.#signalled) this.#hurry.abort();
    this.#signalled ||= signal;
    this.#resolve(reason);
    this.#requested.abort();
  }
}
