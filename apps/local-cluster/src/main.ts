#!/usr/bin/env node
import { escapeControls } from "@corosync/support";
import { checkStandardOutput, disableDebugSignal } from "@corosync/support/system";
import { parseArguments } from "./command-line.ts";
import { runLocalCluster } from "./run.ts";

disableDebugSignal();

const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.on(signal, () => {
    // A second signal exits at once, which kills the daemons.
    if (interrupt.signal.aborted) process.exit(1);
    interrupt.abort();
  });
}
// Stop the daemons in order, also when the reader closes the pipe, as `| head` does.
const stop = () => interrupt.abort();
checkStandardOutput({ onFailure: stop, onClosedPipe: stop });

const terminal = process.stdin.isTTY && process.stdout.isTTY;
const args = parseArguments(process.argv.slice(2), terminal);

try {
  process.exitCode = await runLocalCluster(args, interrupt.signal);
} catch (error) {
  if (!interrupt.signal.aborted)
    process.stderr.write(`${escapeControls(`${error instanceof Error ? error.message : error}`, "\n")}\n`);
  process.exitCode = 1;
}
process.exit();
