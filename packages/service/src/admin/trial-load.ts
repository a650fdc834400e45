import type { ServiceHost } from "@corosync/engine";
import type { Runner } from "../process/runner.ts";
import { TaskQueue } from "../process/task-queue.ts";
import type { Piece } from "../protocol/messages.ts";
import type { Prepare } from "../protocol/tasks.ts";

/** The number of pieces that wait for the trial's process at a time. */
const PIECES_PER_STEP = 8;

export interface TrialParts {
  readonly host: ServiceHost;
  readonly runner: Pick<Runner, "createTrial">;
}

/**
 * Loads a backup and runs its upgrades in a state machine of its own. So a backup that does not fit into the heap, or on
 * which an upgrade hangs, does no harm to the process that is serving. Returns a function that cancels the trial.
 *
 * @param done called with the reason why the backup cannot be loaded, as a sentence, or with null
 */
export function tryLoading(
  { host, runner }: TrialParts,
  pieces: readonly Piece[],
  prepare: Omit<Prepare, "type" | "parts">,
  done: (failure: string | null) => void,
): () => void {
  const trial = runner.createTrial();
  const tasks = new TaskQueue(trial, () => undefined);
  const stop = () => {
    tasks.loseMachine();
    trial.stop();
  };
  const finish = (failure: string | null) => {
    stop();
    done(failure);
  };
  const load = (at: number) => {
    for (const piece of pieces.slice(at, at + PIECES_PER_STEP)) tasks.run({ type: "read", source: 0, piece });
    if (at + PIECES_PER_STEP < pieces.length) tasks.run({ type: "ping" }, () => load(at + PIECES_PER_STEP));
    else
      tasks.run(
        { type: "prepare", ...prepare, parts: [{ source: 0, members: [] }], isTrial: true },
        (result) => {
          const failure = "failure" in result ? result.failure : result.upgradeFailure;
          finish(failure === null ? null : `The service's code cannot load the backup: ${failure}.`);
        },
      );
  };
  const ignore = () => undefined;
  trial.start(
    {
      restarted: () => load(0),
      completed: (results) => tasks.completed(results),
      failed: (reason) =>
        finish(`The backup was tried in a separate process, and cannot be loaded. ${reason}`),
      ...{ uncaught: ignore, stalled: ignore, heapMeasured: ignore },
    },
    host,
  );
  trial.restart();
  return stop;
}
