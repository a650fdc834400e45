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
  commands: {
    next: (state) => ++state.last,
    leaveRejection: () => void Promise.reject(new Error("the webhook is down")),
    hang: () => block(Number.POSITIVE_INFINITY),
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
    pid: () => process.pid,
    nodeOptions: () => process.execArgv,
  },
});
