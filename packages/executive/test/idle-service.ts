import type { ServiceEngine } from "@corosync/engine";

/** A service that has a round in each synchronization, and does nothing. */
export function idleService(id: number): ServiceEngine {
  return {
    id,
    name: "idle",
    description: "idle",
    subsystem: "SERV",
    ipcName: null,
    unloadPriority: 1,
    requests: [],
    messages: [],
    sync: { init() {}, process: () => true, activate() {}, abort() {} },
    start() {},
  };
}
