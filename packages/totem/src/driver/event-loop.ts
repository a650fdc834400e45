import { randomInt } from "node:crypto";

/** The source of time, timers and random numbers for a ring. Simulations supply their own implementation. */
export interface EventLoop {
  /** Returns the time of a monotonic clock, in milliseconds. */
  now(): number;
  /** Runs `task` in a later turn of the event loop, after the tasks that are already scheduled. */
  schedule(task: () => void): void;
  /** Runs `task` after `delayMs` milliseconds, or slightly later. Returns a function that cancels the timer. */
  setTimer(delayMs: number, task: () => void): () => void;
  /** Returns a random integer in 0..limit-1. */
  random(limit: number): number;
}

/** The real clock, timers and random numbers. */
export const SYSTEM_LOOP: EventLoop = {
  now: () => performance.now(),
  schedule: (task) => void setImmediate(task),
  setTimer: (delayMs, task) => {
    const timer = setTimeout(task, Math.max(1, Math.ceil(delayMs)));
    return () => clearTimeout(timer);
  },
  random: (limit) => randomInt(limit),
};
