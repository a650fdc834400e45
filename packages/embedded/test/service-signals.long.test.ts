import { LabProcess } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { temporaryDirectory } from "./memory-ring.ts";

const urlOf = (path: string) => new URL(path, import.meta.url);

it("a program that is ended by a signal, without close, keeps every acknowledged command", async () => {
  // The program gets its signal at once after the answers, so no write that follows an answer can finish.
  const source = `import { writeSync } from "node:fs";
    import { openCluster } from "${urlOf("../dist/index.js")}";
    import { service as strict } from "${urlOf("./faulty-service.mjs")}";
    import { service as merging } from "${urlOf("./ledger-service.mjs")}";
    const [stateDirectory, signal] = process.argv.slice(1);
    const cluster = await openCluster({ services: [strict, merging], stateDirectory });
    const { services } = await cluster.health({ timeoutMs: 60_000 });
    const numbers = await Promise.all([cluster.service(strict).next(), cluster.service(merging).open(1)]);
    writeSync(1, JSON.stringify({ numbers, problems: services.map(({ problem }) => problem) }) + "\\n");
    process.kill(process.pid, signal);`;
  const directory = temporaryDirectory();
  for (const [index, signal] of ["SIGTERM", "SIGKILL", "SIGKILL"].entries()) {
    const program = new LabProcess([
      process.execPath,
      "--input-type=module",
      "-e",
      source,
      directory,
      signal,
    ]);
    expect(JSON.parse(await program.waitForLog(/numbers/))).toEqual({
      numbers: [index + 1, index + 1],
      problems: [null, null],
    });
    expect(await program.exited).toMatchObject({ signal });
  }
});
