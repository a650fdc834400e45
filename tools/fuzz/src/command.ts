import type { CommanderError } from "@commander-js/extra-typings";
import { type CommandLine, readCommandLine } from "./command-line.ts";
import { branchCounters } from "./engine/branch-counters.ts";
import { Campaign, type CampaignResult, kindOf } from "./engine/campaign.ts";
import { shrink } from "./engine/shrink.ts";
import type { Target } from "./target.ts";

const FINDINGS_MAX = 10;

type Print = (line: string) => void;

/** @returns the exit code: 1 when something was found, 2 when the arguments are wrong */
export async function runCommand(args: readonly string[], print: Print): Promise<number> {
  let commandLine: CommandLine;
  try {
    commandLine = readCommandLine(args, print);
  } catch (error) {
    return (error as CommanderError).exitCode === 0 ? 0 : 2;
  }
  const { targets: names, replay } = commandLine;
  if (names.includes("config")) {
    const { compareConfigurations } = await import("./config/comparison.ts");
    return compareConfigurations(commandLine, print);
  }
  // Loading the targets instruments the packages, which takes seconds.
  const { targets } = await import("./targets/index.ts");
  const chosen = targets.filter(({ name }) => names.length === 0 || names.some((n) => name.startsWith(n)));
  if (chosen.length === 0) {
    print(
      `no target matches ${names.join(", ")}; the targets are config, ${targets.map(({ name }) => name).join(", ")}`,
    );
    return 2;
  }
  if (replay !== null) {
    const target = chosen.find(({ name }) => name === names[0]);
    if (target === undefined) {
      print(`--replay needs the full name of a target: ${chosen.map(({ name }) => name).join(", ")}`);
      return 2;
    }
    target.run(Uint8Array.from(Buffer.from(replay, "base64")));
    print("the input passes");
    return 0;
  }
  return fuzz(chosen, commandLine, print);
}

async function fuzz(chosen: readonly Target[], commandLine: CommandLine, print: Print): Promise<number> {
  const { seed, seconds, executions } = commandLine;
  print(`seed ${seed}, ${seconds} seconds for ${chosen.length} targets`);
  let found = 0;
  let total = 0;
  print(row("target", "executions", "per second", "branches", "corpus", "findings"));
  for (const target of chosen) {
    const share = weightOf(target) / chosen.reduce((sum, each) => sum + weightOf(each), 0);
    const limits = { seconds: seconds * share, executions, findings: FINDINGS_MAX };
    const result = new Campaign(target, branchCounters(), seed).run(limits);
    await report(target, result, commandLine, print);
    found += result.findings.length;
    total += result.executions;
  }
  print(`${total} executions, ${found} findings`);
  return found > 0 ? 1 : 0;
}

function weightOf({ weight = 1 }: Target): number {
  return weight;
}

async function report(
  target: Target,
  result: CampaignResult,
  { uncovered }: CommandLine,
  print: Print,
): Promise<void> {
  const { executions, seconds, features, corpus, findings } = result;
  const missing = features.uncovered(target.covers);
  const coverable = features.coverable(target.covers);
  const rate = Math.round(executions / seconds);
  const branches = `${coverable - missing.length} of ${coverable}`;
  print(row(target.name, executions, rate, branches, corpus, findings.length));
  if (uncovered)
    for (const { file, line, column } of missing) print(`  not taken: ${file}:${line}:${column}`);
  for (const { error, input } of findings) {
    const short = await shrink(input, (candidate) => kindOf(failure(target, candidate)) === kindOf(error));
    print(`  ${error.stack ?? String(error)}`);
    print(
      `  replay: npm run fuzz -- --target ${target.name} --replay ${Buffer.from(short).toString("base64")}`,
    );
  }
}

function failure(target: Target, input: Uint8Array): Error | null {
  try {
    target.run(input);
    return null;
  } catch (error) {
    return error as Error;
  }
}

function row(...cells: (string | number)[]): string {
  const widths = [28, 12, 12, 14, 8, 10];
  return cells
    .map((cell, i) => (i === 0 ? String(cell).padEnd(widths[i]!) : String(cell).padStart(widths[i]!)))
    .join("");
}
