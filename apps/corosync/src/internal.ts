// For the fuzzer. It is an entry of its own, so that a program that only starts daemons does not load their modules.
export type { Starter } from "./process/background.ts";
export { runDaemon } from "./run-daemon.ts";
