#!/usr/bin/env node
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { Command, Option } from "@commander-js/extra-typings";
import type { DaemonKind } from "../daemon-node.ts";
import { labPrerequisites } from "../prerequisites.ts";
import { faultPage } from "./fault-table.ts";
import { FAULTS, HEALTHY } from "./faults.ts";
import { PAST_FAULTS } from "./past-faults.ts";
import { detectable, runFaults } from "./run-faults.ts";
import { runPastFault } from "./run-past-faults.ts";

const PAGE = resolve(import.meta.dirname, "../../../../docs/contributors/doctor.md");

const values = new Command("npm test -- doctor")
  .addOption(new Option("--kind <kind>", "test only our daemon, or only C's").choices(["ts", "c"] as const))
  .option("--only <pattern>", 'test only faults whose "cluster: title" matches, such as "^knet: .*key"', "")
  .parse()
  .opts();
await run(values.kind === undefined ? ["ts", "c"] : [values.kind]);

async function run(kinds: readonly DaemonKind[]): Promise<void> {
  const missing = labPrerequisites();
  if (missing.length > 0) throw new Error(missing.join("\n"));
  const pattern = new RegExp(values.only, "i");
  const chosen = [...HEALTHY, ...FAULTS].filter(({ title, cluster }) => pattern.test(`${cluster}: ${title}`));
  for (const kind of kinds) {
    const results = await runFaults(detectable(chosen, kind), kind, (line) => console.log(line));
    const correct = results.filter(({ passed }) => passed).length;
    console.log(`${kind === "c" ? "C" : "ours"}: ${correct} of ${results.length} diagnosed correctly`);
    const before = existsSync(PAGE) ? readFileSync(PAGE, "utf8") : "";
    writeFileSync(PAGE, faultPage(before, results, kind));
    if (correct < results.length) process.exitCode = 1;
  }
  // Only our daemon keeps a history.
  if (!kinds.includes("ts")) return;
  for (const fault of PAST_FAULTS.filter(({ title }) => pattern.test(`past: ${title}`))) {
    const mistakes = await runPastFault(fault);
    console.log(
      [`${mistakes.length === 0 ? "ok" : "FAILED"}  past: ${fault.title}`, ...mistakes].join("\n  "),
    );
    if (mistakes.length > 0) process.exitCode = 1;
  }
}
