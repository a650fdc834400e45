import { randomInt } from "node:crypto";

/** The clock, timers and random numbers, either real or simulated. */
export interface EventLoop {
  /** Milliseconds of a monotonic clock. */
  now(): number;
  /** Runs `task` in a later turn, after the tasks that are already scheduled. */
  schedule(task: () => void): void;
  /** Runs `task` after `delayMs`, or a little later. Returns a function that cancels it. */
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
