import { parseArgs } from "node:util";
import { failureJson } from "../tool-failure.ts";
import { showsColour, toolStreams } from "../tool-streams.ts";
import { deservesSecondLook, diagnose } from "./diagnose.ts";
import { gatherEvidence } from "./gather-evidence.ts";
import { reportJson, reportText } from "./report.ts";

const USAGE = `Usage: corosync-doctor [--all] [--json] [-c FILE]

Finds out whether the cluster of this node is well, and if not, why and what to do. It changes nothing.

  -a, --all          tell of every cause what shows it, and not of the first alone
      --json         print verdict, causes and evidence as JSON
  -c, --config FILE  corosync.conf, unless it is the one of the running daemon
  -h, --help         print this

Exit status: 0 the cluster is well, 1 it is not, 2 it can not be told.
`;

const EXIT = { well: 0, problem: 1, unknown: 2 } as const;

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
  const look = () => gatherEvidence(values.config ?? null, streams.waitFor);
  const first = await look();
  const evidence = deservesSecondLook(first) ? await look() : first;
  const diagnosis = diagnose(evidence);
  const style = { all: values.all === true, colour: showsColour(process.stdout) };
  streams.stdout(values.json ? reportJson(diagnosis, evidence) : reportText(diagnosis, evidence, style));
  return EXIT[diagnosis.verdict];
}
