import { CsError } from "@corosync/service";
import { type Serializer, VALUES } from "./serializer.ts";

/** Where a command stands in the total order. It is the same at every member. */
export interface CommandContext {
  /** The number of the command. The first command of a state has 1, and each later one has the next. */
  readonly index: number;
  /** The shared time of the command, in milliseconds since 1970. It never goes back. */
  readonly timeMs: number;
}

/**
 * Defines a state and how commands change it. Every member applies the same commands in the same order, so its methods
 * must be deterministic: they may use only their arguments, and no clock, random numbers or files.
 */
export interface StateMachine<State, Command, Result> {
  /** Creates the state as it is before the first command. */
  initial(): State;
  /** Changes the state, and returns what `propose` resolves with. If it throws, `propose` rejects with that error. */
  apply(state: State, command: Command, context: CommandContext): Result;
  /**
   * Returns the state as an iterable of values, such as a Map, for programs that open it later. By default the whole state is the
   * only item, which works unless it holds instances of your own classes.
   */
  snapshot?(state: State): Iterable<unknown>;
  /** Rebuilds a state from the items that `snapshot` returned. Define both methods or neither. */
  restore?(items: Iterable<never>): State;
  /** Writes and reads commands and the items of snapshots. The default keeps bytes, dates, maps and sets. */
  readonly serializer?: Serializer;
  /** A positive integer. Raise it whenever `apply` or the shape of the state changes. Default 1. */
  readonly version?: number;
  /** The state machine that this one replaces. It keeps running here until no member needs it any more. */
  readonly previous?: StateMachine<unknown, never, unknown>;
  /** Converts a state of `previous`, which it may modify. Define both or neither. */
  migrate?(previousState: never): State;
}

type AnyMachine = StateMachine<unknown, never, unknown>;

/** The number of characters at which a chunk of a snapshot is full. Items are never split. */
const CHUNK_CHARACTERS = 256 * 1024;

/** A program's state, and the version of its state machine that the state belongs to. */
export class VersionedState<State> {
  /** The program's state machine, followed by its predecessors. */
  readonly #machines: AnyMachine[] = [];
  #machine: AnyMachine;
  #state: unknown;
  /** A migrated copy of the state for the program to read, while the state itself has an older version. */
  #preview: { readonly state: State } | null = null;

  /** @throws TypeError when the versions do not decrease, or the initial state cannot be serialized */
  constructor(machine: StateMachine<State, never, unknown>) {
    if ("merge" in machine)
      throw new TypeError("merge is no longer supported: only a majority of the nodes can write a state");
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
    this.chunks();
  }

  /** The state in the form that the program's state machine expects. */
  get current(): State {
    if (this.version === this.ownVersion) return this.#state as State;
    this.#preview ??= {
      state: this.#migrate(parseChunks(this.#machine, this.chunks()), this.#machines[0]!) as State,
    };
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

  serialize(command: unknown): string {
    return lineOf(this.#machines[0]!, command);
  }

  /**
   * Prepares for a command of that version. The first command decides with which version the state begins.
   * @throws CsError CS_ERR_VERSION for a version that the program lacks; any error of `migrate`
   */
  advanceTo(version: number, isFirst: boolean): void {
    if (isFirst ? version === this.version : version <= this.version) return;
    const machine = this.#machineOf(version);
    this.#state = isFirst ? machine.initial() : this.#migrate(this.#state, machine);
    this.#machine = machine;
  }

  /** @throws any error of `apply`; CsError CS_ERR_VERSION for a command from before a migration */
  apply(text: string, version: number, context: CommandContext): unknown {
    if (version < this.version) throw this.#wrongVersion(this.version);
    this.#preview = null;
    return this.#machine.apply(
      this.#state,
      (this.#machine.serializer ?? VALUES).parse(text) as never,
      context,
    );
  }

  /** Returns a snapshot, with one item on each line. @throws the errors of the serializer */
  chunks(): string[] {
    const machine = this.#machine;
    const chunks = [""];
    for (const item of machine.snapshot === undefined ? [this.#state] : machine.snapshot(this.#state)) {
      if (chunks.at(-1)!.length >= CHUNK_CHARACTERS) chunks.push("");
      chunks[chunks.length - 1] += `${lineOf(machine, item)}\n`;
    }
    return chunks;
  }

  /** @throws CsError CS_ERR_VERSION; any error of the program's `restore` */
  restore(version: number, chunks: readonly string[]): void {
    const machine = this.#machineOf(version);
    this.#state = parseChunks(machine, chunks);
    this.#machine = machine;
    this.#preview = null;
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

function versionOf({ version = 1 }: AnyMachine): number {
  return version;
}

function lineOf({ serializer = VALUES }: AnyMachine, value: unknown): string {
  const text = serializer.stringify(value);
  if (!text || text.includes("\n")) throw new TypeError("The serializer must return one line.");
  return text;
}

function parseChunks(machine: AnyMachine, chunks: readonly string[]): unknown {
  const serializer = machine.serializer ?? VALUES;
  const items = chunks
    .flatMap((chunk) => chunk.split("\n").slice(0, -1))
    .map((line) => serializer.parse(line));
  return machine.restore === undefined ? items[0] : machine.restore(items as never[]);
}
