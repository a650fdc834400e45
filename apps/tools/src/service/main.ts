import { once } from "node:events";
import { isatty } from "node:tty";
import { disableDebugSignal } from "@corosync/support/system";
import { toolStreams } from "../tool-streams.ts";
import { runService } from "./corosync-service.ts";
import { EXIT } from "./subcommand.ts";

disableDebugSignal();

const args = process.argv.slice(2);
// The title replaces the command line, which every user can read and which may hold a call's argument.
process.title = "corosync-service";
let failedExitCode: number = EXIT.failed;
runService(args, {
  ...toolStreams({ failedExitCode: () => failedExitCode }),
  beginChange: () => {
    failedExitCode = EXIT.mayBeApplied;
  },
  stdin: () => process.stdin,
  isTerminal: isatty,
  drained: async () => {
    if (process.stdout.writableNeedDrain) await once(process.stdout, "drain");
  },
}).then((exitCode) => {
  // A connection to a node that does not answer would keep the process alive.
  process.stderr.write("", () => process.stdout.write("", () => process.exit(exitCode)));
});
