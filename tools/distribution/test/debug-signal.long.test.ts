import { join } from "node:path";
import { LabProcess } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { publishedFolders, readManifest } from "../src/package-closure.ts";
import { root } from "./build-distribution.ts";

const COMMANDS = publishedFolders(root).flatMap((folder) =>
  Object.entries(readManifest(folder).bin ?? {}).map(([name, file]) => [name, join(folder, file)] as const),
);

const preload = (source: string) => `--import=data:text/javascript,${encodeURIComponent(source)}`;
/** Node starts its debugger on the signal only if that has no listener. */
const REPORT = preload(`import { url } from "node:inspector";
  process.on("exit", () => console.error("debugger:", url() !== undefined, "listeners:", process.listenerCount("SIGUSR1")));`);
const EARLY_SIGNAL = preload(`import { url } from "node:inspector";
  process.debugPort = 0;
  process.kill(process.pid, "SIGUSR1");
  while (url() === undefined) await new Promise(setImmediate);`);

async function stateAtExit(args: readonly string[], NODE_OPTIONS = ""): Promise<string> {
  await using program = new LabProcess([process.execPath, REPORT, ...args], { env: { NODE_OPTIONS } });
  return await program.errors.waitFor(/^debugger: /);
}

it.each(COMMANDS)(
  "%s takes SIGUSR1 from the debugger, even if it arrives during the start",
  async (_, file) => {
    expect(await stateAtExit([EARLY_SIGNAL, file, "--help"])).toBe("debugger: false listeners: 1");
  },
);

it("a debugger that Node starts only in the program's first turn is closed too", async () => {
  const source = `const { disableDebugSignal } = require(${JSON.stringify(join(root, "packages/support/dist/system/index.js"))});
    disableDebugSignal();
    setImmediate(() => require("node:inspector").open(0));`;
  expect(await stateAtExit(["-e", source])).toContain("debugger: false");
});

it("--inspect still starts the debugger, from the command line and from NODE_OPTIONS", async () => {
  const daemon = [new Map(COMMANDS).get("corosync")!, "--help"];
  expect(await stateAtExit(["--inspect=0", ...daemon])).toContain("debugger: true");
  expect(await stateAtExit(daemon, "--inspect=0")).toContain("debugger: true");
});

it("the example of shared state takes SIGUSR1, which SAM passes on, from the debugger", async () => {
  // Only the instance prints a line. It exits there, before it looks for a daemon.
  const exitAtFirstLine = preload("console.log = () => process.exit();");
  const example = join(root, "examples/shared-state/dist/main.js");
  expect(await stateAtExit([exitAtFirstLine, example])).toBe("debugger: false listeners: 1");
});

it("the libraries leave the signal to their caller", async () => {
  const libraries = ["embedded", "replica", "service", "sam"].map((name) =>
    join(root, "packages", name, "dist/index.js"),
  );
  const source = libraries.map((file) => `import ${JSON.stringify(file)};`).join("");
  expect(await stateAtExit(["--input-type=module", "-e", source])).toBe("debugger: false listeners: 0");
});
