import { CsError } from "@corosync/service";
import type { CommandsEntry, LogPrefix, Position } from "./log.ts";
import { bytesOf, parseSnapshotHead, type SnapshotHead, textOf } from "./messages.ts";
import { VALUES } from "./serializer.ts";
import { readChunk, writeChunks } from "./snapshot.ts";
import type { StateMachine } from "./state-machine.ts";

/** The result of a command, as its proposer sees it. "unknown" means that it may or may not have been applied. */
export type Outcome = { readonly value: unknown } | { readonly error: unknown } | "unknown";

type AnyMachine = StateMachine<unknown, never, unknown>;

/** The number of characters of a state that one checksum covers, unless a single item is longer. */
const CHECKSUM_CHARACTERS = 4 * 1024 * 1024;

/** The state as of `appliedIndex`, and the version of the state machine that it belongs to. */
export class Application<State> {
  appliedIndex = 0;
  timeMs = 0;
  /** The last applied entry that had commands. */
  lastWrite: Position | null = null;
  /** The program's state machine, followed by its predecessors. */
  readonly #machines: AnyMachine[] = [];
  #machine: AnyMachine;
  #state: unknown;
  /** A migrated copy of the state for the program to read, while the state itself has an older version. */
  #preview: { readonly state: State } | null = null;

  /** @throws TypeError when the versions do not decrease, or the initial state cannot be serialized */
  constructor(machine: StateMachine<State, never, unknown>) {
    for (let each: AnyMachine | undefined = machine; each !== undefined; each = each.previous) {
      const version = versionOf(each);
      if (!Number.isSafeInteger(version) || version < 1)
        throw new TypeError(`version must be a positive integer, but is ${JSON.stringify(version)}`);
      if (each.previous !== undefined && (each.migrate === undefined || versionOf(each.previous) >= version))
        throw new TypeError(
          `version ${version} has a previous state machine, so it needs migrate and a higher version`,
        );
      this.#machines.push(each);
    }
    this.#machine = machine;
    this.#state = machine.initial();
    this.checksum(0);
  }

  /** The state in the form that the program's state machine expects. */
  get state(): State {
    if (this.version === this.ownVersion) return this.#state as State;
    this.#preview ??= { state: this.#migrate(this.#copy(), this.#machines[0]!) as State };
    return this.#preview.state;
  }

