import type { TaskScheduler } from "../protocol/byte-channel.ts";

/** Node's own event loop. Its timers do not keep the process alive. */
export const nodeLoop: TaskScheduler = {
  now: () => performance.now(),
  schedule(task) {
    setImmediate(task);
  },
  setTimer(delayMs, task) {
    const timer = setTimeout(task, delayMs);
    timer.unref();
    return () => clearTimeout(timer);
  },
};

/** The number of tasks that the socket servers of all services have scheduled. */
let waitingServerTasks = 0;

/** Node's event loop, tuned for a server whose clients are in other processes. */
export const serverLoop: TaskScheduler = {
  ...nodeLoop,
  schedule(task) {
    waitingServerTasks++;
    setImmediate(runServerTask, task);
  },
  isIdle: () => waitingServerTasks === 0,
};

function runServerTask(task: () => void): void {
  waitingServerTasks--;
  task();
}

/** Node's event loop, tuned for a client whose server is in another process. */
export const clientLoop: TaskScheduler = {
  ...nodeLoop,
  soon(task) {
    process.nextTick(task);
  },
};

/**
 * Node's event loop, tuned for a client in the ring's own thread. Tasks run before any further I/O, so that the client's
 * answer to a message can leave with the next token.
 */
export const ringLoop: TaskScheduler = { ...nodeLoop, schedule: (task) => process.nextTick(task) };
