/**
 * Converts a journal of format 4 or 5, which holds commands but not their changes.
 *
 * The commands must run as they first ran: with the node's time zone, locale and `pow`. A state machine with that old
 * environment must never serve, because its results may differ from those of the other nodes. So a conversion takes
 * three state machines, and `LocalFiles.restore` is called for each:
 *
 * 1. The first one is replaced as soon as the journal's first line shows the old format.
 * 2. The second one has the old environment. It runs the commands (machine/old-entries.ts), and writes a snapshot.
 * 3. The third one loads that snapshot like any other journal.
 *
 * The snapshot replaces the journal atomically. After a crash or a failure, the node therefore finds either the old
 * journal, and begins again, or the converted one.
 */
import type { ServiceHost } from "@corosync/engine";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Head } from "../protocol/messages.ts";
import { JOURNAL_FORMATS } from "../protocol/requests.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import type { Loaded, LocalReplica } from "./local-replica.ts";

export interface ConversionParts {
  readonly host: Pick<ServiceHost, "storage" | "nowMs" | "setTimer">;
  readonly tasks: Pick<TaskQueue, "failMachine" | "hasOldEnvironment" | "replaceMachine">;
  readonly replica: LocalReplica;
  readonly status: Pick<ServiceStatus, "log">;
}

/** In each method, `isCancelled` returns true once the state machine has been lost, or the node has stopped. */
export class Conversion {
  #hasFailed = false;

  constructor(private readonly parts: ConversionParts) {}

  /** True if the current state machine has the old environment. */
  get isRunning(): boolean {
    return this.parts.tasks.hasOldEnvironment;
  }

  begin(isCancelled: () => boolean): void {
    this.#replaceMachine(true, isCancelled);
  }

  /** Replaces the journal with a snapshot of the state that the state machine has just prepared from it. */
  finish({ copy, nowMs }: Head, loaded: Loaded, isCancelled: () => boolean): void {
    const { replica, tasks, host, status } = this.parts;
    replica.accept(copy, nowMs - host.nowMs(), loaded);
    replica.saveSnapshot((failure) => {
      if (failure !== null)
        tasks.failMachine(`This node cannot convert its file ${host.storage.journal.name}: ${failure}.`);
      else
        replica.journal.afterWrites(() => {
          status.log("notice", `The journal has been converted to format ${JOURNAL_FORMATS.newest}.`);
          this.#replaceMachine(false, isCancelled);
        });
    });
  }

  /** Called if the journal cannot be used. The next state machine starts without a copy. */
  giveUp(isCancelled: () => boolean): void {
    this.#hasFailed = true;
    this.#replaceMachine(false, isCancelled);
  }

  /** Returns true once after `giveUp`. A state machine that is started later tries the journal again. */
  takeFailure(): boolean {
    const hasFailed = this.#hasFailed;
    this.#hasFailed = false;
    return hasFailed;
  }

  #replaceMachine(hasOldEnvironment: boolean, isCancelled: () => boolean): void {
    const { replica, tasks, host } = this.parts;
    // The current machine may still be reporting its results.
    host.setTimer(0, () => {
      if (isCancelled()) return;
      replica.loseMachine();
      tasks.replaceMachine(hasOldEnvironment);
    });
  }
}
