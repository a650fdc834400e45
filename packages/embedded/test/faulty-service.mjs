import { writeSync } from "node:fs";
import { defineService } from "@corosync/service";

/** @param {number} ms */
function block(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** A service with the mistakes that must not reach its node. */
export const service = defineService({
  name: "faulty",
  id: 21,
  requireQuorum: true,
  initial: () => ({ last: 0 }),
  events: /** @type {{ type: "job", index: number, text: string }} */ ({}),
  commands: {
    next: (state) => ++state.last,
    leaveRejection: () => void Promise.reject(new Error("the webhook is down")),
    countBy(state, /** @type {number} */ step) {
      for (let count = 0; count < 10; count += step) state.last++;
    },
    exhaustHeap(state) {
      for (const hoard = []; ; state.last++) hoard.push(new Array(100_000).fill(0));
    },
    /** Runs a command with the argument 0 in a timer. */
    callSoon: (_state, /** @type {"countBy" | "exhaustHeap" | "next"} */ name, { timers }) =>
      timers.set(name, 1, name, 0),
    announceAndHang() {
      writeSync(1, `hangs in ${process.pid}\n`);
      block(Number.POSITIVE_INFINITY);
    },
    emitMany(_state, /** @type {{ count: number, length: number }} */ { count, length }, { emit }) {
      for (let index = 0; index < count; index++) emit({ type: "job", index, text: "x".repeat(length) });
    },
    messageParent: () => void process.send?.(null),
    nextIn50Ms(state) {
      block(50);
      state.last++;
    },
    setSlowTimers(_state, /** @type {number} */ count, { timers }) {
      for (let key = 0; key < count; key++) timers.set(`${key}`, 1, "nextIn50Ms");
    },
  },
  queries: {
    last: (state) => state.last,
    slowQuery: () => block(Number.POSITIVE_INFINITY),
    /** No JavaScript runs in a stopped process, so it cannot interrupt itself. */
    freeze: () => void process.kill(process.pid, "SIGSTOP"),
    pid: () => process.pid,
    nodeOptions: () => process.execArgv,
  },
});
