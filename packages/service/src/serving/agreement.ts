import type { ChecksumLog } from "../journal/checksum-log.ts";
import { nextChecksum } from "../protocol/checksums.ts";
import type { Entry } from "../protocol/entry.ts";
import type { Copy } from "../protocol/messages.ts";
import { operationOf } from "../protocol/requests.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import type { Effects } from "../protocol/tasks.ts";
import type { Commit } from "./commit.ts";

/**
 * For a member that has not reported them yet, a node keeps this many checksums of committed entries. They serve only to
 * find a difference sooner, and to name its command.
 */
const SPARE_CHECKSUMS_MAX = 32_768;

interface Report {
  readonly position: number;
  readonly checksum: number;
}

/**
 * Keeps this node's running checksum, and compares the members' reports with it. A report counts towards a commit only
 * if it has this node's checksum. A report with another checksum ends the round, and the next round chooses among the
 * copies (plan/versions.ts).
 *
 * Example: a command reads a variable of its module, and has another result on node 3. Nodes 1 and 2 count each other's
 * reports, and answer their callers. Node 3 can count neither report, so its caller never sees the other result.
 */
export class Agreement {
  /** For each member, its reports of entries that this node has not applied yet, in order. */
  readonly #ahead = new Map<number, Report[]>();
  #hasDiffered = false;

  /** @param agreed called when a member has stored the entries up to `position` with this node's checksum */
  constructor(
    private readonly round: Pick<RoundContext, "members" | "send">,
    private readonly copy: Copy,
    private readonly log: ChecksumLog,
    private readonly agreed: (nodeId: number, position: number) => void,
  ) {}

  /** Extends the checksum with the entry that has just been applied, and returns the new checksum. */
  noteApplied(entry: Entry, effects: Effects): number {
    const { copy, log } = this;
    copy.checksum = nextChecksum(log.last, effects.hash ?? 0);
    log.add(copy.checksum, subjectOf(entry, effects, copy.release.operations), effects.timerHashes);
    if (entry.type === "start") log.heldCommands = entry.heldCommands ?? [];
    else if (entry.type === "tick" && entry.endsHold) log.heldCommands = [];
    return copy.checksum;
  }

  /** Compares the reports that this node has caught up with. */
  catchUp(): void {
    for (const [nodeId, reports] of this.#ahead)
      while (reports.length > 0 && reports[0]!.position <= this.copy.applied)
        this.#compare(nodeId, reports.shift()!);
  }

  receive(nodeId: number, report: Report): void {
    if (report.position <= this.copy.applied) {
      this.#compare(nodeId, report);
      return;
    }
    const reports = this.#ahead.getOrInsertComputed(nodeId, () => []);
    if (report.position > (reports.at(-1)?.position ?? 0)) reports.push(report);
  }

  /** Drops the checksums that neither a commit nor the next round can need. */
  tidy({ stored, agreedByMajority }: Pick<Commit, "stored" | "agreedByMajority">): void {
    const { copy, round } = this;
    let storedByAll = copy.applied;
    for (const nodeId of round.members.keys()) storedByAll = Math.min(storedByAll, stored.get(nodeId) ?? 0);
    if (agreedByMajority !== null) copy.committed = agreedByMajority;
    const spare = Math.max(storedByAll, copy.applied - SPARE_CHECKSUMS_MAX);
    this.log.dropBefore(Math.min(spare, agreedByMajority ?? spare));
  }

  #compare(nodeId: number, { position, checksum }: Report): void {
    // A checksum that has been dropped belongs to a committed entry, so such a report commits nothing.
    if ((this.log.at(position) ?? checksum) === checksum) this.agreed(nodeId, position);
    else if (!this.#hasDiffered) {
      this.#hasDiffered = true;
      this.round.send({ type: "nextRound" });
    }
  }
}

function subjectOf(entry: Entry, { timerHashes }: Effects, operations: readonly string[]): string {
  const timerCommand = timerHashes?.[0]?.[0];
  const timer = timerCommand === undefined ? "" : `the command ${timerCommand} of a timer`;
  if (entry.type === "tick") return timer || "a timer";
  let subject = entry.type === "start" ? "membersChanged or callerLeft" : "callerLeft";
  if (entry.type === "command") {
    // A part of the entry's text would keep the whole text in memory.
    const name = operationOf(entry.text);
    subject = `the command ${operations.find((operation) => operation === name)}`;
  }
  return timer === "" ? subject : `${subject}, or ${timer}`;
}
