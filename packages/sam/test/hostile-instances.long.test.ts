import { execFileSync } from "node:child_process";
import { constants } from "node:os";
import { afterEach, describe, expect, it } from "vitest";
import { type SuperviseOptions, type SupervisionEvent, supervise } from "../src/index.ts";
import { encodeCommand, MAX_STORED_BYTES } from "../src/protocol/commands.ts";
import { CHANNEL_FD } from "../src/supervisor/instance-process.ts";
import { childrenOf, gone, memoryOf, Program, removePrograms, writeProgram } from "./program.ts";
import { START, signalName } from "./supervision-harness.ts";

const { SIGKILL, SIGTERM } = constants.signals;

afterEach(removePrograms);

/** A statement that writes the command "start" to the channel. */
const SEND_START = `writeSync(${CHANNEL_FD}, Uint8Array.of(${START}));`;
const SUPERVISOR_EXIT_CODE = 3;
const SIGNAL_EXIT_BASE = 128;
/** How much memory a supervisor may use beyond its idle size, in MiB. */
const ROOM_MIB = 60;

/** Supervises a hostile program from a separate process, so that the supervisor's memory can be measured. */
function supervisorOf(source: string, options: string): Program {
  const program = writeProgram(source);
  // Only memory that is kept should count. Node lets over 60 MiB of discarded chunks pile up before it collects them.
  return new Program(
    `setInterval(() => gc({ type: "minor" }), 5).unref();
    const supervisor = await supervise(process.execPath, [${JSON.stringify(program)}],
      { ${options}, onEvent: (event) => { if (event.type !== "state") say(JSON.stringify(event)); } });
    const { failed, restarts, exitCode } = await supervisor.outcome;
    say("failed", failed, "restarts", restarts, "exitCode", exitCode);
    process.exit(${SUPERVISOR_EXIT_CODE});`,
    "--expose-gc",
  );
}

/** Runs a program under a supervisor of this process. */
async function underSupervision(source: string, options: Partial<SuperviseOptions>) {
  const events: SupervisionEvent[] = [];
  const supervisor = await supervise(process.execPath, [writeProgram(source)], {
    intervalMs: 0,
    recovery: "quit",
    onEvent: (event) => events.push(event),
    ...options,
  });
  const outcome = await supervisor.outcome;
  const signals = events.flatMap((event) =>
    event.type === "signal" ? [`${signalName(event.signal)} ${event.reason}`] : [],
  );
  return { outcome, signals, supervisor };
}

