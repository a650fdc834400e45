import type { ServiceSettings } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import { FIRST_VERSION, type ServiceDefinition } from "../definition/definition.ts";
import type { RoundView } from "../protocol/entry.ts";
import { argumentOf, describeThrown, describeWithStack, operationOf } from "../protocol/requests.ts";
import type { Activity, Effects, Failure, Prepare, Task, TaskResult } from "../protocol/tasks.ts";
import type { Batch } from "../protocol/transfer-lines.ts";
import { deserialize } from "../values/state-slices.ts";
import { EntryRunner } from "./entry-runner.ts";
import { recall, tableKeyOf } from "./idempotency.ts";
import { failureOf, noteMistake, replyOf, requireSynchronous, unsupported } from "./outcomes.ts";
import { comparedPartOf, PieceReader, type Snapshot, writeLines } from "./snapshot.ts";
import { initialSnapshot, StateBuilder } from "./state-builder.ts";
import { digestSteps } from "./state-digest.ts";
import { valueAt } from "./state-path.ts";
import { sizeSteps } from "./state-size.ts";
import { leaveWorld, runIn } from "./transaction/determinism.ts";
import { endReading, readOnly } from "./transaction/transaction.ts";
import { Validators } from "./validators.ts";
import { Walk } from "./walk.ts";

const BEFORE_FIRST_ROUND: RoundView = { epochId: "", members: [], operations: [] };

/**
 * Holds the state of a service, and runs the tasks that the ring's thread sends. The code of the service's author is
 * called only from these tasks.
 */
export class StateMachine {
  #entries: EntryRunner;
  #writer: Iterator<string, undefined> | null = null;
  readonly #readers = new Map<number, PieceReader>();
  #prepared: EntryRunner | null = null;
  readonly #digests = new Walk(digestSteps);
  readonly #sizes = new Walk(sizeSteps);
  readonly #validators: Validators;

  /**
   * @param running called before each command, query, timer or callback, and with null when the timers or a callback
   *   have returned. One task may call many functions. During a replay, it is called with null after each entry.
   * @throws any error from `initial` or `upgrades`; TypeError if the state that they return could never be sent to
   *   another node
   */
  constructor(
    readonly definition: ServiceDefinition,
    readonly settings: ServiceSettings,
    readonly running: (activity: Activity | null) => void = () => undefined,
  ) {
    const trial = {
      version: definition.version ?? FIRST_VERSION,
      view: BEFORE_FIRST_ROUND,
      startMs: 0,
      seed: "",
    };
    const snapshot = new StateBuilder(definition, trial, running).upgraded(
      initialSnapshot(definition, settings, 0),
    );
    this.#entries = new EntryRunner(definition, snapshot, BEFORE_FIRST_ROUND, running);
    this.#validators = new Validators(definition.schemas ?? {});
  }

  /** The replicated state. Until the first `accept` task, this is a placeholder initial state that no client sees. */
  get snapshot(): Snapshot {
    return this.#entries.snapshot;
  }

