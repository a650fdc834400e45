export { debootstrap } from "./debootstrap.ts";
export { mostStepsInOneTurn, nextUncaught } from "./event-loop.ts";
export { slowdownAt } from "./growth.ts";
export { skipWithoutIpv6 } from "./ipv6.ts";
export { LabProcess, type ProcessExit } from "./lab-process.ts";
export { describeSchemas, LAYOUT_ADVICE, pinnedLayout } from "./layout.ts";
export { LineLog, WaitError, type WaitOptions } from "./line-log.ts";
export { testRun } from "./test-run.ts";
export { waitFor } from "./wait-for.ts";
