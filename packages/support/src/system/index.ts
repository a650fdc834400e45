// For the other packages of this project. Any release may change these.

export { replaceFile, replaceFileSync, syncDirectory, syncPathSync, writeNewFile } from "./atomic-write.ts";
export { bootId } from "./boot-id.ts";
export { disableDebugSignal } from "./debug-signal.ts";
export { lockDirectory } from "./directory-lock.ts";
export { emitWarning } from "./emit-warning.ts";
export { endProcessIfBlocked, exitImmediately, exitWithoutWaiting } from "./exit.ts";
export { requireFfi } from "./ffi.ts";
export {
  type FileIdentity,
  fileIdentity,
  isDisplaced,
  isSameFile,
  probeBirthTimes,
} from "./file-identity.ts";
export { hasFileThreadCalls, prepareFileThread, setUsesThreadPool } from "./file-threads.ts";
export { type FileStats, files, type OpenFile } from "./files.ts";
export { isListening } from "./listening.ts";
export { endNameLookups, lookUpName } from "./name-lookup.ts";
export { OutputFile, replaceablePath } from "./output-file.ts";
export { checkSyncIsAllowed } from "./permission-model.ts";
export { processExists, processName } from "./processes.ts";
export { InputTooLargeError, readBounded, readBoundedSync } from "./read-bounded.ts";
export { forEachLine, LineTooLongError, readLines } from "./read-lines.ts";
export { setRunningTimeout } from "./running-timeout.ts";
export { checkStandardOutput, type OutputCheckOptions } from "./standard-output.ts";
export { childEnvironment, startThread, threadFile } from "./start-thread.ts";
export { inVirtualTime, TimeSlice } from "./time-slice.ts";
