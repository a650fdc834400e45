import { parseArgs } from "node:util";
import { failureJson } from "../tool-failure.ts";
import { showsColour, toolStreams } from "../tool-streams.ts";
import { diagnose, needsSecondPass } from "./diagnose.ts";
import { gatherEvidence } from "./gather-evidence.ts";
import { reportJson, reportText } from "./report.ts";

const USAGE = `Usage: corosync-doctor [--all] [--json] [-c FILE]

Checks the health of this node's cluster, and suggests a fix for each problem. It changes nothing.

  -a, --all          show the evidence for every cause, not only the first
      --json         print verdict, causes and evidence as JSON
  -c, --config FILE  the configuration file (default: the running daemon's)
  -h, --help         print this help

Exit status: 0 if the cluster is healthy, 1 if it is unhealthy, 2 if its health is unknown.
`;

const EXIT = { healthy: 0, problem: 1, unknown: 2 } as const;

const streams = toolStreams();
run().then((exitCode) => {
  process.exitCode = exitCode;
});

async function run(): Promise<number> {
  const options = {
    all: { type: "boolean", short: "a", default: false },
    json: { type: "boolean", default: false },
    config: { type: "string", short: "c" },
    help: { type: "boolean", short: "h" },
  } as const;
  let values: ReturnType<typeof parseArgs<{ options: typeof options }>>["values"];
  try {
    ({ values } = parseArgs({ options }));
  } catch (error) {
    const { message } = error as Error;
    streams.stderr(`corosync-doctor: ${message}\n\n${USAGE}`);
    if (process.argv.includes("--json")) streams.stdout(failureJson("CS_ERR_INVALID_PARAM", message));
    return EXIT.unknown;
  }
  if (values.help) {
    streams.stdout(USAGE);
    return 0;
  }
  const gather = () => gatherEvidence(values.config ?? null, streams.waitFor);
  const first = await gather();
  const evidence = needsSecondPass(first) ? await gather() : first;
  const diagnosis = diagnose(evidence);
  const style = { all: values.all === true, colour: showsColour(process.stdout) };
  streams.stdout(values.json ? reportJson(diagnosis, evidence) : reportText(diagnosis, evidence, style));
  return EXIT[diagnosis.verdict];
}
