import { loadavg } from "node:os";
import { Command, Option } from "@commander-js/extra-typings";
import { type DaemonKind, integer, labProgram, list, number, oneOf } from "@corosync/lab";

/** Creates a subcommand with the options that all benchmarks have. */
export function benchCommand(name: string, description: string, { rounds = 5, needsLab = true } = {}) {
  return (needsLab ? labProgram(name) : new Command(name))
    .description(description)
    .option("--rounds <count>", "measurements of each figure; the median is shown", integer(1, 1000), rounds)
    .option("--markdown", "print Markdown tables", false);
}

export function secondsOption(initial = 1, most = 3600) {
  return new Option("--seconds <count>", "length of one measurement")
    .argParser(number(0.1, most))
    .default(initial);
}

export function kindsOption() {
  return new Option("--kinds <kinds>", "daemons to measure: ts is ours, c is Corosync 3.1.7")
    .argParser(list(oneOf("ts", "c")))
    .default(["ts", "c"] as DaemonKind[]);
}

/**
 * Yields every contender once in each round, and prints the progress. Every other round is in reverse order, so that
 * changes in the machine's speed affect all alike.
 */
export function* inTurns<Contender>(rounds: number, contenders: readonly Contender[]): Generator<Contender> {
  for (let round = 1; round <= rounds; round++) {
    console.error(`round ${round} of ${rounds}, load average ${loadavg()[0]?.toFixed(1)}`);
    yield* round % 2 === 1 ? contenders : contenders.toReversed();
  }
}
