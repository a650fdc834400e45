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
import { Violation } from "./violation.ts";

/** Checks the author's code on all nodes of one run: what it throws, and that the nodes agree. */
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
    const machine = new StateMachine(definition, settings, (activity) => {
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
          if ("nowMs" in task) this.#compare(machine, members, `${epochId}/${applied}`, task);
        } catch (error) {
          this.fail(error);
        }
        return result;
      },
    };
  }

  #compare({ snapshot }: StateMachine, members: readonly number[], position: string, task: Task): void {
    const compared = comparedPartOf(snapshot);
    const text = serialize(compared);
    const known = this.#states.get(position);
    if (known === text) return;
    if (known === undefined) {
      this.#states.set(position, text);
      this.latest = snapshot;
      this.checkState(snapshot.state, members);
      return;
    }
    // The texts also differ if one node has the same object twice where another has two equal ones.
    if (digestOf(deserialize(known)).hash === digestOf(compared).hash) return;
    const difference = excerpts(known, text);
    const advice = "All functions but initial and the queries must depend on their arguments alone.";
    throw new Violation("service", `the nodes differ after ${describeTask(task)}: ${difference}. ${advice}`);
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
  while (one[at] === other[at]) at++;
  const around = (text: string) => `…${text.slice(Math.max(0, at - 40), at + 40)}…`;
  return `${around(one)} against ${around(other)}`;
}
