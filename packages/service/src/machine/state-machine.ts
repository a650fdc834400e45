import type { ServiceSettings } from "@corosync/engine";
import { invariantViolated } from "@corosync/support";
import type { ServiceDefinition } from "../definition/definition.ts";
import { chainOf, definitionAt, FIRST_VERSION, oldestVersionOf } from "../definition/releases.ts";
import { encodeChecksums } from "../protocol/checksums.ts";
import { CONSUMER_OPERATION } from "../protocol/consumer-requests.ts";
import type { RoundView } from "../protocol/entry.ts";
import { argumentOf, describeThrown, describeWithStack, operationOf } from "../protocol/requests.ts";
import {
  type Activity,
  type Effects,
  type Failure,
  INCOMING,
  type Prepare,
  type Task,
  type TaskResult,
  type Verdict,
  type Write,
} from "../protocol/tasks.ts";
import { Capture } from "../values/capture.ts";
import { digestOf } from "../values/digest.ts";
import { numberingOf } from "../values/guards/marks.ts";
import { deserialize } from "../values/state-slices.ts";
import { Captures } from "./captures.ts";
import { runConsumerQuery } from "./consumers/consumer-calls.ts";
import { statusOf } from "./consumers/event-log.ts";
import { EntryRunner } from "./entry-runner.ts";
import { argumentDigestOf, hasKey, tableKeyOf } from "./idempotency.ts";
import { runOldEntries } from "./old-entries.ts";
import { failureOf, noteMistake, replyOf, requireSynchronous, unsupported } from "./outcomes.ts";
import { PieceReader } from "./piece-reader.ts";
import { captureOf, comparedPartOf, type Snapshot } from "./snapshot.ts";
import { emptySnapshot, initialSnapshot, StateBuilder } from "./state-builder.ts";
import { valueAt } from "./state-path.ts";
import { leaveWorld, runIn } from "./transaction/determinism.ts";
import { endReading, readOnly } from "./transaction/transaction.ts";
import { Validators } from "./validators.ts";

const BEFORE_FIRST_ROUND: RoundView = { epochId: "", members: [], operations: [] };

/**
 * Holds the state of a service, and runs the tasks that the ring's thread sends. The code of the service's author is
 * called only from these tasks.
 */
export class StateMachine {
  #entries: EntryRunner;
  readonly #captures = new Captures();
  readonly #readers = new Map<number, PieceReader>();
  #prepared: EntryRunner | null = null;
  readonly #validators: Validators;

  /**
   * @param running called before each command, query, timer or callback, and with null when the timers or a callback
   *   have returned. One task may call many functions. It is also called with null after each old entry that runs again.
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
    const builder = new StateBuilder(definition, trial, running);
    const [snapshot] = chainOf(definition).map((each) =>
      builder.upgraded(initialSnapshot(each, settings, 0)),
    );
    this.#entries = new EntryRunner(definition, snapshot!, BEFORE_FIRST_ROUND, running);
    this.#validators = new Validators(definition.schemas ?? {});
  }

  /** The replicated state. Until the next `accept` task, a new machine and `unload` leave a placeholder that no client sees. */
  get snapshot(): Snapshot {
    return this.#entries.snapshot;
  }

