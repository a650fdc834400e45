/** Names the functions of a service that a task has run, for the message of a failed simulation. */
import { inspect } from "node:util";
import { crc32 } from "node:zlib";
import { type Activity, deserialize, nodeOfCaller, type Task } from "@corosync/service/internal";

const ARGUMENT_CHARACTERS_MAX = 500;
/** One entry can run a thousand timers. */
const NAMED_FUNCTIONS_MAX = 10;

/** What one task has run on one node. */
export interface TaskRun {
  readonly task: Task;
  /** The timers that were pending before the task. `text` is the call that the timer makes. */
  readonly timers: readonly { readonly key: string; readonly text: string }[];
  readonly activities: Activity[];
  /** True for the first entry after `merge` or an upgrade has replaced the state. */
  readonly followsRebuild: boolean;
}

/** Returns a text such as `the command expire(7) of the timer "a", then the command renew(7) from node 2`. */
export function describeFunctions(run: TaskRun): string {
  const { task, activities, followsRebuild } = run;
  const names = activities.slice(-NAMED_FUNCTIONS_MAX).map((activity) => describeActivity(activity, run));
  if (activities.length > names.length) names.unshift(`${activities.length - names.length} other functions`);
  if (followsRebuild || task.type === "prepare") names.unshift("merge or an upgrade");
  if (names.length > 0) return names.join(", then ");
  return task.type === "start" ? "a membership change" : "";
}

function describeActivity(activity: Activity, { task, timers }: TaskRun): string {
  if (activity.type === "callerLeft")
    return `callerLeft for a caller on node ${nodeOfCaller(activity.caller)}`;
  if (activity.type === "membersChanged")
    return `membersChanged for the nodes ${activity.members.map(({ nodeId }) => nodeId).join(", ")}`;
  if (activity.type === "timer") {
    const { key, text } = timers.find(({ key }) => crc32(key) === activity.keyHash)!;
    return `the command ${describeCall(text)} of the timer ${JSON.stringify(key)}`;
  }
  const call = "text" in task ? describeCall(task.text) : activity.name;
  if (task.type === "command") return `the command ${call} from node ${nodeOfCaller(task.caller)}`;
  return task.type === "query" ? `the query ${call}` : `the schema of ${call}`;
}

/** @param text the name of an operation, a space, and the serialized argument */
function describeCall(text: string): string {
  const space = text.indexOf(" ");
  const argument = deserialize(text.slice(space + 1));
  labelTemporalValues(argument);
  const shown =
    argument === undefined
      ? ""
      : inspect(argument, { depth: 8, compact: true, breakLength: Number.POSITIVE_INFINITY });
  const rest = shown.length > ARGUMENT_CHARACTERS_MAX ? "…" : "";
  return `${text.slice(0, space)}(${shown.slice(0, ARGUMENT_CHARACTERS_MAX)}${rest})`;
}

/** `inspect` would show each value of `Temporal` as an empty object. */
function labelTemporalValues(root: unknown): void {
  const values = new Set([root]);
  // The loop also reaches the values that it adds.
  for (const value of values) {
    if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) continue;
    const tag = `${Reflect.get(value, Symbol.toStringTag)}`;
    if (tag.startsWith("Temporal.")) Reflect.set(value, inspect.custom, () => `${tag} "${value}"`);
    const isCollection = value instanceof Map || value instanceof Set;
    for (const child of isCollection ? value : Object.values(value)) values.add(child);
  }
}
