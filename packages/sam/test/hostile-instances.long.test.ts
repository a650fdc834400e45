import { execFileSync } from "node:child_process";
import { afterEach, describe, expect, it } from "vitest";
import { type SuperviseOptions, type SupervisionEvent, supervise } from "../src/index.ts";
import { childrenOf, gone, memoryOf, Program, removePrograms, writeProgram } from "./program.ts";

afterEach(removePrograms);

/** Writes the command "start" to the channel, which is descriptor 3. */
const SEND_START = "writeSync(3, Uint8Array.of(0));";
/** How much memory a supervisor may use beyond its idle size, in MiB. */
const ROOM_MIB = 60;

/** Supervises a hostile program from a separate process, so that the supervisor's memory can be measured. */
function supervisorOf(source: string, options: string): Program {
  const program = writeProgram(source);
  return new Program(`const supervisor = await supervise(process.execPath, [${JSON.stringify(program)}],
      { ${options}, onEvent: (event) => { if (event.type !== "state") say(JSON.stringify(event)); } });
    const { failed, restarts, exitCode } = await supervisor.outcome;
    say("outcome", failed, restarts, exitCode);
    process.exit(3);`);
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
    event.type === "signal" ? [`${event.signal} ${event.reason}`] : [],
  );
  return { outcome, signals, supervisor };
}

describe("the supervisor survives an instance that", () => {
  it("floods its channel with garbage: memory stays bounded, and the health checks fail", async () => {
    const run = supervisorOf(
      `const garbage = new Uint8Array(1 << 16).fill(0xee);
       process.on("SIGTERM", () => {});
       ${SEND_START} for (;;) writeSync(3, garbage);`,
      `intervalMs: 1500, recovery: "restart", maxRestarts: 1`,
    );
    await run.waitForLog(/"instance"/);
    const atRest = memoryOf(run.pid);
    let most = 0;
    const watch = setInterval(() => {
      most = Math.max(most, childrenOf(run.pid).length > 0 ? memoryOf(run.pid) : 0);
    }, 100);
    expect(await run.ended).toBe(3);
    clearInterval(watch);
    expect(most - atRest).toBeLessThan(ROOM_MIB);
    expect(run.lines.at(-1)).toBe("outcome true 1 0");
    expect(run.lines.filter((line) => line.includes("missed health check"))).toHaveLength(2);
  });

  it("floods commands and reads no replies: reading stops, and memory stays bounded", async () => {
    // Each group of five bytes is the command "set the warning signal to 15", which gets a reply.
    const run = supervisorOf(
      `const ask = new Uint8Array(50_000);
        for (let at = 0; at < ask.length; at += 5) ask.set([4, 15, 0, 0, 0], at);
       process.on("SIGTERM", () => {});
       ${SEND_START} for (;;) writeSync(3, ask);`,
      `intervalMs: 1500, recovery: "quit"`,
    );
    await run.waitForLog(/"instance"/);
    const atRest = memoryOf(run.pid);
    await run.waitForLog(/missed health check/);
    expect(memoryOf(run.pid) - atRest).toBeLessThan(ROOM_MIB);
    expect(await run.ended).toBe(3);
    expect(run.lines.at(-1)).toBe("outcome true 0 0");
  });

  it("announces more data than it sends, and dies", async () => {
    // The bytes are "start", then "store data" with a size of 64 MiB, and only three bytes of that data.
    const { outcome, supervisor } = await underSupervision(
      `writeSync(3, Uint8Array.of(0, 3, 0, 0, 0, 4, 0, 0, 0, 0, 1, 2, 3));
        process.exit(6);`,
      {},
    );
    expect(outcome).toMatchObject({ failed: true, exitCode: 6 });
    expect(supervisor.storedData).toHaveLength(0);
  });

  it("closes the channel after starting: it is warned, then killed", async () => {
    const { outcome, signals } = await underSupervision(
      `process.on("SIGTERM", () => {});
        ${SEND_START} closeSync(3);
        await sleep(100_000);`,
      { killAfterMs: 200 },
    );
    expect(signals).toEqual(["15 channel closed", "9 warning ignored"]);
    expect(outcome).toMatchObject({ failed: true, exit: { code: null, signal: 9 }, exitCode: 0 });
  });

  it("closes the channel before starting: it may run unsupervised", async () => {
    const { outcome, signals } = await underSupervision(
      `closeSync(3);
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
        { signalExitCode: true },
      );
      expect(outcome.exitCode).toBeGreaterThan(128);
      expect(outcome.failed).toBe(true);
    }
  });

  it("leaves behind a process that keeps the channel open", async () => {
    // The instance sends "start", and then stores the pid of the process that it leaves behind, in four bytes.
    const { outcome, supervisor } = await underSupervision(
      `const { spawn } = await import("node:child_process");
       const left = spawn("sleep", ["100"], { stdio: ["ignore", "ignore", "ignore", 3], detached: true });
       await sleep(50);
       const size = new Uint8Array(9);
       size[0] = 3;
       size[1] = 4;
       writeSync(3, Uint8Array.of(0, ...size, ...new Uint8Array(new Uint32Array([left.pid]).buffer)));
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
    expect(signals).toEqual(["15 missed health check", "9 warning ignored"]);
    expect(outcome.exit).toEqual({ code: null, signal: 9 });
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
    expect(await run.ended).toBe(3);
    expect(run.lines.at(-1)).toBe("outcome true 3 1");
  });

  it("cannot be started", async () => {
    const supervisor = await supervise("/nonexistent/program", [], { intervalMs: 0, recovery: "restart" });
    const outcome = await supervisor.outcome;
    expect(outcome).toMatchObject({ failed: false, exit: null, restarts: 0 });
    expect(outcome.spawnError).toMatchObject({ code: "ENOENT" });
  });
});
