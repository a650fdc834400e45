import { availableParallelism } from "node:os";
import type { EventLoop } from "../protocol/byte-channel.ts";
import { BusyPoll } from "./busy-poll.ts";

/** Node's own event loop. Its timers do not keep the process alive. */
export const nodeLoop: EventLoop = {
  schedule(task) {
    setImmediate(task);
  },
  setTimer(delayMs, task) {
    const timer = setTimeout(task, delayMs);
    timer.unref();
    return () => clearTimeout(timer);
  },
};

const poll = new BusyPoll(
  (task) => void setImmediate(task),
  // The first use of `performance` would load nine modules of Node into every client.
  () => process.uptime() * 1000,
);
/** On a single CPU, a polling client only delays the executive's response. */
const canPoll = availableParallelism() > 1;

/** Node's event loop, tuned for a client whose server is in another process. */
export const clientLoop: EventLoop = {
  ...nodeLoop,
  soon(task) {
    process.nextTick(task);
  },
  responseExpected() {
    if (canPoll) poll.begin();
  },
};

let lastConnectionId = 0;

/** Returns a connection id that is unique within the process. */
export function nextConnectionId(): number {
  return ++lastConnectionId;
}
