/**
 * Loads the entries of journal formats 4 and 5, which hold commands but not their changes. The service's code has to run
 * those commands again, exactly as it first ran them. A node does that once, and then replaces the journal with a
 * snapshot (journal/local-files.ts). No other code runs the service's functions to load a state.
 */
import type { ServiceDefinition } from "../definition/definition.ts";
import { FIRST_VERSION, oldestVersionOf } from "../definition/releases.ts";
import type { Entry } from "../protocol/entry.ts";
import type { Effects } from "../protocol/tasks.ts";
import type { Batch } from "../protocol/transfer-lines.ts";
import { type Attempt, EntryRunner } from "./entry-runner.ts";
import { remember, storedReplyOf } from "./idempotency.ts";
import { failureOf, type Outcome, replyOf } from "./outcomes.ts";
import type { Snapshot } from "./snapshot.ts";
import { type Agreed, runIn } from "./transaction/determinism.ts";
import { Transaction } from "./transaction/transaction.ts";

/** An entry of format 4 has no seed. */
type OldEntry = Omit<Entry, "seed"> & { readonly seed?: string };

/**
 * Runs the entries of a batch on a snapshot that is being read.
 *
 * @param progressed called after each entry
 * @throws Error if this code cannot run the entries
 */
export function runOldEntries(
  definition: ServiceDefinition,
  snapshot: Snapshot,
  { copy, entries }: Batch,
  progressed: () => void,
): void {
  const { version, operations } = copy.release;
  if (version > (definition.version ?? FIRST_VERSION) || version < oldestVersionOf(definition))
    throw new Error(`the journal has calls of version ${version}, which the service's code cannot run`);
  // Only a start entry needs the members' incarnations, and that entry has its own view.
  const members = copy.members.map((nodeId) => ({ nodeId, incarnation: 0 }));
  const view = { epochId: copy.epoch.id, members, operations };
  const runner = new OldEntryRunner(definition, snapshot, view, () => undefined);
  for (const entry of entries as readonly OldEntry[]) {
    runner.applyOld(entry);
    progressed();
  }
}

class OldEntryRunner extends EntryRunner {
  /** Format 4 ran commands with the real clock, without a rollback, and without checking the new values. */
  #isFormat4 = false;

  applyOld(entry: OldEntry): void {
    this.#isFormat4 = entry.seed === undefined;
    this.apply({ ...entry, seed: entry.seed ?? "", needsReply: false } as Entry);
  }

  protected override begin(): Transaction {
    return new Transaction(this.snapshot, true);
  }

  protected override attempt(transaction: Transaction, world: Agreed, work: () => unknown): Attempt {
    if (!this.#isFormat4) return super.attempt(transaction, world, work);
    let outcome: Attempt["outcome"];
    try {
      outcome = { result: runIn(null, work) };
    } catch (thrown) {
      outcome = failureOf(thrown);
    }
    transaction.prepare(false);
    return { outcome, commits: true };
  }

  protected override emit(effects: Effects, event: Parameters<EntryRunner["emit"]>[1]): number {
    return this.#isFormat4 ? 0 : super.emit(effects, event);
  }

  /** The entry has the argument only as its schema has left it, and an error counted with the length of its text. */
  protected override remember(_record: unknown, key: string, outcome: Outcome): void {
    const stored = storedReplyOf(
      replyOf(outcome, () => undefined),
      { argumentDigest: null },
    );
    this.snapshot.replies = remember(this.snapshot.replies, key, stored, { replyBytes: stored.length });
  }

  /** Skipping the entry would lose its effect. */
  protected override lacks(name: string): void {
    if (Object.hasOwn(this.definition.queries ?? {}, name)) return;
    throw new Error(
      `the journal has a call of ${name}, which the service's code no longer has. Start this node once with the previous code of the service`,
    );
  }
}