  /** The version of the state. */
  get version(): number {
    return versionOf(this.#machine);
  }

  /** The version of the program. */
  get ownVersion(): number {
    return versionOf(this.#machines[0]!);
  }

  /** Begins a new state. */
  create(version: number): void {
    this.#machine = this.#machineOf(version);
    this.#state = this.#machine.initial();
    this.#preview = null;
  }

  /**
   * @param outcomes gets the outcome of each command
   * @throws CsError CS_ERR_VERSION when the entry is for a version that the program lacks; any error of `migrate`
   */
  apply(entry: CommandsEntry, index: number, outcomes: Outcome[] | null): void {
    this.timeMs = Math.max(this.timeMs, entry.timeMs);
    if (entry.version > this.version) {
      const machine = this.#machineOf(entry.version);
      this.#state = this.#migrate(this.#state, machine);
      this.#machine = machine;
    }
    if (entry.text === "") return;
    this.#preview = null;
    const machine = this.#machine;
    const serializer = machine.serializer ?? VALUES;
    const context = { index, timeMs: this.timeMs };
    for (const text of entry.kind === "merge" ? [entry.text] : entry.text.split("\n")) {
      try {
        if (entry.version < this.version) throw this.#wrongVersion(this.version);
        const value =
          entry.kind === "merge"
            ? this.#merge(text)
            : machine.apply(this.#state, serializer.parse(text) as never, context);
        outcomes?.push({ value });
      } catch (error) {
        outcomes?.push({ error });
      }
    }
  }

  /** Serializes the state for an entry that merges it into the state of another side. */
  side(): string {
    const machine = this.#machines[0]!;
    return [...writeChunks(itemsOf(machine, this.state), machine.serializer ?? VALUES)].join("");
  }

  #merge(side: string): void {
    const items: unknown[] = [];
    readChunk(bytesOf(side), this.#machine.serializer ?? VALUES, items);
    this.#state = this.#machine.merge!(this.#state, restoreWith(this.#machine, items));
  }

  /** Takes a snapshot now. Its chunks are made as they are read. */
  snapshot(prefix: LogPrefix): Iterable<string> {
    const { version, timeMs, lastWrite } = this;
    const head: SnapshotHead = { ...prefix, version, timeMs, lastWrite };
    const chunks = prepend(JSON.stringify(head), this.#chunks());
    return this.#machine.snapshot === undefined ? [...chunks] : chunks;
  }

  /** Whether commands may be applied while the result of `snapshot` is being read. */
  get hasStableSnapshot(): boolean {
    return this.#machine.snapshot === undefined || this.#machine.stableSnapshot === true;
  }

  /** Begins to read a snapshot. @throws SyntaxError for an invalid head; CsError CS_ERR_VERSION */
  openSnapshot(firstChunk: Uint8Array): IncomingSnapshot {
    const head = parseSnapshotHead(textOf(firstChunk));
    // A snapshot from before the first entry holds nothing, whatever its version is.
    if (head.index === 0) return { head, items: [], add: () => undefined };
    const serializer = this.#machineOf(head.version).serializer ?? VALUES;
    const items: unknown[] = [];
    return { head, items, add: (chunk) => readChunk(chunk, serializer, items) };
  }

  /** @throws any error of the program's `restore`, in which case nothing has changed */
  restore({ head, items }: IncomingSnapshot): void {
    if (head.index > 0) {
      const machine = this.#machineOf(head.version);
      this.#state = restoreWith(machine, items);
      this.#machine = machine;
    }
    this.#preview = null;
    this.appliedIndex = head.index;
    this.timeMs = head.timeMs;
    this.lastWrite = head.lastWrite;
  }

  /**
   * Computes a 64-bit checksum of a section of the snapshot.
   * @returns the checksum, and the item at which the next section begins, which is 0 after the last section
   * @throws the errors of the serializer
   */
  checksum(firstItem: number): { readonly sum: string; readonly next: number } {
    const serializer = this.#machine.serializer ?? VALUES;
    let a = 0x811c9dc5;
    let b = 0x9e3779b9;
    let next = 0;
    let characters = 0;
    for (const item of itemsOf(this.#machine, this.#state)) {
      if (characters >= CHECKSUM_CHARACTERS) return { sum: `${a} ${b}`, next };
      if (next++ < firstItem) continue;
      const text = `${serializer.stringify(item)},`;
      characters += text.length;
      for (let i = 0; i < text.length; i++) {
        const code = text.charCodeAt(i);
        a = Math.imul(a ^ code, 0x01000193);
        b = Math.imul(b ^ code, 0x85ebca6b) ^ (b >>> 15);
      }
    }
    return { sum: `${a} ${b}`, next: 0 };
  }

  #chunks(): Iterable<string> {
    return writeChunks(itemsOf(this.#machine, this.#state), this.#machine.serializer ?? VALUES);
  }

  #copy(): unknown {
    const items: unknown[] = [];
    for (const chunk of this.#chunks()) readChunk(bytesOf(chunk), this.#machine.serializer ?? VALUES, items);
    return restoreWith(this.#machine, items);
  }

  /** Converts a state of the current version, one version at a time. */
  #migrate(state: unknown, target: AnyMachine): unknown {
    const steps = this.#machines.slice(this.#machines.indexOf(target), this.#machines.indexOf(this.#machine));
    return steps.reduceRight((older, machine) => machine.migrate!(older as never), state);
  }

  #machineOf(version: number): AnyMachine {
    const machine = this.#machines.find((each) => versionOf(each) === version);
    if (machine === undefined) throw this.#wrongVersion(version);
    return machine;
  }

  #wrongVersion(version: number): CsError {
    const remedy =
      version > this.ownVersion
        ? "Upgrade the program."
        : `Set previous to the state machine of version ${version}, and provide migrate.`;
    const advice = `The state has version ${version}, and this program has version ${this.ownVersion}. ${remedy}`;
    return new CsError("CS_ERR_VERSION", "replica", { advice });
  }
}

/** A snapshot whose chunks are parsed as they arrive, to avoid one long pause at the end. */
export interface IncomingSnapshot {
  readonly head: SnapshotHead;
  readonly items: unknown[];
  /** @throws the errors of the serializer */
  add(chunk: Uint8Array): void;
}

function versionOf({ version = 1 }: AnyMachine): number {
  return version;
}

function itemsOf(machine: AnyMachine, state: unknown): Iterable<unknown> {
  return machine.snapshot === undefined ? [state] : machine.snapshot(state);
}

function restoreWith(machine: AnyMachine, items: unknown[]): unknown {
  return machine.restore === undefined ? items[0] : machine.restore(items as never[]);
}

function* prepend(first: string, others: Iterable<string>): Generator<string, void, undefined> {
  yield first;
  yield* others;
}
