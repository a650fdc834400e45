import type { Voters } from "@corosync/engine/internal";
import type { Plan } from "../plan/plan.ts";
import { isCommitMajority } from "../plan/round-facts.ts";
import { encodeDatagram } from "../protocol/datagrams.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { Commit, type CommitParts, type StoredReport } from "../serving/commit.ts";

/**
 * A member repeats its report through the ring when it has sent no newer datagram for one period, and at the latest
 * after `PERIODS_MAX` periods.
 */
const REPORT_PERIOD_MS = 20;
const PERIODS_MAX = 10;

type Nodelists = Pick<Plan, "voters" | "formerVoters">;

/**
 * The commit of a service with `requireQuorum`. An entry is committed when two things are true. A majority has the entry
 * on disk with this node's checksum, so the entry and its result survive any crash. And all members have received the
 * entry, so a later query sees the entry on every node.
 *
 * A member reports how far it has stored the round's entries in a datagram, which does not wait for the token. The
 * member repeats its latest report through the ring, which does not lose messages.
 *
 * Example: nodes 1, 2 and 3 have stored the entries up to the positions 7, 9 and 4. The entries up to 7 are on a
 * majority, and are committed once the ring has shown that node 3 has received them.
 */
export class MajorityCommit extends Commit {
  /** The position up to which all members have received the entries. */
  #safe = 0;
  #hasEnded = false;
  readonly #voterLists: readonly Voters[];

  constructor(round: RoundContext, { voters, formerVoters }: Nodelists, parts: CommitParts) {
    super(round, parts);
    this.#voterLists = [voters, ...formerVoters];
  }

  get agreedByMajority(): number {
    return this.durable;
  }

  received(position: number): void {
    this.parts.host.whenSafe((isSafe) => {
      if (!isSafe) return;
      this.#safe = position;
      this.release();
    });
  }

  isEnough(nodeIds: readonly number[]): boolean {
    return isCommitMajority(nodeIds, this.round.members.size, this.#voterLists);
  }

  /** The remaining outputs are withheld until a later round is committed with the same state. */
  override end(): void {
    super.end();
    this.#hasEnded = true;
    this.withholdAll();
  }

  override after(position: number, output: () => void, bytes = 0): void {
    if (this.#hasEnded) this.parts.replica.withhold(output);
    else super.after(position, output, bytes);
  }

  /** An output that follows the end of the round has been withheld, and the commit of a later round has released it. */
  override mayReveal(position: number): boolean {
    return this.#hasEnded || super.mayReveal(position);
  }

  override storedHere(position: number, checksum: number): void {
    if (!this.#hasEnded) super.storedHere(position, checksum);
  }

  protected committedOf(durable: number): number {
    return Math.min(durable, this.#safe);
  }

  protected report(report: StoredReport): void {
    const { position, checksum } = report;
    const { self, members, tag, send } = this.round;
    const datagram = encodeDatagram({
      type: "stored",
      ...tag,
      incarnation: self.incarnation,
      number: position,
      checksum,
    });
    let isSent = true;
    for (const nodeId of members.keys())
      if (nodeId !== self.nodeId) isSent &&= this.parts.host.sendDatagram(nodeId, datagram);
    if (isSent) this.#repeatThroughRing(position, 1);
    else send(report);
  }

  #repeatThroughRing(previous: number, periods: number): void {
    this.reportLater(REPORT_PERIOD_MS, (report) => {
      if (report.position === previous || periods === PERIODS_MAX) this.round.send(report);
      else this.#repeatThroughRing(report.position, periods + 1);
    });
  }
}
