import { waitFor } from "@corosync/lab-process";
import { afterEach, expect, it, onTestFinished } from "vitest";
import {
  initializeWithRestart,
  Program,
  processFields,
  REGISTER,
  removePrograms,
  writeProgram,
} from "./program.ts";

afterEach(removePrograms);

/** A test that waited for this SIGKILL would time out. */
const PATIENT = "killAfterMs: 1_000_000";
const READY = `say("ready", process.ppid, process.pid); await sleep(200_000);`;
/** Reports its warnings, and takes until SIGWINCH to save. The supervisor passes that signal to the whole group. */
const SERVER = `for (const name of ["SIGTERM", "SIGINT"]) process.on(name, () => say(name));
  process.on("SIGWINCH", () => { say("saved"); process.exit(); }); ${READY}`;

const node = (source: string) => `${process.execPath} ${writeProgram(source)}`;

async function behindShell(script: string, options = PATIENT) {
  const run = new Program(`const { outcome } = await supervise("sh", ["-c", ${JSON.stringify(script)}], {
      program: "plain", intervalMs: 0, recovery: "restart", onEvent: ({ type }) => console.error(type), ${options} });
    await outcome;
    say("ended");
    process.exit();`);
  const [, shell, child] = (await run.waitForLog(/^ready/)).split(" ");
  return { run, shell: Number(shell), child: Number(child) };
}

it.for(["SIGTERM", "SIGINT"] as const)(
  "after %s, a child gets one signal and time to save",
  async (signal) => {
    const { run } = await behindShell(`${node(SERVER)} & wait`);
    run.signal(signal);
    await run.errors.waitFor(/exit/);
    await run.waitForLog(/^SIG/);
    run.signal("SIGWINCH");
    await run.ended;
    expect(run.lines.slice(1)).toEqual([signal, "saved", "ended"]);
  },
);

it("warns a child that ignores Ctrl-C with SIGTERM", async () => {
  const { run } = await behindShell("(echo ready; exec sleep 1000) & wait");
  run.signal("SIGINT");
  expect(await run.ended).toBe(0);
});

it("continues a stopped child, so that it can handle its warning", async () => {
  const { run, child } = await behindShell(
    `${node(`process.on("SIGTERM", () => process.exit()); ${READY}`)} & wait`,
  );
  process.kill(child, "SIGSTOP");
  await waitFor(() => processFields(child)?.state === "T");
  run.signal("SIGTERM");
  expect(await run.ended).toBe(0);
});

it("kills a child that ignores its warning before the next instance starts", async () => {
  const script = "trap '' TERM; sleep 200 & trap - TERM; echo ready $$ $!; wait";
  const { run, shell, child } = await behindShell(script, "killAfterMs: 200");
  process.kill(shell, "SIGKILL");
  await run.waitForLog(/^ready/, { from: 1 });
  expect(processFields(child)?.state ?? "Z").toBe("Z");
  await run.kill("SIGTERM");
});

it("does not wait for a zombie that nobody reaps", async () => {
  // The zombie's parent leaves the group, and stands in for a container's init.
  const { run, child } = await behindShell(
    `(sleep 200 & exec setsid sh -c 'echo ready $PPID $$; exec sleep 1000 >&- 2>&-') & wait`,
  );
  onTestFinished(() => void process.kill(child, "SIGKILL"));
  run.signal("SIGTERM");
  expect(await run.ended).toBe(0);
});

it("lets a program behind a shell store data for the next instance", async () => {
  const program = node(`${initializeWithRestart(0)} ${REGISTER}
    if (instanceId > 1) { say(text(await sam.dataRestore())); process.exit(); }
    process.on("SIGTERM", async () => { await sam.stop(); await sam.dataStore(bytes("last words")); process.exit(); });
    await sam.start(); ${READY}`);
  const { run, shell } = await behindShell(`${program}; true`, `${PATIENT}, program: "sam"`);
  process.kill(shell, "SIGKILL");
  await run.ended;
  expect(run.lines.slice(1)).toEqual(["last words", "ended"]);
});
