/** For tests and simulations: the real storage code, and real SQLite, on a disk that loses what was not synced. */
import { DATABASE, type Directory } from "./directory.ts";
import { type Connection, openSqlite, type SqlValue } from "./sqlite.ts";

type File = { readonly inode: string; readonly text: string };

let lastInode = 0;
const newFile = (text = ""): File => ({ inode: `${++lastInode}`, text });

export class SimulatedSyncError extends Error {
  readonly code = "EIO";

  constructor() {
    super("EIO: i/o error, fdatasync");
  }
}

/**
 * One directory on a simulated disk. Each transaction is a savepoint of a database in memory, so a power cut can take
 * back the last ones, as SQLite does with the part of its write-ahead log that follows a missing page.
 *
 * A failed sync behaves as on Linux: its transactions stay readable, but no later sync writes them. Until the program
 * writes them again, a power cut takes them back, together with all later transactions.
 */
export class SimulatedDisk {
  readonly #sqlite = openSqlite(null);
  /** What programs read, and what the medium has. */
  #files = new Map([[DATABASE, newFile()]]);
  #durableFiles = new Map(this.#files);
  /** The numbers of the last transactions that were begun, committed, synced, and released from their savepoints. */
  #begun = 0;
  #committed = 0;
  #synced = 0;
  #released = 0;
  #run = 0;
  #failsNextSync = false;
  /** True if the medium lacks the transaction after `#synced`, although the kernel takes it for written. */
  #hasHole = false;

  /** Opens the directory for one run of a program. @param later schedules the completion of a sync */
  open(later: (work: () => void) => void): Directory {
    const run = this.#run;
    const sqlite = this.#sqlite;
    const afterSync = (work: () => void) =>
      new Promise<void>((resolve) => later(() => run === this.#run && resolve(work())));
    const connection: Connection = {
      ...sqlite,
      exec: (sql) => {
        if (run !== this.#run) throw new Error("a program that has ended writes to its disk");
        if (sql === "BEGIN") sqlite.exec(`SAVEPOINT t${++this.#begun}`);
        else if (sql === "COMMIT") this.#committed = this.#begun;
        else sqlite.exec(sql);
      },
      rollBack: () => this.#rollBackTo(this.#committed),
    };
    return {
      path: "simulated",
      connection,
      rewriteIfInDoubt: () => {
        this.#hasHole = false;
      },
      sync: () => {
        const covered = this.#committed;
        if (!this.#failsNextSync) return afterSync(() => this.#hasHole || this.#markSynced(covered));
        this.#failsNextSync = false;
        return afterSync(() => {
          this.#hasHole ||= covered > this.#synced;
        }).then(() => Promise.reject(new SimulatedSyncError()));
      },
      checkInPlace: () => undefined,
      identity: (name) => (this.#files.has(name) ? { inode: this.#files.get(name)!.inode, birth: "" } : null),
      read: (name) => this.#files.get(name)?.text ?? null,
      overwrite: (name, text) =>
        void this.#files.set(name, { ...(this.#files.get(name) ?? newFile()), text }),
      replace: (name, text) => {
        const { inode } = newFile();
        const file = { inode, text: text({ inode, birth: "" }) };
        return afterSync(() => {
          this.#files.set(name, file);
          this.#durableFiles.set(name, file);
        });
      },
    };
  }

  /** Makes the next sync of the database reject with a `SimulatedSyncError`. */
  failNextSync(): void {
    this.#failsNextSync = true;
  }

  /** The program ends, but the kernel keeps what it has committed. */
  killProgram(): void {
    this.#run++;
    this.#rollBackTo(this.#committed);
  }

  /** Some of the transactions that were not synced are lost. @param below returns a random integer below its argument */
  cutPower(below: (limit: number) => number): void {
    this.#run++;
    this.#rollBackTo(this.#synced + (this.#hasHole ? 0 : below(this.#committed - this.#synced + 1)));
    this.#hasHole = false;
    this.#markSynced(this.#committed);
    if (below(2) === 0) this.#files = new Map(this.#durableFiles);
    else this.#durableFiles = new Map(this.#files);
  }

  /** Returns a backup of the files. @param isCopy false for an image of a whole volume, which a member cannot detect */
  backUp(isCopy = true): SimulatedDisk {
    if (this.#begun > this.#committed) throw new Error("a backup is taken during a transaction");
    const backup = new SimulatedDisk();
    backup.#files = new Map(
      [...this.#files].map(([name, file]) => [name, isCopy ? newFile(file.text) : file]),
    );
    backup.#durableFiles = new Map(backup.#files);
    const schema = "SELECT type, name, sql FROM sqlite_master WHERE sql IS NOT NULL ORDER BY type DESC";
    for (const [type, name, sql] of this.#sqlite.all<[string, string, string]>(schema)) {
      backup.#sqlite.exec(sql);
      for (const row of type === "table" ? this.#sqlite.all<SqlValue[]>(`SELECT * FROM ${name}`) : [])
        backup.#sqlite.run(`INSERT INTO ${name} VALUES (${row.map(() => "?")})`, ...row);
    }
    return backup;
  }

  #rollBackTo(last: number): void {
    if (last < this.#begun) this.#sqlite.exec(`ROLLBACK TO t${last + 1}; RELEASE t${last + 1}`);
    this.#begun = this.#committed = last;
  }

  #markSynced(last: number): void {
    this.#synced = Math.max(this.#synced, last);
    // A savepoint can be released only together with all later ones.
    if (this.#synced < this.#begun || this.#released === this.#begun) return;
    this.#sqlite.exec(`RELEASE t${this.#released + 1}`);
    this.#released = this.#begun;
  }
}
