import { fileURLToPath } from "node:url";
import { starterOfThisProcess, startInBackground } from "./background.ts";
import { parseCommandLine } from "./command-line.ts";
import { EXIT } from "./exit-code.ts";
import { nameProcess } from "./process-title.ts";
import { processIds, setIdRefusal } from "./set-id.ts";

const words = process.argv.slice(2);
const entryPath = fileURLToPath(import.meta.url);
const command = parseCommandLine(words);
const refusal = setIdRefusal(processIds());

if (refusal !== null) {
  process.stderr.write(`${refusal}\n`);
  process.exitCode = EXIT.failure;
} else if (command.kind === "version") {
  const { versionPage } = await import("./version.ts");
  process.stdout.write(versionPage());
} else if (command.kind === "wrong") {
  process.stderr.write(command.text);
  process.exitCode = EXIT.failure;
} else if (command.foreground || command.testOnly) {
  nameProcess(command.configPath);
  const { runDaemon } = await import("./run-daemon.ts");
  let exitCode = await runDaemon(command, starterOfThisProcess());
  if (command.report !== null) {
    const { reportConfiguration } = await import("./configuration-report.ts");
    exitCode = await reportConfiguration(command.configPath, command.report, exitCode);
  }
  process.exit(exitCode);
} else {
  process.exitCode = await startInBackground(entryPath, words);
}
