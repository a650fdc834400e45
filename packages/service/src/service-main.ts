/** The process of one service. It imports the author's module, and runs the tasks that its node sends. */
import { writeSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { getPriority, setPriority } from "node:os";
import { Worker } from "node:worker_threads";
import { disableDebugSignal } from "@corosync/support/system";
import type { ServiceDefinition } from "./definition/definition.ts";
import { outlineOf } from "./definition/outline.ts";
import { GuardedMachine } from "./machine/guarded-machine.ts";
import { reportHeap } from "./machine/heap-reporter.ts";
import { reportsOf } from "./machine/reports.ts";
import { installWrappers } from "./machine/transaction/determinism.ts";
import {
  ACTIVITY_FD,
  BATCH_MS,
  type FromProcess,
  isLongTask,
  LIFELINE_FD,
  type Load,
  type ToProcess,
} from "./protocol/process-messages.ts";
import { describeThrown, describeWithStack } from "./protocol/requests.ts";
import type { Activity, Task, TaskResult } from "./protocol/tasks.ts";
import { wrapBuiltIns } from "./values/guards/built-ins.ts";

disableDebugSignal();
// In a bundle this file has the name of the tool corosync-service, so `ps` and `pkill -f` would confuse the two.
process.title = `corosync-runner ${process.argv[2]}`;

/**
 * Echoes the node's probes, and kills this process when the node has gone. It runs in a thread of its own, because the
 * author's code may hang.
 */
const WATCH_LIFELINE = `
  const kill = () => process.kill(process.pid, "SIGKILL");
  const { Socket } = process.getBuiltinModule("node:net");
  const lifeline = new Socket({ fd: ${LIFELINE_FD} }).on("error", kill).on("close", kill);
  lifeline.pipe(lifeline);`;
const NORMAL_PRIORITY = 0;
const OOM_SCORE_KILL_FIRST = "1000";

const sendToNode = process.send?.bind(process);
// Libraries that find this function take the parent for a process manager, and send messages of their own.
delete process.send;

/** Errors are ignored, because sending fails only when the node has gone, and this process then ends. */
function send(message: FromProcess): Promise<unknown> {
  return new Promise((resolve) => sendToNode?.(message, resolve));
}

let lastProgressMs = 0;
let lastActivity: Activity | null = null;

/** Tells the node which function is about to run. Repeated calls of the same command or query are named only once. */
function reportActivity(activity: Activity | null): void {
  if (activity === null || activity.type === "timer") reportProgress();
  if (isSameCall(activity, lastActivity)) return;
  lastActivity = activity;
  writeSync(ACTIVITY_FD, `${JSON.stringify(activity)}\n`);
}

function isSameCall(one: Activity | null, other: Activity | null): boolean {
  if (one === null || other === null) return one === other;
  const isCall = one.type === "command" || one.type === "query";
  return isCall && other.type === one.type && other.name === one.name;
}

/** Restarts the node's time limit, so that it applies to each timer and not to all that are due together. */
function reportProgress(): void {
  if (performance.now() - lastProgressMs < BATCH_MS) return;
  lastProgressMs = performance.now();
  void send({ type: "results", results: [] });
}

async function load({ url, settings, commandTimeoutMs, hasOldEnvironment }: Load): Promise<void> {
  // Stacks then name the author's files instead of a bundle.
  process.setSourceMapsEnabled(true);
  installWrappers();
  if (!hasOldEnvironment) wrapBuiltIns();
  const { service } = await import(/* webpackIgnore: true */ url);
  const definition: ServiceDefinition | undefined = service?.definition;
  try {
    if (definition !== undefined)
      serve(new GuardedMachine(definition, new Map(settings), commandTimeoutMs, reportActivity));
  } catch (error) {
    // `initial` or an upgrade has thrown, and the node gets only a message.
    throw new Error(describeWithStack(error));
  }
  await send({ type: "loaded", outline: definition === undefined ? null : outlineOf(definition) });
}

function serve(machine: GuardedMachine): void {
  const noteHeap = reportHeap((use) => void send({ type: "heap", use }));
  let running = Promise.resolve();
  // Tasks that arrive while others run are joined, so that they share a report.
  const waiting: Task[] = [];
  process.on("message", (message: ToProcess) => {
    if (message.type !== "tasks") return;
    if (waiting.length === 0)
      running = running.then(() => runTasks(machine, waiting.splice(0))).then(noteHeap, fail);
    for (const task of message.tasks) waiting.push(task);
  });
}

async function runTasks(machine: GuardedMachine, tasks: readonly Task[]): Promise<void> {
  let results: TaskResult[] = [];
  let turnStartMs = performance.now();
  for (let next = 0; next < tasks.length;) {
    const batch = machine.run(tasks, next);
    for (const result of batch) results.push(result);
    next += batch.length;
    // The node applies the time limit of the oldest task without a result, so results are sent before and after a long one.
    const isNearLongTask = tasks.slice(next - 1, next + 1).some(isLongTask);
    if (next < tasks.length && !isNearLongTask && performance.now() - turnStartMs <= BATCH_MS) continue;
    for (const message of reportsOf(results)) await send(message);
    results = [];
    turnStartMs = performance.now();
  }
}

function report(error: unknown): Promise<unknown> {
  return send({ type: "uncaught", text: describeWithStack(error) });
}

async function fail(error: unknown): Promise<void> {
  await report(error);
  process.exit(1);
}

// A command runs on all nodes, so exiting on its unhandled error would stop the service on all nodes.
process.on("uncaughtException", report);
process.on("unhandledRejection", report);
// Signals are ignored: a terminal or service manager sends them to the whole group, but the node ends this process.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
process.on("disconnect", () => process.exit());
new Worker(WATCH_LIFELINE, { eval: true }).unref();
// The daemon's priority, and its protection from Linux's out-of-memory killer, are inherited but meant for the ring.
if (getPriority() < NORMAL_PRIORITY) setPriority(NORMAL_PRIORITY);
writeFile("/proc/self/oom_score_adj", OOM_SCORE_KILL_FIRST).catch(() => undefined);

process.on("message", (message: ToProcess) => {
  if (message.type !== "load") return;
  load(message).catch((error) => send({ type: "loadFailed", reason: describeThrown(error).message }));
});
