import { disableDebugSignal } from "@corosync/support/system";
import { runSam, samProcess } from "./corosync-sam.ts";

disableDebugSignal();

// The supervisor keeps running when its output is closed.
for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
// Exit explicitly, so that handles left open by the checks cannot keep the supervisor alive.
runSam(process.argv.slice(2), samProcess).then(process.exit);