  run(task: Task): TaskResult {
    if (task.type !== "write") this.#writer = null;
    switch (task.type) {
      case "query":
        return this.#query(task.text);
      case "validate":
        if (task.key !== undefined && recall(this.snapshot.replies, tableKeyOf(task.text, task.key)) !== null)
          return { isKeyKnown: true };
        this.running({ type: "query", name: operationOf(task.text) });
        return this.#validators.validate(task.id, task.text);
      case "verdict":
        return this.#validators.verdict(task.id, task.isLast);
      case "digest":
        return orFailure(() => this.#digests.step(comparedPartOf(this.snapshot)));
      case "measure":
        return orFailure(() => this.#sizes.step(this.snapshot));
      case "write":
        return orFailure(() => {
          this.#writer ??= writeLines(this.#valueToWrite(task));
          return { line: this.#writer.next().value ?? null };
        });
      case "read":
        this.#ensureReader(task.source).read(task.piece);
        return null;
      case "prepare": {
        const result = orFailure(() => this.#prepare(task));
        if (task.isTrial) this.#discardParts();
        return result;
      }
      case "accept":
        this.#entries = this.#prepared ?? invariantViolated("a state is accepted, but none is prepared");
        return this.run({ type: "reset" });
      case "ping":
        return null;
      case "reset":
        this.#digests.reset();
        this.#sizes.reset();
        this.#validators.reset();
        this.#discardParts();
        return null;
      default:
        return this.#entries.apply(task);
    }
  }

  /** Must be called when a task has been interrupted, because no `finally` has run then. */
  interrupted(): void {
    leaveWorld();
    endReading();
  }

  #discardParts(): void {
    this.#readers.clear();
    this.#prepared = null;
  }

  #valueToWrite({ initialAtMs, path }: Extract<Task, { type: "write" }>): unknown {
    if (initialAtMs !== undefined) return initialSnapshot(this.definition, this.settings, initialAtMs);
    return path === undefined ? this.snapshot : valueAt(this.snapshot.state, path);
  }

  #query(text: string): Effects {
    const { queries = {} } = this.definition;
    const { state, version } = this.snapshot;
    const name = operationOf(text);
    this.running({ type: "query", name });
    if (!this.#entries.view.operations.includes(name) || !Object.hasOwn(queries, name))
      return { reply: unsupported(version) };
    try {
      const argument = deserialize(argumentOf(text)) as never;
      const read = () => requireSynchronous(queries[name]!(state, argument, { version }));
      return { reply: replyOf({ result: readOnly(state, () => runIn(null, read)) }) };
    } catch (thrown) {
      const outcome = failureOf(thrown);
      const effects: Effects = { reply: replyOf(outcome) };
      if (outcome.isBug) noteMistake(effects, `The query ${name}`, outcome.error);
      return effects;
    }
  }

  /** Applies a batch from a journal to a snapshot that is being read. The current state is not changed. */
  #replay(snapshot: Snapshot, { copy, entries }: Batch): void {
    const { version, operations } = copy.release;
    snapshot.version = version;
    // Older code cannot run these entries. Its node never serves this state; see `versionConflict` in plan.ts.
    if (version > (this.definition.version ?? FIRST_VERSION)) return;
    // Only a start entry needs the members' incarnations, and that entry has its own view.
    const members = copy.members.map((nodeId) => ({ nodeId, incarnation: 0 }));
    const runner = new EntryRunner(
      this.definition,
      snapshot,
      { epochId: copy.epoch.id, members, operations },
      null,
    );
    for (const entry of entries) {
      runner.apply(entry);
      this.running(null);
    }
  }

  #ensureReader(source: number): PieceReader {
    const reader =
      this.#readers.get(source) ?? new PieceReader((snapshot, batch) => this.#replay(snapshot, batch));
    this.#readers.set(source, reader);
    return reader;
  }

  #prepare(task: Prepare): TaskResult<Prepare> {
    const [first, ...others] = task.parts.map(({ source, members }) => ({
      snapshot: source === null ? this.snapshot : this.#ensureReader(source).finish(),
      members,
    }));
    if (first === undefined) return invariantViolated("a state is prepared from no parts");
    const isMerge = others.length > 0;
    const builder = new StateBuilder(this.definition, task, this.running);
    const prepared = (snapshot: Snapshot) =>
      new EntryRunner(this.definition, snapshot, task.view, this.running);
    try {
      this.#prepared = prepared(isMerge ? builder.merged(first, others) : builder.upgraded(first.snapshot));
      return {
        ...(builder.failedCallbacks.length > 0 && { failedCallbacks: builder.failedCallbacks }),
        upgradeFailure: null,
        isChanged: isMerge || this.#prepared.snapshot.state !== first.snapshot.state,
      };
    } catch (error) {
      const { message } = describeThrown(error);
      const withStack = describeWithStack(error);
      if (isMerge) return { failure: message, withStack };
      this.#prepared = prepared(first.snapshot);
      return { upgradeFailure: message, isChanged: false, withStack };
    }
  }
}

function orFailure<Result>(work: () => Result): Result | Failure {
  try {
    return work();
  } catch (error) {
    return { failure: describeThrown(error).message };
  }
}
