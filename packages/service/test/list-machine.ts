import { expect } from "vitest";
import type { CommandContext, ServiceDefinition } from "../src/definition/definition.ts";
import { outlineOf } from "../src/definition/outline.ts";
import { StateMachine } from "../src/machine/state-machine.ts";
import { nextChecksum } from "../src/protocol/checksums.ts";
import { type Entry, formatEntry, type RoundView } from "../src/protocol/entry.ts";
import type { Culprit, Piece } from "../src/protocol/messages.ts";
import type { Effects, Prepare, Task, TaskResult, Write } from "../src/protocol/tasks.ts";
import { packBatches, piecesOf } from "../src/protocol/transfer-lines.ts";
import { serialize } from "../src/values/state-slices.ts";
import { sampleCopy } from "./sample-copy.ts";

export type Lines = unknown[];
export type Context = CommandContext<{ type: string; text?: unknown }>;
export type Work = (lines: Lines, context: Context) => unknown;

/** The callers of the nodes 1, 2 and 3. Node 3 is no member. */
export const [ONE, TWO, ABSENT] = ["1.7.1", "2.7.1", "3.7.1"];

/** The seed of all entries. */
export const SEED = "0123456789abcdef0123456789abcdef";

/** A state machine in a round, whose state is a list. */
export class Machine {
  readonly inner: StateMachine;
  readonly view: Prepare["view"];
  #work: Work = () => undefined;
  #captures = 0;

  constructor(options: Partial<ServiceDefinition<Lines>> = {}, running?: StateMachine["running"]) {
    const definition: ServiceDefinition<Lines> = {
      name: "lines",
      id: 20,
      initial: () => [],
      commands: {
        add: (lines, line: unknown) => lines.push(line),
        work: (lines, _argument, context) => this.#work(lines, context),
      },
      ...options,
    };
    const erased = definition as unknown as ServiceDefinition;
    this.inner = new StateMachine(erased, new Map(), running);
    const members = [1, 2].map((nodeId) => ({ nodeId, incarnation: 7 }));
    this.view = { epochId: "epoch", members, operations: outlineOf(erased).operations };
    this.start();
  }

  get lines(): object {
    return this.inner.snapshot.state;
  }

  run<T extends Task>(task: T): TaskResult<T> {
    return this.inner.run(task) as TaskResult<T>;
  }

  start(operations = this.view.operations): Effects {
    return this.run({
      type: "start",
      view: { ...this.view, operations },
      culprits: [],
      nowMs: 0,
      seed: SEED,
    });
  }

  startWith(nodeIds: number[], nowMs = 0, culprits: Culprit[] = []): Effects {
    const members = nodeIds.map((nodeId) => ({ nodeId, incarnation: 7 }));
    return this.run({ type: "start", view: { ...this.view, members }, culprits, nowMs, seed: SEED });
  }

  call(text: string, caller = ONE, needsReply = true): Effects {
    return this.run({ type: "command", text, caller, nowMs: 0, seed: SEED, needsReply });
  }

  /** Runs a function as a command. */
  do(work: Work, caller = ONE): Effects {
    this.#work = work;
    return this.call(`work ${serialize(undefined)}`, caller);
  }

  tick(nowMs: number): Effects {
    return this.run({ type: "tick", nowMs, seed: SEED });
  }

  pieces(initialAtMs?: number): Piece[] {
    const pieces: Piece[] = [];
    const next = this.capture(initialAtMs === undefined ? { isForJournal: true } : { initialAtMs });
    while (next(pieces));
    this.run({ type: "reset" });
    return pieces;
  }

  /** Returns a function that adds the pieces of a capture's next line to a list, and returns false after the last line. */
  capture(start: NonNullable<Write["begins"]>): (pieces: Piece[]) => boolean {
    let task: Write = { type: "write", id: ++this.#captures, begins: start };
    return (pieces) => {
      const result = this.run(task);
      if ("failure" in result) throw new Error(result.failure);
      task = { type: "write", id: task.id };
      pieces.push(...piecesOf(result.line));
      return !result.isLast;
    };
  }

  /** Prepares a state from these pieces of each part, or without any from its own. */
  prepare(parts: Piece[][], version = 1, startMs = 0) {
    for (const [source, pieces] of parts.entries())
      for (const piece of pieces) this.run({ type: "read", source, piece });
    const sources =
      parts.length === 0
        ? [{ source: null, members: [] }]
        : parts.map((_, source) => ({ source, members: [source] }));
    return this.run({ type: "prepare", parts: sources, version, view: this.view, startMs, seed: SEED });
  }

  accept(parts: Piece[][], version?: number, startMs?: number): void {
    expect(this.prepare(parts, version, startMs)).toMatchObject({ upgradeFailure: null });
    this.run({ type: "accept" });
  }
}

/** A machine, and a journal with a snapshot of that machine and the entries that were applied later. */
export class JournaledMachine extends Machine {
  /** If true, the journal has format 5, which holds the entries themselves and no checksums. */
  isOld = false;
  #snapshot = this.pieces();
  #batches: string[] = [];
  #view: RoundView = this.view;
  #checksum = 0;

  get journal(): Piece[] {
    return [...this.#snapshot, ...this.#batches.flatMap((batch) => piecesOf(packBatches([batch])))];
  }

  takeSnapshot(): void {
    this.#snapshot = this.pieces();
    this.#batches = [];
  }

  /** Begins a snapshot of small slices. Returns a function that takes a slice, and returns false after the last one. */
  beginSnapshot(): () => boolean {
    const next = this.capture({ isForJournal: true, sliceCharacters: 40 });
    const [pieces, earlier] = [[], this.#batches.length] as [Piece[], number];
    next(pieces);
    return () => {
      if (next(pieces)) return true;
      this.#snapshot = pieces;
      this.#batches.splice(0, earlier);
      return false;
    };
  }

  /** Returns the pieces of the last batches. */
  lastBatches(count: number): Piece[] {
    return count === 0 ? [] : piecesOf(packBatches(this.#batches.slice(-count)));
  }

  override run<T extends Task>(task: T): TaskResult<T> {
    const result = super.run(task);
    // The constructor of the base class applies an entry before this class has its fields.
    if ("nowMs" in task && #batches in this) this.#store(task, result as Effects);
    return result;
  }

  #store(entry: Entry, effects: Effects): void {
    if (entry.type === "start") this.#view = entry.view;
    const { members, operations } = this.#view;
    this.#checksum = nextChecksum(this.#checksum, effects.hash!);
    const copy = sampleCopy({
      release: { version: this.inner.snapshot.version, operations: [...operations] },
      members: members.map(({ nodeId }) => nodeId),
      checksum: this.isOld ? undefined : this.#checksum,
    });
    const stored = this.isOld ? JSON.stringify(entry) : formatEntry(entry, effects, this.#checksum);
    this.#batches.push(`{"copy":${JSON.stringify(copy)},"nowMs":0,"entries":[${stored}]}`);
  }
}

export const refuse = () => {
  throw new Error("refused");
};
