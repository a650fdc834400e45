import type { ServiceSettings } from "@corosync/engine";
import type { ServiceDefinition } from "@corosync/service";
import {
  type Activity,
  comparedPartOf,
  deserialize,
  digestOf,
  StateMachine,
  serialize,
  type Task,
  type TaskResult,
} from "@corosync/service/internal";
import { describeFunctions, type TaskRun } from "./service-functions.ts";
import { Violation } from "./violation.ts";

type Effects = TaskResult<Extract<Task, { type: "command" }>>;
type Prepare = Extract<Task, { type: "prepare" }>;

/** What an entry has done on the first node that has run it. */
interface FirstRun {
  /** The serialized state after the entry. */
  readonly text: string;
  readonly effects: Pick<Effects, "hash" | "outcome" | "events">;
}

const ADVICE = "All functions but initial and the queries must depend on their arguments alone.";

/**
 * Checks the author's code on all nodes of one run: what it throws, that the nodes agree, and that the journals hold all
 * its writes.
 *
 * A real cluster hides a difference from the callers, at the cost of a state transfer and of calls with an unknown
 * outcome. So the checker compares the nodes itself: the whole state when a round starts, and then each entry's hash.
 */
export class ServiceChecker {
  /** The state of the node that has last reached a new point of the order. */
  latest: StateMachine["snapshot"] | null = null;
  /** The first run of the entry at each point of a round's order. */
  readonly #runs = new Map<string, FirstRun>();
  /** The serialized states that the service's code has produced, by their agreed time. A journal must hold one of them. */
  readonly #produced = new Map<number, Set<string>>();

  /**
   * @param checkState throws if a state is invalid
   * @param differed is called when a node differs for the first time in a round, and may throw
   * @param fail ends the run. `functions` names what the node has just run, and may be empty.
   */
  constructor(
    readonly checkState: (state: object, members: readonly number[], version: number) => void,
    readonly differed: (difference: Violation) => void,
    readonly fail: (error: unknown, nodeId: number, functions: string) => void,
  ) {}

  /**
   * Returns the state machine for one process of a service.
   * @param hangs is asked before each function of the service runs. After it has returned true, the state is not checked.
   */
  machine(
    nodeId: number,
    definition: ServiceDefinition,
    settings: ServiceSettings,
    hangs: (task: Task, activity: Activity) => boolean,
  ): Pick<StateMachine, "run"> {
    let current: TaskRun;
    let hasHung = false;
    const machine = new StateMachine(definition, settings, (activity) => {
      if (activity === null) return;
      current.activities.push(activity);
      hasHung ||= hangs(current.task, activity);
    });
    let epochId = "";
    let members: readonly number[] = [];
    let applied = 0;
    let hasDiffered = false;
    let isLoaded = false;
    let isRebuilt = false;
    const check = (task: Task, result: TaskResult) => {
      checkResult(task, result);
      if (task.type === "prepare") isLoaded = loadsJournal(task, result as TaskResult<Prepare>);
      if (task.type === "prepare") isRebuilt = result !== null && "isChanged" in result && result.isChanged;
      if (task.type === "accept" && isLoaded) this.#requireProduced(machine);
      else if (task.type === "accept") this.#noteProduced(machine);
      if (task.type === "start") {
        epochId = task.view.epochId;
        members = task.view.members.map(({ nodeId }) => nodeId);
        applied = 0;
        hasDiffered = false;
      }
      if (!("nowMs" in task)) return;
      const position = `${epochId}/${++applied}`;
      hasDiffered ||= !this.#agrees(machine, members, position, task, result as Effects);
      if (hasDiffered) this.#noteProduced(machine);
    };
    return {
      run: (task) => {
        const timers = "nowMs" in task ? [...machine.snapshot.timers.byKey.values()] : [];
        current = { task, timers, activities: [], followsRebuild: isRebuilt && task.type === "start" };
        const result = machine.run(task);
        try {
          if (!hasHung) check(task, result);
        } catch (error) {
          this.fail(error, nodeId, describeFunctions(current));
        }
        return result;
      },
    };
  }

