import { checkStandardOutput, disableDebugSignal } from "@corosync/support/system";
import { EXIT_OWN_FAILURE, runSam, samProcess } from "./corosync-sam.ts";

disableDebugSignal();

// The supervisor keeps running when its output is closed.
checkStandardOutput({ failedExitCode: () => EXIT_OWN_FAILURE, onClosedPipe: () => undefined });
process.stderr.on("error", () => undefined);
// Exit explicitly, so that handles left open by the checks cannot keep the supervisor alive.
runSam(process.argv.slice(2), samProcess).then(process.exit);
