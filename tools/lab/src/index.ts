export { LabProcess, LineLog, type ProcessExit, WaitError, type WaitOptions } from "@corosync/lab-process";
export { type CProgram, compileCProgram } from "./c-programs.ts";
export { type Contender, type HostTrace, raisePriority, runCase } from "./comparison/case-run.ts";
export type { LabCase, LabFault } from "./comparison/lab-case.ts";
export type { ConfigOptions } from "./corosync-conf.ts";
export {
  C_DAEMON_FILE,
  type DaemonKind,
  DaemonNode,
  type DaemonOptions,
  inRoot,
} from "./daemon-node.ts";
export { CommandError, type ExecuteOptions, execute } from "./execute.ts";
export { type FileSystemLoad, runFileSystemLoad } from "./file-system-load.ts";
export { Host } from "./host.ts";
export { createLab, Lab } from "./lab.ts";
export { integer, labProgram, list, number, oneOf, pair, runProgram } from "./lab-program.ts";
export { loggedAtMs, type RingView } from "./membership-log.ts";
export { labPrerequisites, singleTestPrerequisites } from "./prerequisites.ts";
export { buildSites } from "./sites.ts";
export { type EndStallWatch, type Stall, stallOf, watchStall } from "./stall-watch.ts";
export { runStress, type StressResult, type StressRunOptions } from "./stress/stress-run.ts";
export {
  joinedStress,
  launchStress,
  StressClient,
  startStress,
} from "./stress-client.ts";
export type { DeviceView, VoteView } from "./vote-view.ts";