  /** Returns true unless another node has run the entry with other effects. */
  #agrees(
    machine: StateMachine,
    members: readonly number[],
    position: string,
    task: Task,
    { hash, outcome, events }: Effects,
  ): boolean {
    const effects = { hash, outcome, events } as FirstRun["effects"];
    const first = this.#runs.get(position);
    if (first === undefined) {
      this.#runs.set(position, { text: this.#noteProduced(machine), effects });
      this.latest = machine.snapshot;
      this.checkState(machine.snapshot.state, members, machine.snapshot.version);
      return true;
    }
    const isSameHash = hash === first.effects.hash;
    if (isSameHash && task.type !== "start") return true;
    const text = textOf(machine);
    const isSameState = areEqual(first.text, text);
    if (isSameHash && isSameState) return true;
    const difference = isSameState ? describeEffects(first.effects, effects) : excerpts(first.text, text);
    this.differed(
      new Violation("service", `the nodes differ after ${describeTask(task)}: ${difference}. ${ADVICE}`),
    );
    return false;
  }

  /** Returns the serialized state. */
  #noteProduced(machine: StateMachine): string {
    const text = textOf(machine);
    this.#produced.getOrInsertComputed(machine.snapshot.nowMs, () => new Set()).add(text);
    return text;
  }

  /** @throws Violation if no node has ever had the state that this node has loaded */
  #requireProduced(machine: StateMachine): void {
    const loaded = textOf(machine);
    const candidates = [...(this.#produced.get(machine.snapshot.nowMs) ?? [])];
    if (candidates.some((text) => areEqual(text, loaded))) return;
    throw new Violation(
      "service",
      `a journal does not hold the state that was in memory: ${excerpts(loaded, candidates.at(-1) ?? "")}. Change the state only through the argument of the running function, and keep no part of the state in a variable of the module.`,
    );
  }
}

/** Returns true if the prepared state comes unchanged from a journal. A new initial state has had no members. */
function loadsJournal({ parts: [part], isFromDisk }: Prepare, result: TaskResult<Prepare>): boolean {
  if ("failure" in result || result.isChanged) return false;
  return isFromDisk === true || (part!.source !== null && part!.members.length > 0);
}

/** Omits the version, which a round may raise without an upgrade function. */
function textOf({ snapshot }: StateMachine): string {
  return serialize(comparedPartOf({ ...snapshot, version: 0 }));
}

/** The texts of equal states may differ in the order of an object's properties. */
function areEqual(one: string, other: string): boolean {
  return one === other || digestOf(deserialize(one)).hash === digestOf(deserialize(other)).hash;
}

/** Describes how the effects of two runs differ, if those runs have left equal states. */
function describeEffects(one: FirstRun["effects"], other: FirstRun["effects"]): string {
  const [events, otherEvents] = [`${one.events ?? ""}`, `${other.events ?? ""}`];
  if (events !== otherEvents) return `the events ${excerpts(events, otherEvents)}`;
  if (one.outcome !== other.outcome) return excerpts(one.outcome ?? "", other.outcome ?? "");
  return "the states are equal, but the results, the errors or the replaced objects are not";
}

/** @throws Violation for everything that a real node would only log, or stop the service for */
function checkResult(task: Task, result: TaskResult): void {
  // A capture ends with a failure when its node takes another state.
  if (task.type === "write" && task.begins === undefined) return;
  const fault = result === null ? undefined : faultOf(result);
  if (fault !== undefined) throw new Violation("service", `in ${describeTask(task)}: ${fault}`);
}

function faultOf(result: NonNullable<TaskResult>): string | undefined {
  if ("withStack" in result) return result.withStack;
  if ("failure" in result) return result.failure;
  if ("lostEvent" in result) return `an event cannot be sent. ${result.lostEvent}`;
  if ("failedCallback" in result) return result.failedCallback;
  if ("failedCallbacks" in result) return result.failedCallbacks[0];
  if (!("mistakes" in result)) return undefined;
  return `${result.mistakes[0]}\nTo refuse a call on purpose, throw a plain Error or a class of your own.`;
}

function describeTask(task: Task): string {
  if (task.type === "validate" || task.type === "verdict") return "a schema";
  if ("text" in task) return `the ${task.type} ${task.text.split(" ", 1)}`;
  if (task.type === "prepare") return "merge or an upgrade";
  if (task.type === "tick") return "a timer";
  return task.type === "callerLeft" ? "callerLeft" : "a membership change";
}

/** Shows two texts around their first difference. */
function excerpts(one: string, other: string): string {
  let at = 0;
  while (at < one.length && one[at] === other[at]) at++;
  const around = (text: string) => `…${text.slice(Math.max(0, at - 40), at + 40)}…`;
  return `${around(one)} against ${around(other)}`;
}
