import { Commit } from "../serving/commit.ts";

/** No answer waits for a report, so a member reports this rarely. The other members show the report in their status. */
const PROGRESS_PERIOD_MS = 1000;

/**
 * The commit of a service without `requireQuorum`: an entry is committed when it is on this node's disk. That also holds
 * after the round has ended.
 */
export class LocalCommit extends Commit {
  readonly agreedByMajority = null;

  received(): void {
    // It does not matter which other members have the entry.
  }

  isEnough(nodeIds: readonly number[]): boolean {
    return nodeIds.includes(this.round.self.nodeId);
  }

  protected committedOf(durable: number): number {
    return durable;
  }

  protected report(): void {
    this.reportLater(PROGRESS_PERIOD_MS, (report) => this.round.send(report));
  }
}
