#!/usr/bin/env node
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import type { DaemonKind } from "../daemon-node.ts";
import { labPrerequisites } from "../prerequisites.ts";
import { faultPage } from "./fault-table.ts";
import { FAULTS, HEALTHY } from "./faults.ts";
import { playable, playFaults } from "./play-faults.ts";

const USAGE = `usage: npm run test:doctor -- [options]
  --kind ts|c     daemons of one kind alone, ours or C's
  --only PATTERN  faults whose cluster and title match: "^knet: .*firewall"
`;
const PAGE = resolve(import.meta.dirname, "../../../../docs/doctor.md");

const { values } = parseArgs({
  options: {
    kind: { type: "string" },
    only: { type: "string", default: "" },
    help: { type: "boolean", default: false },
  },
});
if (values.help) console.log(USAGE);
else await run(values.kind === undefined ? ["ts", "c"] : [values.kind === "c" ? "c" : "ts"]);

async function run(kinds: readonly DaemonKind[]): Promise<void> {
  const missing = labPrerequisites();
  if (missing.length > 0) throw new Error(missing.join("\n"));
  const pattern = new RegExp(values.only, "i");
  const chosen = [...HEALTHY, ...FAULTS].filter(({ title, ward }) => pattern.test(`${ward}: ${title}`));
  for (const kind of kinds) {
    const played = await playFaults(playable(chosen, kind), kind, (line) => console.log(line));
    const right = played.filter(({ isRight }) => isRight).length;
    console.log(`${kind === "c" ? "C" : "ours"}: ${right} of ${played.length} named right`);
    const before = existsSync(PAGE) ? readFileSync(PAGE, "utf8") : "";
    writeFileSync(PAGE, faultPage(before, played, kind));
    if (right < played.length) process.exitCode = 1;
  }
}
