/**
 * A program's own state machine, on a namespace of a store. The namespace holds the commands under their numbers, the last
 * snapshot, and the version of each program that has the state open. Each program applies the commands in its own thread.
 */
import { randomUUID } from "node:crypto";
import { crc32 } from "node:zlib";
import type { Cluster } from "@corosync/client";
import { CsError } from "@corosync/service";
import { because, describe, type ReadOnlyReason } from "../protocol/read-only-reason.ts";
import { WATCHERS } from "../store/store-messages.ts";
import type { MapChange } from "../store/store-state.ts";
import { entryBytes } from "../store/table.ts";
import { LEAVE_MS, Namespace, type ReplicateOptions, type Replication } from "./namespace.ts";
import { type StateMachine, VersionedState } from "./state-machine.ts";
import { StoreClient } from "./store-client.ts";
import type { WaitOptions } from "./wait-limit.ts";

/** A state that programs share. Create one with `replicate`. */
export interface Replicated<State, Command, Result> extends Replication {
  /**
   * The local copy of the state. It may be behind writes that other members have acknowledged: await `sync` first if
   * that matters. Only `apply` may modify it. It can become another object, so do not keep it across an `await`.
   */
  readonly state: State;
  /**
   * Proposes a command. Every member applies it once, at the same point of the total order.
   * @returns the result of `apply`, as soon as a majority of the nodes has the command
   * @throws any error of `apply`; TypeError for a command that cannot be serialized; CsError CS_ERR_NO_SPACE when the
   *   store or its disk is full, CS_ERR_TRY_AGAIN when `waitMs` is over and the command will not be applied,
   *   CS_ERR_LIBRARY when it was sent and its outcome is unknown, even if the signal ended the wait; the signal's reason
   *   when it aborts before the command is sent
   */
  propose(command: Command, options?: WaitOptions): Promise<Result>;
}

/** The state after one command, at which all programs store a checksum, and the command's proposer saves a snapshot. */
interface Checkpoint {
  readonly index: number;
  readonly timeMs: number;
  readonly version: number;
  readonly chunks: number;
  readonly length: number;
  readonly sum: number;
}

/** The key of a snapshot's chunk, such as "300.0", would pass for a number too. */
const COMMAND_KEY = /^\d+$/;
const SNAPSHOT_KEY = "snapshot";
/** The sessions and versions of the programs, as JSON. One counts while there is also a key with its name. */
const PROGRAMS_KEY = "programs";
/** A checkpoint comes when the commands since the last take this many bytes, and more than the state. */
const CHECKPOINT_BYTES = 128 * 1024;
/** A small state also has one at the first command after this time, so that differences are found soon. */
const CHECKPOINT_MS = 10_000;
/** How long a snapshot waits for the checksums of programs that are busy, before it is left to the next checkpoint. */
const COMPARISON_MS = 10_000;
/** The checksum of a state that cannot be serialized. It agrees with none. */
const NO_SUM = -1;
const SMALL_LENGTH = 1024 * 1024;
const NO_LIMIT = { waitMs: Number.POSITIVE_INFINITY };

type Programs = Record<string, readonly [session: number, version: number]>;
type Outcome = { readonly value: unknown } | { readonly error: unknown };

