import { checkStandardOutput, disableDebugSignal } from "@corosync/support/system";
import { keygenProcess, runKeygen } from "./corosync-keygen.ts";

disableDebugSignal();
checkStandardOutput();

process.exitCode = runKeygen(process.argv.slice(2), keygenProcess);