describe("the supervisor survives an instance that", () => {
  it("floods its channel with garbage: memory stays bounded, and the health checks fail", async () => {
    const run = supervisorOf(
      `const garbage = new Uint8Array(65_536).fill(0xee);
       process.on("SIGTERM", () => {});
       ${SEND_START} for (;;) writeSync(${CHANNEL_FD}, garbage);`,
      `intervalMs: 1500, recovery: "restart", maxRestarts: 1`,
    );
    await run.waitForLog(/"instance"/);
    const atRest = memoryOf(run.pid);
    let most = 0;
    const watch = setInterval(() => {
      // A supervisor that has just exited has no size, which compares as false.
      const size = childrenOf(run.pid).length > 0 ? memoryOf(run.pid) : 0;
      if (size > most) most = size;
    }, 100);
    expect(await run.ended).toBe(SUPERVISOR_EXIT_CODE);
    clearInterval(watch);
    expect(most - atRest).toBeLessThan(ROOM_MIB);
    expect(run.lines.at(-1)).toBe("failed true restarts 1 exitCode 137");
    expect(run.lines.filter((line) => /"signal".*missed health check/.test(line))).toHaveLength(2);
  });

  it("floods commands and reads no replies: reading stops, and memory stays bounded", async () => {
    const command = encodeCommand.setWarnSignal(SIGTERM);
    const run = supervisorOf(
      `const ask = new Uint8Array(50_000);
        for (let at = 0; at < ask.length; at += ${command.length}) ask.set([${command}], at);
       process.on("SIGTERM", () => {});
       ${SEND_START} for (;;) writeSync(${CHANNEL_FD}, ask);`,
      `intervalMs: 1500, recovery: "quit"`,
    );
    await run.waitForLog(/"instance"/);
    const atRest = memoryOf(run.pid);
    await run.waitForLog(/missed health check/);
    expect(memoryOf(run.pid) - atRest).toBeLessThan(ROOM_MIB);
    expect(await run.ended).toBe(SUPERVISOR_EXIT_CODE);
    expect(run.lines.at(-1)).toBe("failed true restarts 0 exitCode 137");
  });

  it("announces more data than it sends, and dies", async () => {
    const header = encodeCommand.storeData(MAX_STORED_BYTES);
    const { outcome, supervisor } = await underSupervision(
      `writeSync(${CHANNEL_FD}, Uint8Array.of(${START}, ${header}, 1, 2, 3));
        process.exit(6);`,
      {},
    );
    expect(outcome).toMatchObject({ failed: true, exitCode: 6 });
    expect(supervisor.storedData).toHaveLength(0);
  });

  it("closes the channel after starting: it is warned, then killed", async () => {
    const { outcome, signals } = await underSupervision(
      `process.on("SIGTERM", () => {});
        ${SEND_START} closeSync(${CHANNEL_FD});
        await sleep(100_000);`,
      { killAfterMs: 200 },
    );
    expect(signals).toEqual(["SIGTERM channel closed", "SIGKILL warning ignored"]);
    expect(outcome).toMatchObject({ failed: true, exit: { code: null, signal: SIGKILL }, exitCode: 137 });
  });

  it("closes the channel before starting: it may run unsupervised", async () => {
    const { outcome, signals } = await underSupervision(
      `closeSync(${CHANNEL_FD});
      await sleep(300);
      process.exit(8);`,
      {
        intervalMs: 100,
      },
    );
    expect(signals).toEqual([]);
    expect(outcome).toMatchObject({ failed: false, exitCode: 8 });
  });

  it("runs out of memory", async () => {
    const run = new Program(
      `await sam.initialize({ intervalMs: 0, recovery: "restart" });
       const { instanceId } = await sam.register();
       await sam.start();
       if (instanceId === 2) { await sam.stop(); say("back"); process.exit(0); }
       const hoard = [];
       for (;;) hoard.push(new Array(10_000).fill(hoard.length));`,
      "--max-old-space-size=24",
    );
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual(["back"]);
    expect(run.stderr).toContain("heap out of memory");
  });

  it("is killed or crashes, in any way", async () => {
    for (const signal of ["SIGKILL", "SIGSEGV", "SIGABRT", "SIGTERM", "SIGBUS"]) {
      const { outcome } = await underSupervision(
        `${SEND_START} process.kill(process.pid, "${signal}");
          await sleep(100_000);`,
        {},
      );
      expect(outcome.exitCode).toBeGreaterThan(SIGNAL_EXIT_BASE);
      expect(outcome.failed).toBe(true);
    }
  });

  it("leaves behind a process that keeps the channel open", async () => {
    // The instance sends "start", and then stores the pid of the process that it leaves running.
    const header = encodeCommand.storeData(Uint32Array.BYTES_PER_ELEMENT);
    const { outcome, supervisor } = await underSupervision(
      `const { spawn } = await import("node:child_process");
       const left = spawn("sleep", ["100"], { stdio: ["ignore", "ignore", "ignore", ${CHANNEL_FD}], detached: true });
       await sleep(50);
       const pid = new Uint8Array(Uint32Array.of(left.pid).buffer);
       writeSync(${CHANNEL_FD}, Uint8Array.of(${START}, ${header}, ...pid));
       process.exit(2);`,
      {},
    );
    expect(outcome).toMatchObject({ failed: true, exitCode: 2 });
    // The data that the instance wrote before it exited has been read.
    const left = Buffer.from(supervisor.storedData).readUInt32LE();
    process.kill(left, "SIGKILL");
    await gone(left);
  });

  it("stops itself: SIGKILL still ends it", async () => {
    const { outcome, signals } = await underSupervision(
      `${SEND_START} process.kill(process.pid, "SIGSTOP");
        await sleep(100_000);`,
      { intervalMs: 200 },
    );
    expect(signals).toEqual(["SIGTERM missed health check", "SIGKILL warning ignored"]);
    expect(outcome.exit).toEqual({ code: null, signal: SIGKILL });
  });

  it("exhausted the file descriptors: the spawn is retried until it succeeds", async () => {
    // A limit leaves the supervisor without free descriptors until instance 2 has failed to start.
    const run = supervisorOf(
      `process.exit(1);`,
      `intervalMs: 0, recovery: "restart", program: "plain",
      maxRestarts: 3, restartDelayMs: 1_000, probe: "lines"`,
    );
    const limit = (files: string) => execFileSync("prlimit", ["--pid", String(run.pid), `--nofile=${files}`]);
    await run.waitForLog(/"exit"/);
    limit("3:");
    await run.waitForLog(/"spawn failed".*"EMFILE"/);
    limit("1024:");
    expect(await run.ended).toBe(SUPERVISOR_EXIT_CODE);
    expect(run.lines.at(-1)).toBe("failed true restarts 3 exitCode 1");
  });

  it("cannot be started", async () => {
    const supervisor = await supervise("/nonexistent/program", [], { intervalMs: 0, recovery: "restart" });
    const outcome = await supervisor.outcome;
    expect(outcome).toMatchObject({ failed: false, exit: null, restarts: 0, exitCode: 1 });
    expect(outcome.spawnError).toMatchObject({ code: "ENOENT" });
  });
});
