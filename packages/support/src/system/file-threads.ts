/**
 * Runs file system calls without blocking the caller, and without waiting in Node's thread pool.
 *
 * All threads of a process share that pool, which has four workers and one queue. If a program keeps 16 password hashes
 * of 100 ms in the queue, each call of `node:fs/promises` takes 400 ms. The four calls that save a ring id then outlast
 * the failure timeout, and the node cannot join a ring. So the calls run synchronously on worker threads that do
 * nothing else.
 *
 * A thread costs about 9 MB, and takes 30 ms to start. One thread is kept. Others are started while calls overlap, so
 * that a slow file does not delay the rest, and end when they are idle.
 *
 * Any thread may read or write a file, but only the thread that has opened the file closes it. Node remembers the
 * descriptors that a worker has opened and not closed itself, and closes those numbers when the worker ends, even if they
 * belong to other files by then. The option `trackUnmanagedFds` cannot turn that off below another worker.
 */
import * as fs from "node:fs";
// These imports keep working in tests that replace the global timers.
import { clearInterval, setInterval } from "node:timers";
import type { Worker } from "node:worker_threads";
import { checkSyncIsAllowed } from "./permission-model.ts";

/** In Deno, a descriptor is valid only in the thread that has opened it, so the calls use Deno's own pool. */
const THREADS_MAX = "deno" in process.versions ? 0 : 8;
/** An additional thread ends when it has no open file, and has had no call for this long, or at most twice as long. */
const IDLE_MS = 5_000;

/** The functions of `node:fs` that have both a callback form and a synchronous form, and whose results can be cloned. */
type CallName = keyof { [Name in keyof typeof fs as Name extends `${infer Base}Sync` ? Base : never]: Name };

