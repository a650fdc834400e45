import type { TaskQueue } from "../process/task-queue.ts";
import { INCOMING } from "../protocol/tasks.ts";
import { piecesOf } from "../protocol/transfer-lines.ts";
import type { PortionReader } from "./journal-view.ts";
import type { LocalReplica } from "./local-replica.ts";

interface ReloadParts {
  readonly tasks: Pick<TaskQueue, "run" | "failMachine">;
  readonly replica: Pick<LocalReplica, "journal" | "unload">;
}

/**
 * Reads this node's journal into the source `INCOMING` of the state machine, after the node has discarded its state for a
 * transfer that will not be completed. Returns a function that cancels the reading.
 */
export function loadAgain({ tasks, replica }: ReloadParts, done: () => void): () => void {
  const { journal } = replica;
  let isCancelled = false;
  const next = (read: PortionReader) =>
    read((portion) => {
      if (isCancelled) return;
      if (portion instanceof Error) {
        tasks.failMachine(`This node cannot load its file ${journal.file.name}: ${portion.message}.`);
        return;
      }
      for (const piece of portion.lines.flatMap(piecesOf))
        tasks.run({ type: "read", source: INCOMING, piece });
      tasks.run({ type: "ping" }, () => {
        if (portion.isLast) view.close();
        if (!isCancelled) portion.isLast ? done() : next(read);
      });
    });
  replica.unload();
  const view = journal.views.open((opened) => next(opened.readAll()));
  return () => {
    isCancelled = true;
    view.close();
  };
}
