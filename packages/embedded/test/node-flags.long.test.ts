import { randomInt } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { expect, it, onTestFinished } from "vitest";
import { temporaryDirectory } from "./memory-ring.ts";

const urlOf = (path: string) => JSON.stringify(new URL(path, import.meta.url));
const PRELOAD = "--import=data:text/javascript,console.log(`preloaded`)";

/** Starts every kind of thread and child process. The second start with peers checks the database of the first. */
function writeProgram(): string {
  const self = `127.${randomInt(1, 255)}.${randomInt(255)}.1:${randomInt(10_000, 30_000)}`;
  const withPeers = JSON.stringify({
    self,
    peers: [self],
    insecure: true,
    stateDirectory: temporaryDirectory(),
  });
  const file = join(temporaryDirectory(), "program.mjs");
  writeFileSync(
    file,
    `import { openCluster } from ${urlOf("../dist/index.js")};
    import { replicatedMap } from ${urlOf("../../replica/dist/index.js")};
    import { service } from ${urlOf("ledger-service.mjs")};
    const answers = [];
    for (const options of [{}, ${withPeers}, ${withPeers}]) {
      const cluster = await openCluster({ ...options, services: [${urlOf("ledger-service.mjs")}] });
      const map = await replicatedMap(cluster, "counts");
      answers.push(await cluster.service(service).open(1), await map.increment("starts"));
      await cluster.close();
    }
    console.log("answers " + answers);`,
  );
  return file;
}

it.each([
  { flags: ["--watch", "--inspect=0", PRELOAD], NODE_OPTIONS: "" },
  { flags: [], NODE_OPTIONS: `--inspect=0 ${PRELOAD}` },
  { flags: ["--test", PRELOAD], NODE_OPTIONS: "" },
])(
  "threads and child processes work with $flags and NODE_OPTIONS $NODE_OPTIONS",
  async ({ flags, NODE_OPTIONS }) => {
    const program = new LabProcess([process.execPath, ...flags, writeProgram()], {
      env: { ...process.env, NODE_OPTIONS },
      mergeErrors: true,
    });
    onTestFinished(async () => void (await program.kill("SIGTERM")));
    expect(await program.waitForLog(/answers|Error/)).toContain("answers 1,1,1,1,2,2");
    expect(program.log.lines.filter((line) => line.includes("preloaded"))).toHaveLength(1);
  },
);
