import { spawnSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { getPriority } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, it } from "vitest";
import { DaemonProcess, READY, Sandbox } from "./daemon-process.ts";

/** A module hook that prints the nice value and real-time priority of the main thread when the bulk of the daemon is about to be loaded. */
const HOOKS = `import { readFileSync, writeSync } from "node:fs";
import { getPriority } from "node:os";
export function resolve(specifier, context, next) {
  if (specifier.endsWith("/run-daemon.js")) {
    const realtime = readFileSync("/proc/self/stat", "latin1").split(" ")[39];
    writeSync(2, \`loading at \${getPriority(process.pid)}, \${realtime}\\n\`);
  }
  return next(specifier, context);
}`;

describe.skipIf(process.getuid?.() !== 0).concurrent("the priority while the modules are loaded", () => {
  const inherited = getPriority();
  const realtimeAllowed = spawnSync("chrt", ["--rr", "99", "true"]).status === 0;

  it.for([
    ["is that of the file", "-f", "sched_rr: no\npriority: -19", -19, 0],
    [
      "is the lowest real-time priority by default",
      "-f",
      "move_to_root_cgroup: no",
      -20,
      realtimeAllowed ? 1 : 0,
    ],
    ["is not raised unless the file asks for it", "-f", "sched_rr: no", inherited, 0],
    ["is not raised for a test of the file", "-t", "", inherited, 0],
  ] as const)("%s", async ([, option, lines, nice, realtime], { onTestFinished }) => {
    const sandbox = new Sandbox();
    const { path, stateDirectory } = sandbox;
    sandbox.configure({
      system: `state_dir: ${stateDirectory}\nipc_socket_dir: ${path}\n${lines}`,
    });
    writeFileSync(join(path, "hooks.mjs"), HOOKS);
    writeFileSync(
      join(path, "register.mjs"),
      '(await import("node:module")).register("./hooks.mjs", import.meta.url);',
    );
    const NODE_OPTIONS = `--import ${pathToFileURL(join(path, "register.mjs"))}`;
    const daemon = new DaemonProcess([option, ...sandbox.args], { NODE_OPTIONS });
    onTestFinished(async () => {
      await daemon.kill("SIGKILL");
      sandbox.remove();
    });
    await daemon.logged(/loading at .*\n/);
    expect(daemon.errors.text).toContain(`loading at ${nice}, ${realtime}\n`);
    if (option === "-t") return;
    await daemon.logged(READY);
    const threads = readdirSync(`/proc/${daemon.pid}/task`);
    expect(new Set(threads.map((id) => getPriority(Number(id))))).toEqual(
      new Set([realtime > 0 ? inherited : nice]),
    );
  });
});
