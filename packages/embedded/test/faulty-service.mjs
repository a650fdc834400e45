import { defineService } from "@corosync/service";

/** A service with the mistakes that must not reach its node. */
export const service = defineService({
  name: "faulty",
  id: 21,
  requireQuorum: true,
  initial: () => ({ last: 0 }),
  commands: {
    next: (state) => ++state.last,
    leaveRejection: () => void Promise.reject(new Error("the webhook is down")),
    hang: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0),
  },
  queries: {
    pid: () => process.pid,
    nodeOptions: () => process.execArgv,
  },
});
