import type { ServiceDefinition, ServiceSettings } from "@corosync/service";
import {
  type Activity,
  deserialize,
  digestOf,
  StateMachine,
  serialize,
  type Task,
  type TaskResult,
} from "@corosync/service/internal";
import { Violation } from "./violation.ts";

/** The language throws these for mistakes in the code. A service refuses a call with an error of any other class. */
const MISTAKES = [TypeError, ReferenceError, SyntaxError, RangeError];

const USE_NOW = "Use `now` from the function's third argument instead.";
const USE_TIMERS = "Use `timers` from the function's third argument instead.";
const USE_ARGUMENT = "Let the caller pass the value as an argument.";
/** The functions that give each node another result, or that run code outside the order. */
const FORBIDDEN = [
  { owner: Date, key: "now", label: "Date.now()", advice: USE_NOW },
  { owner: performance, key: "now", label: "performance.now()", advice: USE_NOW },
  { owner: Math, key: "random", label: "Math.random()", advice: USE_ARGUMENT },
  { owner: globalThis, key: "setTimeout", label: "setTimeout()", advice: USE_TIMERS },
  { owner: globalThis, key: "setInterval", label: "setInterval()", advice: USE_TIMERS },
  { owner: globalThis, key: "setImmediate", label: "setImmediate()", advice: USE_TIMERS },
  { owner: globalThis, key: "queueMicrotask", label: "queueMicrotask()", advice: USE_TIMERS },
  {
    owner: globalThis,
    key: "fetch",
    label: "fetch()",
    advice: "Emit an event, and let a program act on it.",
  },
];

type AuthorFunction = (...parameters: never[]) => unknown;

/** Checks the author's code on all nodes of one run: what it calls, what it throws, and that the nodes agree. */
export class ServiceChecker {
  /** The state of the node that has last reached a new point of the order. */
  latest: StateMachine["snapshot"] | null = null;
  /** The serialized state at each point of a round's order, as the first node to reach that point had it. */
  readonly #states = new Map<string, string>();

  /**
   * @param checkState throws if a state is invalid
   * @param fail ends the run
   */
  constructor(
    readonly checkState: (state: object, members: readonly number[]) => void,
    readonly fail: (error: unknown) => void,
  ) {}

