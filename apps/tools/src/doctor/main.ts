import { systemSearchPath } from "@corosync/host-network";
import { disableDebugSignal } from "@corosync/support/system";
import { seconds, toolCommand, usageExitCode } from "../tool-command.ts";
import { showsColour, toolStreams } from "../tool-streams.ts";
import { diagnose, needsSecondPass } from "./diagnose.ts";
import { gatherEvidence } from "./gather-evidence.ts";
import { reportJson, reportText } from "./report.ts";

disableDebugSignal();
process.env["PATH"] = systemSearchPath();

const EXIT = { healthy: 0, problem: 1, unknown: 2 } as const;

const streams = toolStreams({ failedExitCode: () => EXIT.unknown });
run()
  .catch((error) => usageExitCode(error, EXIT.unknown, process.argv.includes("--json") ? streams : null))
  .then((exitCode) => {
    // A test message that waits for a stalled ring would keep the process alive.
    process.stdout.write("", () => process.exit(exitCode));
  });

async function run(): Promise<number> {
  const values = toolCommand("corosync-doctor", streams)
    .description(
      "Checks the health of this node's cluster, and suggests a fix for each problem. The doctor changes nothing.",
    )
    .option("-a, --all", "show the evidence for every cause, and all earlier failures")
    .option("--json", "print verdict, symptoms, causes and evidence as JSON")
    .option("--since <seconds>", "count only the events of this many past seconds", seconds, 600)
    .option("-c, --config <file>", "the configuration file (default: the running daemon's)")
    .addHelpText(
      "after",
      "\nExit status: 0 if the cluster is healthy, 1 if it is unhealthy, 2 if its health is unknown.",
    )
    .parse()
    .opts();
  // The window begins that long before the doctor was started.
  const sinceMs = performance.timeOrigin - values.since * 1000;
  const gather = () => gatherEvidence(values.config ?? null, sinceMs, streams.waitFor);
  const first = await gather();
  const evidence = needsSecondPass(first) ? await gather() : first;
  const diagnosis = diagnose(evidence);
  const style = { all: values.all === true, colour: showsColour(process.stdout) };
  const report = values.json ? reportJson(diagnosis, evidence) : reportText(diagnosis, evidence, style);
  // The report is escaped already, and as a string it would lose its colour.
  streams.stdout(Buffer.from(report));
  return EXIT[diagnosis.verdict];
}
