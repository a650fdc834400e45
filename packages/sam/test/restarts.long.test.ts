import { afterEach, expect, it } from "vitest";
import { gone, initializeWithRestart, Program, REGISTER, removePrograms, SECOND_ENDS } from "./program.ts";

afterEach(removePrograms);

const PLAIN = `program: "plain", recovery: "restart"`;

it("restarts an instance that fails before start with a growing delay, and logs each failure", async () => {
  const run = new Program(`await sam.initialize({ intervalMs: 0, recovery: "restart", maxRestarts: 3 });
    ${REGISTER}
    if (instanceId === 1) await sam.start();
    if (instanceId === 3) process.kill(process.pid, "SIGKILL");
    process.exit(instanceId);`);
  expect(await run.ended).toBe(4);
  expect(run.errors.lines).toEqual([
    "sam: instance 1 failed (exited with 1); restarting in 0 ms",
    "sam: instance 2 failed (exited with 2 before a successful call to start); restarting in 100 ms",
    "sam: instance 3 failed (ended by SIGKILL before a successful call to start); restarting in 200 ms",
    "sam: instance 4 failed (exited with 4 before a successful call to start); giving up",
  ]);
});

it("leaves the reporting to onEvent", async () => {
  const run =
    new Program(`const onEvent = (event) => event.type === "restart" && say(event.reason, event.delayMs);
    await sam.initialize({ intervalMs: 20, recovery: "restart", restartDelayMs: 5, onEvent });
    ${REGISTER} ${SECOND_ENDS}
    await sam.start();
    await sleep(100_000);`);
  expect(await run.ended).toBe(0);
  expect(run.lines[0]).toBe("missed health check 5");
  expect(run.stderr).toBe("");
});

it("starts no instance after onEvent has ended the supervision", async () => {
  const run = new Program(`const onEvent = ({ type }) => type === "restart" && supervisor.terminate();
    const supervisor = await supervise("echo", ["up"], { ${PLAIN}, intervalMs: 0, onEvent });`);
  expect(await run.ended).toBe(0);
  expect(run.lines).toEqual(["up"]);
});

it("logs a probe's exception once for each failure", async () => {
  const run = new Program(`const probe = () => Promise.reject("unwell");
    await supervise("sleep", ["100"], { ${PLAIN}, intervalMs: 100, maxRestarts: 0, probe });`);
  await run.ended;
  expect(run.errors.lines).toEqual([
    "sam: the health check threw 'unwell'",
    "sam: instance 1 failed (missed health check); giving up",
  ]);
});

it("keeps restarting when standard error is closed", async () => {
  const run = new Program(`await supervise("echo", ["up"], { ${PLAIN}, intervalMs: 0, maxRestarts: 2 });`);
  run.child.stderr!.destroy();
  expect(await run.ended).toBe(0);
  expect(run.lines).toEqual(["up", "up", "up"]);
});

it("ends an instance's children with it", async () => {
  const run = new Program(`import { spawn } from "node:child_process";
    ${initializeWithRestart(0)} ${REGISTER}
    await sam.start();
    if (instanceId > 1) await sleep(200_000);
    say(spawn("sleep", ["200"], { stdio: "ignore" }).pid);
    process.exit(1);`);
  await gone(Number(await run.waitForLog(/^\d+$/)));
  expect(run.running).toBe(true);
});
