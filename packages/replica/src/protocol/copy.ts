import { Application, type IncomingSnapshot, type Outcome } from "./application.ts";
import { type Entry, isWrite, Log } from "./log.ts";
import type { Proposals } from "./proposals.ts";
import type { StateMachine } from "./state-machine.ts";

/** The callbacks from a copy to the replica that owns it. */
export interface CopyObserver {
  /** Called for each applied entry that asks for a comparison of states. */
  compare(item: number, index: number): void;
  /** Called when entries that had to wait for a snapshot can be applied. */
  unpinned(): void;
}

/** One member's log, and the state to which it applies the committed entries. */
export class Copy<State = unknown> {
  readonly log: Log;
  readonly application: Application<State>;
  /** How often the state has been replaced by a snapshot. */
  generation = 0;
  /** The number of transfers and disk writes that are reading the state. No entries are applied meanwhile. */
  #pins = 0;

  constructor(
    machine: StateMachine<State, never, unknown>,
    keptEntries: number,
    readonly session: number,
    readonly proposals: Proposals,
    readonly observer: CopyObserver,
  ) {
    this.log = new Log(keptEntries);
    this.application = new Application(machine);
  }

  /** Whether anybody has ever written to this state, as far as this log knows. */
  get hasWrites(): boolean {
    const { lastWrite, appliedIndex } = this.application;
    return lastWrite !== null || this.log.entriesAfter(appliedIndex).some(isWrite);
  }

  /** @throws CsError CS_ERR_VERSION for an entry of a version that the program lacks; any error of `migrate` */
  applyCommitted(): void {
    const { application, log } = this;
    while (this.#pins === 0 && application.appliedIndex < log.commitIndex) this.#applyNext();
  }

  /** Applies the whole log, committed or not, and returns the resulting state for `merge`. */
  takeSide(): string {
    // Whoever is reading the state stops at the next chunk.
    this.generation++;
    this.log.commitTo(this.log.lastIndex);
    while (this.application.appliedIndex < this.log.lastIndex) this.#applyNext();
    return this.application.side();
  }

  /** Passes the chunks of a snapshot through `read`. Entries wait meanwhile, unless the snapshot is stable. */
  *readSnapshot<T>(read: (chunks: Iterable<string>) => Iterable<T>): Generator<T, void, undefined> {
    const { application, log } = this;
    const pins = application.hasStableSnapshot ? 0 : 1;
    const chunks = application.snapshot(log.prefix(application.appliedIndex));
    this.#pins += pins;
    try {
      yield* read(chunks);
    } finally {
      this.#pins -= pins;
      if (pins > 0) this.observer.unpinned();
    }
  }

  /** @throws any error of the program's `restore`, in which case nothing has changed */
  restore(snapshot: IncomingSnapshot, isFork: boolean): void {
    this.application.restore(snapshot);
    this.log.restore(snapshot.head, isFork);
    this.generation++;
    this.proposals.snapshotRestored();
  }

  #applyNext(): void {
    const { application, log } = this;
    const index = application.appliedIndex + 1;
    const entry: Entry = log.at(index);
    if (entry.kind === "term") {
      if (index === 1) application.create(entry.version);
    } else if (entry.kind === "compare") this.observer.compare(entry.item, index);
    else {
      const outcomes: Outcome[] | null = entry.session === this.session ? [] : null;
      application.apply(entry, index, outcomes);
      if (isWrite(entry)) application.lastWrite = log.positionOf(index);
      if (outcomes !== null) this.proposals.applied(entry.sequence, outcomes);
    }
    application.appliedIndex = index;
  }
}