  /**
   * Returns the state machine for one process of a service.
   * @param hangs is asked before each function of the service runs. After it has returned true, the state is not checked.
   */
  machine(
    definition: ServiceDefinition,
    settings: ServiceSettings,
    hangs: (task: Task, activity: Activity) => boolean,
  ): Pick<StateMachine, "run"> {
    let current: Task;
    let hasHung = false;
    const machine = new StateMachine(this.#guarded(definition), settings, (activity) => {
      if (activity !== null) hasHung ||= hangs(current, activity);
    });
    let epochId = "";
    let members: readonly number[] = [];
    let applied = 0;
    return {
      run: (task) => {
        current = task;
        const result = machine.run(task);
        if (task.type === "start") {
          epochId = task.view.epochId;
          members = task.view.members.map(({ nodeId }) => nodeId);
          applied = 0;
        }
        if (hasHung) return result;
        if ("nowMs" in task) applied++;
        try {
          checkResult(task, result);
          if ("nowMs" in task || task.type === "query")
            this.#compare(machine, members, `${epochId}/${applied}`, task);
        } catch (error) {
          this.fail(error);
        }
        return result;
      },
    };
  }

  #compare({ snapshot }: StateMachine, members: readonly number[], position: string, task: Task): void {
    const text = serialize(snapshot);
    const known = this.#states.get(position);
    if (known === text) return;
    if (known === undefined) {
      this.#states.set(position, text);
      this.latest = snapshot;
      this.checkState(snapshot.state, members);
      return;
    }
    // The texts also differ if one node has the same object twice where another has two equal ones.
    if (digestOf(deserialize(known) as object) === digestOf(snapshot)) return;
    const difference = excerpts(known, text);
    if (task.type === "query")
      throw new Violation("service", `${describeTask(task)} has changed the state: ${difference}`);
    const advice = "All functions but initial and the queries must depend on their arguments alone.";
    throw new Violation("service", `the nodes differ after ${describeTask(task)}: ${difference}. ${advice}`);
  }

  #guarded(definition: ServiceDefinition): ServiceDefinition {
    const { commands, timerCommands = {}, queries = {}, upgrades = {} } = definition;
    const { merge, callerLeft, membersChanged } = definition;
    const replicated = <F extends AuthorFunction>(name: string, work: F) =>
      this.#withoutMistakes(name, this.#deterministic(name, work));
    return {
      ...definition,
      commands: mapValues(commands, (name, work) =>
        replicated(`the command ${name}`, this.#atomic(name, work)),
      ),
      timerCommands: mapValues(timerCommands, (name, work) => replicated(`the command ${name}`, work)),
      queries: mapValues(queries, (name, work) => this.#withoutMistakes(`the query ${name}`, work)),
      upgrades: mapValues(upgrades, (version, work) => replicated(`upgrades.${version}`, work)),
      ...(merge && { merge: replicated("merge", merge) }),
      ...(callerLeft && { callerLeft: replicated("callerLeft", callerLeft) }),
      ...(membersChanged && { membersChanged: replicated("membersChanged", membersChanged) }),
    };
  }

  #atomic(name: string, command: ServiceDefinition["commands"][string]): typeof command {
    return (state, argument, context) => {
      const before = serialize(state);
      try {
        return command(state, argument, context);
      } catch (error) {
        const fault = `the command ${name} has changed the state and then thrown "${error}"`;
        const advice = "An exception undoes nothing, so make all checks before the first change.";
        if (serialize(state) !== before) this.fail(new Violation("service", `${fault}. ${advice}`));
        throw error;
      }
    };
  }

  #withoutMistakes<F extends AuthorFunction>(name: string, work: F): F {
    const guarded: AuthorFunction = (...parameters) => {
      try {
        const result = work(...parameters);
        if (result instanceof Promise)
          this.fail(new Violation("service", `${name} returned a promise, but must be synchronous`));
        return result;
      } catch (error) {
        const advice = "To refuse a call on purpose, throw a plain Error or a class of your own.";
        if (error instanceof Error && MISTAKES.some((kind) => error.constructor === kind))
          this.fail(
            new Violation("service", `${name} threw ${error.stack?.split("\n", 2).join("\n")}\n${advice}`),
          );
        throw error;
      }
    };
    return guarded as F;
  }

  /** All nodes of a run share one real clock, so comparing their states would not show that a command reads it. */
  #deterministic<F extends AuthorFunction>(name: string, work: F): F {
    const refuse = (label: string, advice: string): never => {
      const violation = new Violation("service", `${name} calls ${label}, but runs on every node. ${advice}`);
      this.fail(violation);
      throw violation;
    };
    const guardedDate = new Proxy(Date, {
      construct: (target, values) =>
        values.length === 0 ? refuse("new Date()", USE_NOW) : Reflect.construct(target, values),
    });
    const replacements = [
      ...FORBIDDEN.map(({ owner, key, label, advice }) => ({
        owner,
        key,
        value: () => refuse(label, advice),
      })),
      { owner: globalThis, key: "Date", value: guardedDate },
    ];
    const guarded: AuthorFunction = (...parameters) => {
      const originals = replacements.map(({ owner, key }) => ({
        owner,
        key,
        value: Reflect.get(owner, key),
      }));
      for (const { owner, key, value } of replacements) Reflect.set(owner, key, value);
      try {
        return work(...parameters);
      } finally {
        for (const { owner, key, value } of originals) Reflect.set(owner, key, value);
      }
    };
    return guarded as F;
  }
}

/** @throws Violation for everything that a real node would only log, or stop the service for */
function checkResult(task: Task, result: TaskResult): void {
  const fault = result === null ? undefined : faultOf(result);
  if (fault !== undefined) throw new Violation("service", `in ${describeTask(task)}: ${fault}`);
}

function faultOf(result: NonNullable<TaskResult>): string | undefined {
  if ("withStack" in result) return result.withStack;
  if ("failure" in result) return result.failure;
  if ("lostEvent" in result) return `an event cannot be sent. ${result.lostEvent}`;
  return "mistakes" in result ? result.mistakes?.[0] : undefined;
}

function describeTask(task: Task): string {
  if ("text" in task) return `the ${task.type} ${task.text.split(" ", 1)}`;
  if (task.type === "prepare") return "merge or an upgrade";
  if (task.type === "tick") return "a timer";
  return task.type === "callerLeft" ? "callerLeft" : "a membership change";
}

function mapValues<Value>(
  record: Readonly<Record<string, Value>>,
  change: (key: string, value: Value) => Value,
) {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, change(key, value)]));
}

/** Shows two texts around their first difference. */
function excerpts(one: string, other: string): string {
  let at = 0;
  while (one[at] === other[at]) at++;
  const around = (text: string) => `…${text.slice(Math.max(0, at - 40), at + 40)}…`;
  return `${around(one)} against ${around(other)}`;
}
