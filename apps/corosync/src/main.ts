import { fileURLToPath } from "node:url";
import { escapeControls } from "@corosync/support";
import { checkStandardOutput, disableDebugSignal } from "@corosync/support/system";
import { parseCommandLine } from "./command-line.ts";
import { EXIT } from "./exit.ts";
import { starterOfThisProcess, startInBackground } from "./process/background.ts";
import { exitDaemon } from "./process/exit-daemon.ts";
import { nameProcess } from "./process/process-title.ts";
import { processIds, setIdRefusal } from "./process/set-id.ts";
import { raiseStartupPriority } from "./process/startup-priority.ts";
import { reserveThreadPool } from "./process/thread-pool.ts";
import { defaultPaths } from "./startup/paths.ts";

disableDebugSignal();

const args = process.argv.slice(2);
const entryPath = fileURLToPath(import.meta.url);
const command = parseCommandLine(args);
const refusal = setIdRefusal(processIds());

// A daemon that runs a node prints nothing on standard output, and must not end because of it.
if (command.kind !== "run" || command.testOnly) checkStandardOutput();

if (command.kind === "run")
  for (const argument of command.ignored)
    process.stderr.write(
      `corosync: warning: the argument "${escapeControls(argument)}" is ignored. To read a configuration file, name it with -c.\n`,
    );

if (refusal !== null) {
  process.stderr.write(`${refusal}\n`);
  process.exitCode = EXIT.failure;
} else if (command.kind === "version") {
  const { versionPage } = await import("./version.ts");
  process.stdout.write(versionPage());
} else if (command.kind === "help") {
  process.stdout.write(command.text);
} else if (command.kind === "wrong") {
  process.stderr.write(escapeControls(command.text, "\n"));
  process.exitCode = EXIT.failure;
} else if (command.foreground || command.testOnly) {
  reserveThreadPool();
  const configPath = command.configPath ?? defaultPaths(process.env).config;
  const restorePriority = command.testOnly ? undefined : await raiseStartupPriority(configPath);
  nameProcess(command.configPath);
  const { runDaemon } = await import("./run-daemon.ts");
  let exitCode = await runDaemon(command, starterOfThisProcess(), restorePriority);
  if (command.report !== null) {
    const { reportConfiguration } = await import("./config-check/configuration-report.ts");
    exitCode = await reportConfiguration(command.configPath, command.report, exitCode);
  }
  exitDaemon(exitCode);
} else {
  process.exitCode = await startInBackground(entryPath, args);
}
