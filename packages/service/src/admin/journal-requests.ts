/** Answers the requests with which `corosync-service` reads this node's journals; see client/node-journals.ts. */

import type { Journal } from "../journal/journal.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import { type AdminReply, type AdminRequest, type Respond, resultOf } from "../protocol/admin-requests.ts";
import type { Serving } from "../serving/serving.ts";

/**
 * Answers with the extents of the journals. Returns a function to call when the round ends.
 *
 * @param serving if set, the extents hold every earlier command, and the answer waits until their entries are committed
 */
export function describeJournals(
  tasks: Pick<TaskQueue, "run">,
  journal: Journal,
  serving: Serving | null,
  respond: Respond,
): () => void {
  let hasRoundEnded = false;
  const describe = () =>
    journal.afterWrites(() => {
      if (hasRoundEnded) return;
      const journals = journal.isDisplaced ? null : journal.views.extents;
      if (journals === null) respond(cannotRead(journal, "notYet", "it is not in place"));
      else if (serving === null) respond(resultOf(journals));
      else serving.commit.after(serving.copy.applied, () => respond(resultOf(journals)));
    });
  if (journal.isBlocked) respond(blocked(journal));
  else if (serving === null) describe();
  // The journal receives an entry when its task has finished.
  else serving.confirmations.afterEarlierCommands(() => tasks.run({ type: "ping" }, describe));
  return () => {
    hasRoundEnded = true;
    respond({ kind: "notYet", text: "The service's members have changed." });
  };
}

export function readJournal(
  journal: Journal,
  { file, offset, length }: Extract<AdminRequest, { type: "readJournal" }>,
  respond: Respond,
): void {
  if (journal.isBlocked) respond(blocked(journal));
  else
    journal.views.readBytes(file, offset, length, (bytes) =>
      respond(
        bytes instanceof Error
          ? cannotRead(journal, "refused", bytes.message)
          : { kind: "result", text: bytes.toBase64() },
      ),
    );
}

/** The journal is read between its writes, so it cannot be read while a write keeps failing. */
function blocked(journal: Journal): AdminReply {
  return cannotRead(journal, "notYet", "a write is failing or has stalled. Give the tool the file instead");
}

function cannotRead({ file }: Journal, kind: AdminReply["kind"], cause: string): AdminReply {
  return { kind, text: `This node cannot read its file ${file.name}: ${cause}.` };
}
