import type { ServiceHost } from "@corosync/engine";
import type { Calls } from "../serving/calls.ts";
import { CurrentState } from "./transitions.ts";

export const SHUTTING_DOWN = "The node is shutting down.";
/** How long a stopping node waits for the answers of its open calls. */
const OPEN_CALLS_TIMEOUT_MS = 5000;
/** How long a stop may take in total. `prepareStop` has 20 s. */
const STOP_TIMEOUT_MS = 15_000;

type State =
  | { readonly name: "staying" }
  /** The node accepts no further calls, but takes part in the rounds until its open calls are answered. */
  | { readonly name: "leaving"; readonly deadlineMs: number; readonly cancelTimer: () => void }
  /** The node has left the rounds, and is writing its files. */
  | { readonly name: "saving"; readonly cancelTimer: () => void }
  | { readonly name: "stopped" };

interface DepartureParts {
  readonly host: Pick<ServiceHost, "nowMs" | "setTimer">;
  readonly calls: Pick<Calls, "whenFinished">;
}

export interface DepartureListener {
  /** Called when the node stops accepting calls. */
  begun(): void;
  /** Must take the node out of the rounds, and call `saved` when nothing more can be written. */
  leaveRounds(saved: () => void): void;
}

/**
 * Prepares a clean stop: finishes the open calls, leaves the rounds, and writes the record. Acknowledged commands are on
 * disk in any case, so no step is needed for safety, and each step has a time limit.
 */
export class Departure {
  readonly #state = new CurrentState<"departure", State>("departure", { name: "staying" });
  readonly #stopped = Promise.withResolvers<void>();

  constructor(
    private readonly parts: DepartureParts,
    private readonly listener: DepartureListener,
  ) {}

  get hasBegun(): boolean {
    return this.#state.value.name !== "staying";
  }

  /** Resolves when the node may stop. A further call waits for the same departure. */
  begin(): Promise<void> {
    const { host, calls } = this.parts;
    if (this.hasBegun) return this.#stopped.promise;
    this.#state.enter({
      name: "leaving",
      deadlineMs: host.nowMs() + STOP_TIMEOUT_MS,
      cancelTimer: host.setTimer(OPEN_CALLS_TIMEOUT_MS, () => this.#save()),
    });
    this.listener.begun();
    calls.whenFinished(() => host.setTimer(0, () => this.#save()));
    return this.#stopped.promise;
  }

  /** Ends the departure in whatever state it is. */
  finish(): void {
    if (this.#state.value.name === "stopped") return;
    this.#state.enter({ name: "stopped" });
    this.#stopped.resolve();
  }

  #save(): void {
    const { host } = this.parts;
    const state = this.#state.value;
    if (state.name !== "leaving") return;
    const remainingMs = Math.max(0, state.deadlineMs - host.nowMs());
    this.#state.enter({ name: "saving", cancelTimer: host.setTimer(remainingMs, () => this.finish()) });
    this.listener.leaveRounds(() => this.finish());
  }
}
