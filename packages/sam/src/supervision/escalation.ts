import type { FailureReason, SupervisionEnvironment } from "./supervision-environment.ts";

const SIGKILL = 9;

/** The signals for one failing instance: a warning first and SIGKILL next, as in C, but a bounded time apart. */
export class Escalation {
  #state: "unwarned" | "warned" | "killed" = "unwarned";

  constructor(
    readonly environment: Pick<SupervisionEnvironment, "signal" | "setTimer">,
    readonly killAfterMs: number,
  ) {}

  /** Sends the next signal. An instance is warned only once in its life. */
  escalate(warnSignal: number, reason: FailureReason): void {
    if (this.#state === "unwarned") {
      this.#state = "warned";
      this.environment.signal(warnSignal, reason);
      this.environment.setTimer("kill", this.killAfterMs);
    } else this.kill(reason);
  }

  kill(reason: FailureReason): void {
    if (this.#state === "killed") return;
    this.#state = "killed";
    this.environment.signal(SIGKILL, reason);
  }
}