interface Call {
  readonly name: CallName;
  readonly args: readonly unknown[];
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

/** The result of a call, or the fields of its error, which cloning an Error would drop. */
type Reply = readonly [result: unknown, error?: { readonly message: string }];

/**
 * The program of a thread. As a text, it needs no file of its own in a user's bundle. Its first message says that it is
 * ready. `read` answers with the bytes, because the thread has filled only its copy of the buffer.
 */
const PROGRAM = `
const fs = process.getBuiltinModule("node:fs");
const { parentPort } = process.getBuiltinModule("node:worker_threads");
parentPort.on("message", ([name, args]) => {
  try {
    let result = fs[name + "Sync"](...args);
    if (name === "read") result = args[1].subarray(0, result);
    else if (name.endsWith("stat")) {
      const { ino, size, mode, uid, gid, birthtimeNs, ctimeNs } = result;
      result = { ino, size, mode, uid, gid, birthtimeNs, ctimeNs };
    }
    parentPort.postMessage([result]);
  } catch ({ message, code, errno, syscall, path }) {
    parentPort.postMessage([undefined, { message, code, errno, syscall, path }]);
  }
});
parentPort.postMessage([]);`;

interface Thread {
  readonly worker: Worker;
  call: Call | null;
  /** The descriptors that the thread has opened, and has not been asked to close. */
  readonly opened: Set<number>;
  /** The descriptors that the thread must close after its present call. */
  readonly closing: number[];
  /** Whether the thread has had a call since the last search for idle threads. */
  wasUsed: boolean;
}

const waiting: Call[] = [];
const threads = new Set<Thread>();
/** The last one is used first, so that threads that are not needed stay idle. */
const idle: Thread[] = [];
let starting: Thread | null = null;
let isPoolChosen = false;
/** This is lowered when the system refuses a thread. With 0, the calls use Node's pool. */
let threadsMax = THREADS_MAX;
let idleTimer: NodeJS.Timeout | null = null;

/**
 * Chooses whether this thread's later file calls and name lookups use Node's pool, which saves memory. Only a program
 * that knows every user of the pool in its process, and that ends with `exitWithoutWaiting`, may do that.
 */
export function setUsesThreadPool(usesPool: boolean): void {
  isPoolChosen = usesPool;
  threadsMax = usesPool ? 0 : THREADS_MAX;
}

export function usesThreadPool(): boolean {
  return isPoolChosen;
}

/** Starts the first thread in advance, so that the first call need not wait for it. */
export function prepareFileThread(): void {
  if (threads.size === 0 && threadsMax > 0) startThread();
}

/** Whether a call is waiting for a thread, or running on one. The end of a thread or a process waits for such a call. */
export function hasFileThreadCalls(): boolean {
  return waiting.length > 0 || threads.values().some(({ call }) => call !== null);
}

/**
 * Calls a function of `node:fs`. Calls that overlap may run in any order. Use the typed functions of `files.ts`.
 * @throws the system's error, with its `code`
 */
export function fileCall<Result = void>(name: CallName, ...args: unknown[]): Promise<Result> {
  return new Promise((resolve, reject) => {
    const call = { name, args, resolve, reject };
    const opener =
      name === "close" && threads.values().find(({ opened }) => opened.delete(args[0] as number));
    if (opener) closeOn(opener, call);
    else {
      waiting.push(call);
      dispatch();
    }
  });
}

/** If the thread is busy with another file, the caller does not wait for that file. */
function closeOn(thread: Thread, call: Call): void {
  if (thread.call === null) {
    idle.splice(idle.indexOf(thread), 1);
    runOn(thread, call);
  } else {
    thread.closing.push(call.args[0] as number);
    call.resolve(undefined);
  }
}

function dispatch(): void {
  if (threadsMax === 0) for (const call of waiting.splice(0)) runInPool(call);
  while (waiting.length > 0 && idle.length > 0) runOn(idle.pop()!, waiting.shift()!);
  if (waiting.length > 0 && starting === null && threads.size < threadsMax) startThread();
}

function runInPool({ name, args, resolve, reject }: Call): void {
  const done = (error: Error | null, result: unknown) => {
    if (error) reject(error);
    else resolve(name === "read" ? (args[1] as Uint8Array).subarray(0, result as number) : result);
  };
  try {
    if (name === "fsync" || name === "fdatasync") checkSyncIsAllowed();
    Reflect.apply(Reflect.get(fs, name), fs, [...args, done]);
  } catch (error) {
    reject(error);
  }
}

function runOn(thread: Thread, call: Call): void {
  thread.call = call;
  thread.wasUsed = true;
  thread.worker.ref();
  // Cloning a view would copy all the memory behind it.
  const args = call.args.map((arg) => (arg instanceof Uint8Array ? new Uint8Array(arg) : arg));
  const buffers = args.filter((arg) => arg instanceof Uint8Array).map(({ buffer }) => buffer as ArrayBuffer);
  thread.worker.postMessage([call.name, args], buffers);
}

function startThread(): void {
  let worker: Worker;
  try {
    // Most importers of this package start no thread, and need not load the module.
    worker = new (process.getBuiltinModule("node:worker_threads").Worker)(PROGRAM, {
      eval: true,
      execArgv: [],
      env: {},
      // If a thread fails, the files that it has opened are still in use.
      trackUnmanagedFds: false,
      // By default each thread reserves 512 MiB for code, which counts towards `ulimit -d`.
      resourceLimits: { maxYoungGenerationSizeMb: 1, codeRangeSizeMb: 16 },
    });
  } catch {
    stopGrowing();
    return;
  }
  const thread: Thread = { worker, call: null, opened: new Set(), closing: [], wasUsed: true };
  threads.add(thread);
  starting = thread;
  worker.on("message", (reply: Reply) => takeReply(thread, reply));
  worker.on("error", (error) => takeFailure(thread, error));
  if (threads.size > 1) idleTimer ??= setInterval(endIdleThreads, IDLE_MS).unref();
}

function takeReply(thread: Thread, [result, error]: Reply): void {
  const { call } = thread;
  if (starting === thread) starting = null;
  if (call?.name === "open" && error === undefined) thread.opened.add(result as number);
  const descriptor = thread.closing.pop();
  if (descriptor === undefined) {
    thread.call = null;
    thread.worker.unref();
    idle.push(thread);
  } else runOn(thread, { name: "close", args: [descriptor], resolve: ignore, reject: ignore });
  if (error === undefined) call?.resolve(result);
  else call?.reject(Object.assign(new Error(error.message), error));
  dispatch();
}

/** A thread fails if it cannot get its descriptors or its memory. */
function takeFailure(thread: Thread, error: unknown): void {
  forget(thread);
  thread.call?.reject(error);
  if (starting === thread) {
    starting = null;
    stopGrowing();
  } else dispatch();
}

/** Leaves the calls to the threads that exist, or to Node's pool if there are none. */
function stopGrowing(): void {
  threadsMax = Math.min(threadsMax, threads.size);
  dispatch();
}

function endIdleThreads(): void {
  for (const thread of idle.filter(({ wasUsed, opened }) => !wasUsed && opened.size === 0)) {
    if (threads.size === 1) break;
    forget(thread);
    void thread.worker.terminate();
  }
  for (const thread of threads) thread.wasUsed = false;
  if (threads.size > 1) return;
  clearInterval(idleTimer!);
  idleTimer = null;
}

function ignore(): void {}

function forget(thread: Thread): void {
  threads.delete(thread);
  if (idle.includes(thread)) idle.splice(idle.indexOf(thread), 1);
}