class ReplicatedState<State, Command, Result>
  extends Namespace
  implements Replicated<State, Command, Result>
{
  readonly #state: VersionedState<State>;
  /** Each of this program's commands carries this name and a count. */
  readonly #program = `p${randomUUID().slice(0, 13)}`;
  #count = 0;
  readonly #outcomes = new Map<string, Outcome | null>();
  #index = 0;
  #last = { timeMs: 0, length: 0 };
  #commandBytes = 0;
  /** The length of this program's commands that are on their way. */
  #pendingLength = 0;
  /** The checksums of the checkpoints since the store's snapshot. */
  readonly #sums = new Map<number, number>();
  #snapshotIndex = 0;
  /**
   * The commands that the store has reported, and the index of the last snapshot that it has reported. The table may have dropped
   * a command whose report is still on its way, and taking the snapshot instead would lose that command's result.
   */
  readonly #reported = new Map<number, string>();
  #reportedIndex = Number.POSITIVE_INFINITY;
  #programs: Programs = {};
  /** The snapshots that this program is saving. */
  #saving: Promise<unknown> = Promise.resolve();
  /** The last command after which the state could not be serialized. */
  #unserializableIndex = 0;
  /** This program's request that the store drops all commands. */
  #compacting: Promise<unknown> | null = null;
  #isOpen = false;
  #isAnnouncing = false;

  constructor(client: StoreClient, name: string, state: VersionedState<State>, options: WaitOptions) {
    super(client, name, options);
    this.#state = state;
  }

  get state(): State {
    return this.#state.current;
  }

  override get readOnlyReason(): ReadOnlyReason | null {
    return super.readOnlyReason ?? (this.#waitsForOlder ? describe(because("olderVersion")) : null);
  }

  async start(options: WaitOptions): Promise<void> {
    let isDue = false;
    const changed = (change: MapChange<string> | null) => {
      if (change === null) this.#reportedIndex = Number.POSITIVE_INFINITY;
      else if (change.type === "set" && COMMAND_KEY.test(change.key) && Number(change.key) > this.#index)
        this.#reported.set(Number(change.key), change.value);
      else if (change.type === "set" && change.key === SNAPSHOT_KEY)
        this.#reportedIndex = Math.max(this.#reportedIndex, JSON.parse(change.value).index);
      if (isDue) return;
      isDue = true;
      queueMicrotask(() => {
        isDue = false;
        if (this.#isOpen) this.#follow();
        else this.handle("status");
      });
    };
    Atomics.store(this.watch(changed), WATCHERS, 1);
    await this.open(options, null, async (limit) => {
      this.#isOpen = true;
      this.#follow();
      await this.until(() => this.#program in this.#programs, limit);
    });
    void this.ended.then(() => (this.#isOpen = false));
  }

  async propose(command: Command, options?: WaitOptions): Promise<Result> {
    const text = this.#state.serialize(command);
    if (this.#waitsForOlder) await this.until(() => !this.#waitsForOlder, options);
    return (await this.#append(text, options).catch(async (error: unknown) => {
      const isFull = error instanceof CsError && error.code === "CS_ERR_NO_SPACE" && !this.usage.isDiskFull;
      const mayShrink = this.#index > this.#unserializableIndex && this.#text(`${this.#index}`) !== undefined;
      if (!isFull || (this.#compacting === null && !mayShrink)) throw error;
      // The old commands may be what fills the store, and without new ones there would be no checkpoint.
      this.#compacting ??= this.#append("", NO_LIMIT)
        .then(() => this.#saving, ignore)
        .finally(() => {
          this.#compacting = null;
          this.handle("status");
        });
      await this.until(() => this.#compacting === null, options);
      return await this.#append(text, options);
    })) as Result;
  }

  override async sync(options?: WaitOptions): Promise<void> {
    await super.sync(options);
    this.#follow();
  }

  override async close(options: WaitOptions = {}): Promise<void> {
    // Programs with a newer version wait for this one, whose member may stay for other states.
    if (this.#isOpen) this.post(["delete", this.name, [this.#program]]);
    this.#isOpen = false;
    let isSaved = false;
    void this.#saving.then(() => {
      isSaved = true;
      this.handle("status");
    });
    const limit = { waitMs: this.waitMs ?? LEAVE_MS, ...options };
    await this.until(() => isSaved || super.readOnlyReason !== null, limit).catch(ignore);
    await super.close(options);
  }

  override handle(report: Parameters<Namespace["handle"]>[0]): void {
    super.handle(report);
    if (report === "status" && this.#isOpen) void this.#announce();
  }

  /** Whether this program's commands would stop one that runs an older version. */
  get #waitsForOlder(): boolean {
    const { version, ownVersion } = this.#state;
    if (version === ownVersion && this.#index > 0) return false;
    const isOlder = ([session, other]: Programs[string]) =>
      other < ownVersion && this.status.sessions.includes(session);
    return Object.values(this.#programs).some(isOlder);
  }

  /** @param text "" for a command that only causes a migration, if one is due, and a checkpoint */
  async #append(text: string, options: WaitOptions | undefined): Promise<unknown> {
    const tag = `${this.#program}.${++this.#count}`;
    this.#outcomes.set(tag, null);
    // All programs go by the proposer's estimate of the state's length, so that one with a wrong state has its checkpoints
    // at the same commands. The commands before this one may have added to the state by then.
    const length = this.#last.length + Math.floor(this.#pendingLength / 2);
    this.#pendingLength += text.length;
    try {
      await this.write(
        ["append", this.name, [text === ""]],
        [`${this.#state.ownVersion} ${tag} ${length} ${text}`],
        "grows",
        options,
      );
      if (this.#outcomes.get(tag) === null) this.#follow();
      const advice =
        "The command was applied, but this program took a later snapshot, so its result is unknown.";
      const outcome = this.#outcomes.get(tag);
      if (outcome == null) throw new CsError("CS_ERR_LIBRARY", `propose to ${this.name}`, { advice });
      if ("error" in outcome) throw outcome.error;
      return outcome.value;
    } finally {
      this.#outcomes.delete(tag);
      this.#pendingLength -= text.length;
    }
  }

  #text(key: string): string | undefined {
    return this.locked((table, namespace) => {
      const slot = table.find(namespace, key);
      return slot === 0 ? undefined : `${table.value(slot)}`;
    });
  }

  /** Brings the state up to the local copy of the store. */
  #follow(): void {
    if (super.readOnlyReason?.code === "stopped") return;
    try {
      while (this.#applyNext() || this.#adoptSnapshot());
      this.#reportedIndex = 0;
      for (const index of this.#reported.keys()) if (index <= this.#index) this.#reported.delete(index);
      const listed = Object.entries(JSON.parse(this.#text(PROGRAMS_KEY) ?? "{}") as Programs);
      this.#programs = Object.fromEntries(listed.filter(([name]) => this.#text(name) !== undefined));
      this.handle("status");
    } catch (cause) {
      const advice = `This program cannot continue: ${cause instanceof Error ? cause.message : cause}`;
      this.handle(
        cause instanceof CsError
          ? cause
          : new CsError("CS_ERR_FAILED_OPERATION", this.name, { advice, cause }),
      );
      void this.close();
    }
  }

  #applyNext(): boolean {
    // A program that has just opened the state begins with the snapshot, since it may lack the oldest versions.
    const line =
      this.#index === 0 &&
      this.#reportedIndex === Number.POSITIVE_INFINITY &&
      this.#text(SNAPSHOT_KEY) !== undefined
        ? undefined
        : (this.#reported.get(this.#index + 1) ?? this.#text(`${this.#index + 1}`));
    if (line === undefined) return false;
    const [time = "", version = "", tag = "", estimate = ""] = line.split(" ", 4);
    const text = line.slice(time.length + version.length + tag.length + estimate.length + 4);
    const context = { index: ++this.#index, timeMs: Number(time) };
    if (context.index === 1) this.#last.timeMs = context.timeMs;
    const { version: before } = this.#state;
    this.#state.advanceTo(Number(version), context.index === 1);
    let outcome: Outcome;
    try {
      outcome = { value: text === "" ? undefined : this.#state.apply(text, Number(version), context) };
    } catch (error) {
      outcome = { error };
    }
    if (this.#outcomes.has(tag)) this.#outcomes.set(tag, outcome);
    this.#commandBytes += entryBytes("", line.length);
    const length = Number(estimate);
    const isOld = length < SMALL_LENGTH && context.timeMs >= this.#last.timeMs + CHECKPOINT_MS;
    if (
      text === "" ||
      (this.#state.version > before && context.index > 1) ||
      isOld ||
      this.#commandBytes > Math.max(CHECKPOINT_BYTES, length)
    )
      this.#checkpoint(context.timeMs, tag.startsWith(this.#program), text === "");
    return true;
  }

  #checkpoint(timeMs: number, isOwn: boolean, dropsAll: boolean): void {
    this.#commandBytes = 0;
    this.#last.timeMs = timeMs;
    let chunks: string[] = [];
    let sum = NO_SUM;
    try {
      chunks = this.#state.chunks();
      sum = chunks.reduce((before, chunk) => crc32(chunk, before), 0);
      this.#last.length = chunks.reduce((total, { length }) => total + length, 0);
    } catch (error) {
      this.#unserializableIndex = this.#index;
      // All programs may have the same state, so stopping would end them all.
      const warning = `${this.name} gets no snapshot until a command corrects its state: ${error}`;
      process.emitWarning(warning, "ReplicaWarning");
      this.handle({ type: "unserializable", error });
    }
    this.#sums.set(this.#index, sum);
    const checkpoint = {
      ...this.#last,
      index: this.#index,
      version: this.#state.version,
      chunks: chunks.length,
      sum,
    };
    const work = isOwn
      ? this.#save(checkpoint, chunks, dropsAll)
      : this.#update(`${this.#index}.${this.#program}`, `${sum}`);
    // If this fails, the next checkpoint saves a snapshot and removes what is left of this one.
    this.#saving = Promise.all([this.#saving, work.catch(ignore)]).then(ignore);
  }

  /**
   * Waits until half of the programs have the same checksum, or all have one.
   * @returns a program with the most common checksum, which in a tie is this one
   * @throws CsError CS_ERR_TRY_AGAIN if too many are busy
   */
  async #compare({ index, sum }: Checkpoint): Promise<string> {
    let winner = this.#program;
    const others = Object.entries(this.#programs).filter(([name]) => name !== this.#program);
    const isDecided = () => {
      const sums = new Map<string, string | undefined>([[this.#program, `${sum}`]]);
      for (const [name, [session]] of others) {
        const other = this.#text(`${index}.${name}`);
        const isRunning = this.status.sessions.includes(session) && this.#text(name) !== undefined;
        if (other !== undefined || isRunning) sums.set(name, other);
      }
      const known = [...sums.values()].filter((each) => each !== undefined);
      const countOf = (name: string) =>
        known.filter((each) => each === sums.get(name) && each !== `${NO_SUM}`).length;
      winner = [...sums.keys()].reduce((best, name) => (countOf(name) > countOf(best) ? name : best));
      return 2 * countOf(winner) >= sums.size || known.length === sums.size || this.#snapshotIndex >= index;
    };
    await this.until(isDecided, { waitMs: COMPARISON_MS });
    return winner;
  }

  /** Sets a key and deletes others, also in a store that is full. @param expected for the key of the snapshot */
  #update(key: string, value: string, expected?: string, deleted: string[] = []): Promise<boolean> {
    const condition: [string, number | null][] =
      key !== SNAPSHOT_KEY ? [] : [[key, expected === undefined ? 0 : null]];
    const values = expected === undefined ? [value] : [expected, value];
    return this.write(
      ["update", this.name, [condition, deleted, [key], null, true]],
      values,
      "bookkeeping",
      NO_LIMIT,
    );
  }

  /** The commands since the snapshot before stay, so that a member which was away for a moment gets their results. */
  async #save(checkpoint: Checkpoint, chunks: readonly string[], dropsAll: boolean): Promise<void> {
    const { index, version } = checkpoint;
    const winner = await this.#compare(checkpoint);
    if (this.#snapshotIndex >= index) return;
    // This state is wrong. A command in the winner's name makes that one save its own, which then replaces this.
    if (winner !== this.#program)
      return await this.write(
        ["append", this.name, [true]],
        [`${version} ${winner}.0 0 `],
        "bookkeeping",
        NO_LIMIT,
      );
    if (checkpoint.sum === NO_SUM) return;
    for (const [at, chunk] of chunks.entries()) await this.#update(`${index}.${at}`, chunk);
    for (let isSaved = false; !isSaved; ) {
      const before = this.#text(SNAPSHOT_KEY);
      const beforeIndex = before === undefined ? 0 : (JSON.parse(before) as Checkpoint).index;
      if (beforeIndex >= index) return;
      const keys = this.locked((table, namespace) =>
        Array.from(table.slotsOf(namespace), (slot) => table.key(slot)),
      );
      const obsolete = keys.filter((key) =>
        key.includes(".")
          ? Number.parseInt(key, 10) < index
          : Number(key) <= (dropsAll ? index : beforeIndex),
      );
      isSaved = await this.#update(SNAPSHOT_KEY, JSON.stringify(checkpoint), before, obsolete);
    }
  }

  /** Takes the store's snapshot if it is ahead, or differs from what this program had. @returns whether to look again */
  #adoptSnapshot(): boolean {
    const snapshot: Checkpoint | null = JSON.parse(this.#text(SNAPSHOT_KEY) ?? "null");
    if (snapshot === null || snapshot.index <= this.#snapshotIndex) return false;
    const { index, timeMs, length, version, sum } = snapshot;
    // The commands may have arrived since they were last looked for.
    if (index > this.#index && this.#applyNext()) return true;
    if (index > this.#index && this.#reportedIndex <= this.#index) return false;
    const differs = index <= this.#index && this.#sums.get(index) !== sum;
    if (differs || index > this.#index) {
      const chunks = Array.from({ length: snapshot.chunks }, (_, at) => this.#text(`${index}.${at}`));
      if (!chunks.every((chunk) => chunk !== undefined)) {
        if (JSON.parse(this.#text(SNAPSHOT_KEY)!).index > index) return true;
        throw new Error(`the snapshot at command ${index} is incomplete`);
      }
      this.#state.restore(version, chunks);
      [this.#index, this.#last, this.#commandBytes] = [index, { timeMs, length }, 0];
      this.#sums.clear();
    }
    this.#snapshotIndex = index;
    for (const older of this.#sums.keys()) if (older <= index) this.#sums.delete(older);
    if (differs) {
      const warning = `${this.name} differed from another program's state, and was replaced by that. Make apply deterministic.`;
      process.emitWarning(warning, "ReplicaWarning");
      this.handle({ type: "replaced" });
    }
    return true;
  }

  /** Lists this program if it is missing. Once no older one is left, makes all programs migrate. */
  async #announce(): Promise<void> {
    const { version, ownVersion } = this.#state;
    const isListed = this.#program in this.#programs;
    if (this.#isAnnouncing || (isListed && (version === ownVersion || !this.writable))) return;
    this.#isAnnouncing = true;
    const work = isListed ? this.#append("", NO_LIMIT) : this.#list();
    const error = await work.then(
      () => null,
      (refusal: CsError) => refusal,
    );
    this.#isAnnouncing = false;
    if (this.#isOpen && error?.code !== "CS_ERR_NO_SPACE") this.#follow();
  }

  /** Also drops the programs that have closed, or whose members are gone. One that returns lists itself again. */
  async #list(): Promise<void> {
    const { session, sessions } = this.status;
    const before = this.#text(PROGRAMS_KEY);
    const programs: Programs = JSON.parse(before ?? "{}");
    const isGone = (name: string) => !sessions.includes(programs[name]![0]) || this.#text(name) === undefined;
    const gone = Object.keys(programs).filter(isGone);
    for (const name of gone) delete programs[name];
    programs[this.#program] = [session, this.#state.ownVersion];
    const expected: [string, number | null] = [PROGRAMS_KEY, before === undefined ? 0 : null];
    const values = [...(before === undefined ? [] : [before]), JSON.stringify(programs), ""];
    const keys = [PROGRAMS_KEY, this.#program];
    await this.write(
      ["update", this.name, [[expected], gone, keys, null, true]],
      values,
      "bookkeeping",
      NO_LIMIT,
    );
  }
}

function ignore(): void {}

/**
 * Shares a state with all programs of the cluster that call this with the same name. Resolves when this program has
 * the state and a majority of the nodes has a member of the store.
 * @throws CsError CS_ERR_TRY_AGAIN when `waitMs` is over, CS_ERR_VERSION when the state has a version that `machine`
 *   lacks, CS_ERR_NOT_EXIST when the store was lost meanwhile, CS_ERR_EXIST when `storage` holds writes that the others
 *   lack, CS_ERR_INVALID_PARAM when the others differ in `storage` or the directory is not this member's, CS_ERR_BUSY
 *   when it is in use, CS_ERR_FAILED_OPERATION when it is damaged or `restore` fails, CS_ERR_NO_SPACE when the state is
 *   new and the store is full; TypeError for an invalid state machine or option; the signal's reason when it aborts
 */
export async function replicate<State, Command, Result>(
  cluster: Cluster,
  name: string,
  machine: StateMachine<State, Command, Result>,
  options: ReplicateOptions = {},
): Promise<Replicated<State, Command, Result>> {
  const state = new VersionedState<State>(machine);
  const client = StoreClient.of(cluster, options);
  const replicated = new ReplicatedState<State, Command, Result>(client, `state:${name}`, state, options);
  await replicated.start(options);
  return replicated;
}