  run(task: Task): TaskResult {
    switch (task.type) {
      case "query":
        return this.#query(task.text);
      case "validate":
        return this.#validate(task);
      case "verdict":
        return this.#validators.verdict(task.id, task.isLast);
      case "measure":
        return orFailure(() => this.#captures.measure(() => captureOf(this.snapshot, { isForSize: true })));
      case "consumers":
        return statusOf(this.snapshot.eventLog);
      case "write":
        return orFailure(() => this.#captures.write(task, (start) => this.#capture(start)));
      case "release":
        this.#captures.release(task.id);
        return null;
      case "unload":
        this.#readers.set(INCOMING, this.#createReader(task.isBase ? this.snapshot : null));
        this.#replace(new EntryRunner(this.definition, emptySnapshot(0), BEFORE_FIRST_ROUND, this.running));
        return null;
      case "read":
        this.#ensureReader(task.source).read(task.piece);
        return null;
      case "prepare":
        return orFailure(() => this.#prepare(task));
      case "accept":
        this.#replace(this.#prepared ?? invariantViolated("a state is accepted, but none is prepared"));
        this.#readers.clear();
        return this.run({ type: "reset" });
      case "ping":
        return null;
      case "reset":
        this.#captures.endMeasuring();
        this.#validators.reset();
        this.#prepared = null;
        for (const source of this.#readers.keys()) if (source !== INCOMING) this.#readers.delete(source);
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

  #replace(entries: EntryRunner): void {
    // A capture would keep the old state in memory.
    if (entries.snapshot.state !== this.snapshot.state) this.#captures.releaseAll();
    this.#entries = entries;
    this.#validators.schemas = entries.definition.schemas ?? {};
  }

  #capture({
    initialAtMs,
    version = FIRST_VERSION,
    path,
    ...options
  }: NonNullable<Write["begins"]>): Capture {
    const { snapshot, definition, settings } = this;
    if (initialAtMs !== undefined)
      return captureOf(initialSnapshot(definitionAt(definition, version), settings, initialAtMs));
    if (path === undefined) return captureOf(snapshot, options);
    return new Capture(valueAt(snapshot.state, path), numberingOf(snapshot.state)!, options);
  }

  #validate({ id, text, key, sequence }: Extract<Task, { type: "validate" }>): Verdict {
    if (key !== undefined && hasKey(this.snapshot.replies, tableKeyOf(text, key), sequence))
      return { isKeyKnown: true };
    this.running({ type: "query", name: operationOf(text) });
    const verdict = this.#validators.validate(id, text);
    return key === undefined ? verdict : { ...verdict, argumentDigest: argumentDigestOf(text) };
  }

  #query(text: string): Effects {
    const { queries = {} } = this.#entries.definition;
    const { state, version } = this.snapshot;
    const name = operationOf(text);
    this.running({ type: "query", name });
    if (name === CONSUMER_OPERATION) return { reply: runConsumerQuery(this.snapshot, text) };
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

  #ensureReader(source: number): PieceReader {
    return this.#readers.getOrInsertComputed(source, () => this.#createReader(null));
  }

  #createReader(base: Snapshot | null): PieceReader {
    const runOld: PieceReader["runOldEntries"] = (snapshot, batch) =>
      runOldEntries(this.definition, snapshot, batch, () => this.running(null));
    return new PieceReader(runOld, base);
  }

  #prepare(task: Prepare): TaskResult<Prepare> {
    const [first, ...others] = task.parts.map(({ source, members, shiftMs = 0 }) => ({
      snapshot: source === null ? this.snapshot : this.#ensureReader(source).finish(),
      members,
      shiftMs,
      reader: source === null ? undefined : this.#readers.get(source),
    }));
    if (first === undefined) return invariantViolated("a state is prepared from no parts");
    const isMerge = others.length > 0;
    const builder = new StateBuilder(this.definition, task, this.running);
    const prepared = (snapshot: Snapshot) => {
      this.#prepared = new EntryRunner(this.definition, snapshot, task.view, this.running, task.offsetMs);
      const isChanged =
        isMerge || snapshot.state !== first.snapshot.state || first.reader?.hasOldEntries === true;
      const recordCharacters = first.reader?.recordCharacters ?? 0;
      const result = { isChanged, ...(recordCharacters > 0 && { recordCharacters }) };
      if (task.isTrial || !(isChanged || task.isFromDisk)) return result;
      // No record describes how this state has come about, so its checksum covers the whole state.
      const known = isChanged ? [] : (first.reader?.checksums ?? []);
      const checksums = known.length > 0 ? known : [digestOf(comparedPartOf(snapshot)).hash];
      return { ...result, checksums: encodeChecksums(checksums) };
    };
    try {
      const result = prepared(isMerge ? builder.merged(first, others) : builder.upgraded(first.snapshot));
      const { failedCallbacks } = builder;
      return { ...(failedCallbacks.length > 0 && { failedCallbacks }), upgradeFailure: null, ...result };
    } catch (error) {
      const { message } = describeThrown(error);
      const withStack = describeWithStack(error);
      if (isMerge || first.snapshot.version < oldestVersionOf(this.definition))
        return { failure: message, withStack };
      return { upgradeFailure: message, ...prepared(first.snapshot), withStack };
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
