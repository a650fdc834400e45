import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { SeededRandom } from "@corosync/simulator/seeded-random";
import type { CommandLine } from "../command-line.ts";
import { generateFile } from "./generate.ts";
import { KNOWN_DIFFERENCES } from "./known-differences.ts";
import { insideFolder, runInside } from "./sandbox.ts";
import { shrunk } from "./shrink.ts";
import { agree, type Verdict, verdictOfC, verdictOfOurs } from "./verdict.ts";

/** Both verdicts on one file. */
type Comparison = { readonly ours: Verdict; readonly c: Verdict } & (
  | { readonly kind: "same" | "no verdict of C" | "unexplained" }
  | { readonly kind: "known"; readonly name: string }
);

/**
 * The target `config`: compares what `corosync -t` of both daemons says to files generated from consecutive seeds. It
 * is not guided by coverage, because the C daemon creates, as root, the files that a configuration names, and the
 * engine's mutations would change those paths all the time.
 *
 * @returns the exit code
 */
export async function compareConfigurations(
  { seed: firstSeed, seconds, executions }: CommandLine,
  print: (line: string) => void,
): Promise<number> {
  const folder = insideFolder();
  if (folder === null) return runInside(process.argv.slice(1));
  // Log files with relative paths are created here.
  process.chdir(join(folder, "files"));
  const path = join(folder, "corosync.conf");

  print(`seed ${firstSeed}`);
  const counts = { files: 0, accepted: 0, unexplained: 0 };
  const messages = new Set<string>();
  const known = new Set<string>();
  const endMs = performance.now() + seconds * 1000;
  for (; counts.files < executions && performance.now() < endMs; counts.files++) {
    const seed = firstSeed + counts.files;
    const file = generateFile(new SeededRandom(seed));
    const comparison = await compare(path, file);
    if (comparison.c.exit === 0) counts.accepted++;
    messages.add(withoutValues(comparison.c.stderr));
    if (comparison.kind === "known") known.add(comparison.name);
    if (comparison.kind === "unexplained") {
      counts.unexplained++;
      print(await describeDifference(path, file));
      print(`replay: npm run fuzz -- --target config --seed ${seed} --executions 1`);
    }
  }
  for (const name of known) print(`known: ${name}`);
  print(
    `${counts.files} files: C accepted ${counts.accepted} and gave ${messages.size} different messages; ` +
      `${counts.unexplained} unexplained differences`,
  );
  return counts.unexplained === 0 ? 0 : 1;
}

async function compare(path: string, file: Uint8Array): Promise<Comparison> {
  writeFileSync(path, file);
  const text = new TextDecoder("latin1").decode(file);
  const c = verdictOfC(path, text);
  const ours = await verdictOfOurs(path, text);
  if (c.exit === null) return { kind: "no verdict of C", ours, c };
  if (agree(ours, c)) return { kind: "same", ours, c };
  const known = KNOWN_DIFFERENCES.find((difference) => difference.applies(ours, c, text));
  return known ? { kind: "known", name: known.name, ours, c } : { kind: "unexplained", ours, c };
}

/** The lines of the file that are needed for an unexplained difference, and both verdicts on them. */
async function describeDifference(path: string, file: Uint8Array): Promise<string> {
  const small = await shrunk(file, async (part) => (await compare(path, part)).kind === "unexplained");
  const { ours, c } = await compare(path, small);
  return [
    Buffer.from(small).toString("latin1"),
    `C    (${c.exit}): ${c.stderr}`,
    `ours (${ours.exit}): ${ours.stderr}`,
  ].join("\n");
}

function withoutValues(stderr: string): string {
  return stderr.replaceAll(/"[^"]*"|'[^']*'|[0-9]+/g, "_");
}
