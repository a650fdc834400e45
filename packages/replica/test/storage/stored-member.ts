import { Persistence } from "../../src/protocol/persistence.ts";
import { Database } from "../../src/storage/database.ts";
import type { Directory } from "../../src/storage/directory.ts";
import { LogStorage } from "../../src/storage/log-storage.ts";
import { Tables } from "../../src/store/tables.ts";
import { copyOf, term, write } from "../protocol/samples.ts";

let runs = 0;

/** A log and its storage, without a group. Each run has another id unless it finds its own. */
export class StoredMember {
  readonly copy = copyOf();
  readonly log = this.copy.log;
  readonly hardState = { id: `run ${++runs}`, promised: 0, clockOffsetMs: 0 };
  readonly persistence = new Persistence(this.copy, this.hardState);
  readonly database: Database;
  readonly tables: Tables;
  readonly storage: LogStorage;
  readonly errors: unknown[] = [];
  readonly keepsId: boolean;
  nowMs = 0;

  constructor(directory: Directory, owner = "the store of node 1") {
    const { id } = this.hardState;
    this.database = new Database(directory.connection);
    this.tables = new Tables(this.database);
    this.storage = new LogStorage(directory, this.database, this.persistence, {
      owner,
      nowMs: () => this.nowMs,
      synced: () => this.storage.commit(),
      failed: (error) => this.errors.push(error),
    });
    this.keepsId = this.hardState.id !== id;
  }

  /** The sequence numbers of the commands in the log. */
  get sequences(): number[] {
    return this.log
      .entriesAfter(this.log.startIndex)
      .flatMap((entry) => ("sequence" in entry ? entry.sequence : []));
  }

  /** Commits commands, and begins to sync them. */
  append(...sequences: number[]): Promise<void> {
    if (this.log.lastTerm === null) this.log.append(term(1));
    for (const sequence of sequences) this.log.append(write(sequence));
    this.tables.save();
    this.storage.commit();
    return this.storage.idle();
  }
}
