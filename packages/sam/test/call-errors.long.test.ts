import { randomBytes } from "node:crypto";
import { constants } from "node:os";
import { afterEach, describe, expect, it } from "vitest";
import { NO_TIME_LIMIT } from "../src/supervision/supervision-environment.ts";
import { initializeWithRestart, Program, REGISTER, removePrograms } from "./program.ts";

afterEach(removePrograms);

describe("calls in the wrong state or with invalid arguments (spec services 10.2)", () => {
  it("fail with C's errors in each state", async () => {
    const callsByName = `
      initialize: () => sam.initialize({ intervalMs: 0, recovery: "quit" }),
      register: () => sam.register(),
      start: () => sam.start(),
      stop: () => sam.stop(),
      hcSend: () => sam.hcSend(),
      hcCallbackRegister: () => sam.hcCallbackRegister(() => true),
      dataStore: () => sam.dataStore(bytes("x")),
      dataGetSize: () => sam.dataGetSize(),
      dataRestore: () => sam.dataRestore(),
      warnSignalSet: () => sam.warnSignalSet(${constants.signals.SIGTERM}),
      markFailed: () => sam.markFailed()`;
    const probe = `const probe = async (status, skipped) => {
        const results = {};
        for (const [name, call] of Object.entries({ ${callsByName} })) {
          if (name === skipped) continue;
          results[name] = await call().then(() => "ok", (error) => error.code);
        }
        say(JSON.stringify({ status, ...results }));
      };`;
    const run = new Program(`${probe}
      if (process.env.COROSYNC_SAM_INSTANCE === undefined) await probe("new", "initialize");
      await sam.initialize({ intervalMs: 500, recovery: "quit" });
      if (process.env.COROSYNC_SAM_INSTANCE === undefined) await probe("initialized", "register");
      await sam.register();
      await probe("registered", "start");
      await sam.start();
      await probe("started", "stop");
      await sam.finalize();
      await probe("finalized");
      await sam.finalize().catch((error) => say(JSON.stringify(error.message)));
      process.exit(0);`);
    expect(await run.ended).toBe(0);
    const refused = (...names: string[]) =>
      Object.fromEntries(names.map((name) => [name, "CS_ERR_BAD_HANDLE"]));
    const accepted = (...names: string[]) => Object.fromEntries(names.map((name) => [name, "ok"]));
    const healthCalls = ["start", "stop", "hcSend", "hcCallbackRegister"];
    const settingCalls = ["dataStore", "dataGetSize", "dataRestore", "warnSignalSet"];
    const reports = run.lines.map((line) => JSON.parse(line));
    expect(reports).toEqual([
      { status: "new", ...refused("register", ...healthCalls, ...settingCalls, "markFailed") },
      {
        status: "initialized",
        ...refused("initialize", ...healthCalls, "markFailed"),
        ...accepted(...settingCalls),
      },
      {
        status: "registered",
        ...refused("initialize", "register", "stop", "hcSend"),
        ...accepted("hcCallbackRegister", ...settingCalls),
        markFailed: "CS_ERR_INVALID_PARAM",
      },
      {
        status: "started",
        ...refused("initialize", "register", "start", "hcCallbackRegister"),
        ...accepted("hcSend", ...settingCalls),
        markFailed: "CS_ERR_INVALID_PARAM",
      },
      {
        status: "finalized",
        ...refused("initialize", "register", ...healthCalls, ...settingCalls, "markFailed"),
      },
      "sam finalize: CS_ERR_BAD_HANDLE",
    ]);
  });

  it("register refuses a call while an earlier one is pending, so that the application runs once", async () => {
    const run = new Program(`await sam.initialize({ intervalMs: 0, recovery: "quit" });
      const first = sam.register();
      await sam.register().catch((error) => say(error.code));
      say("stored", await sam.dataGetSize());
      say("instance", (await first).instanceId);
      process.exit(0);`);
    expect(await run.ended).toBe(0);
    const inEachProcess = ["CS_ERR_BAD_HANDLE", "stored 0"];
    expect(run.lines).toEqual([...inEachProcess, ...inEachProcess, "instance 1"]);
  });

  it("register does not undo a finalize that was called while it was pending", async () => {
    const run = new Program(`await sam.initialize({ intervalMs: 0, recovery: "quit" });
      const isInstance = process.env.COROSYNC_SAM_INSTANCE !== undefined;
      const registered = sam.register().catch((error) => say(error.message));
      if (isInstance) await sam.finalize();
      await registered;
      await sam.start().catch((error) => say(error.message));
      process.exit(0);`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual(["sam register: CS_ERR_BAD_HANDLE", "sam start: CS_ERR_BAD_HANDLE"]);
  });

  it("register can be called again after it has failed", async () => {
    const run = new Program(`process.env.COROSYNC_SOCKET_DIR = "/nonexistent";
      await sam.initialize({ intervalMs: 0, recovery: "quit", cmap: true });
      for (let i = 0; i < 2; i++) await sam.register().catch((error) => say(error.code));`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual(["CS_ERR_NOT_EXIST", "CS_ERR_NOT_EXIST"]);
  });

  it("initialize rejects invalid options", async () => {
    const invalid = [
      { intervalMs: -1 },
      { intervalMs: 1.5 },
      { intervalMs: 2 ** 31 },
      { recovery: "watchdog" },
      { maxRestarts: -1 },
    ];
    const run = new Program(`for (const options of ${JSON.stringify(invalid)})
      await sam.initialize({ intervalMs: 0, recovery: "quit", ...options }).catch((error) => say(error.code));`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual(invalid.map(() => "CS_ERR_INVALID_PARAM"));
  });

  it.each([
    { what: "a callback without an interval", call: "hcCallbackRegister(() => true)" },
    { what: "an invalid signal number", call: "warnSignalSet(65)" },
    { what: "an unknown signal name", call: "warnSignalSet('SIGNOT')" },
  ])("reject $what", async ({ call }) => {
    const run = new Program(`${initializeWithRestart(NO_TIME_LIMIT)} ${REGISTER}
      await sam.${call}.catch((error) => say(error.code));`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual(["CS_ERR_INVALID_PARAM"]);
  });

  it("need the daemon only when the policy requires it", async () => {
    const run = new Program(`process.env.COROSYNC_SOCKET_DIR = "/nonexistent";
      const name = (error) => error.message.split(".")[0];
      if (process.env.COROSYNC_SAM_INSTANCE === undefined)
        say(await sam.initialize({ intervalMs: 0, recovery: "quit", quorum: true }).catch(name));
      await sam.initialize({ intervalMs: 0, recovery: "quit", cmap: true });
      say(await sam.register().catch(name));`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual(["connect to quorum: CS_ERR_NOT_EXIST", "connect to cmap: CS_ERR_NOT_EXIST"]);
  });

  it("fail in a process that has instance variables but no supervisor", async () => {
    const secret = randomBytes(4).toString("hex");
    const run = new Program(`Object.assign(process.env, { COROSYNC_SAM_INSTANCE: "1", COROSYNC_SAM_FD: "0",
        COROSYNC_SAM_POLICY: "1", COROSYNC_SAM_INTERVAL: "0", COROSYNC_SAM_ON_DEMAND: "0" });
      ${initializeWithRestart(NO_TIME_LIMIT)} await sam.register().catch((error) => say("${secret}", error.message));`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual([`${secret} sam register: CS_ERR_LIBRARY`]);
  });
});
