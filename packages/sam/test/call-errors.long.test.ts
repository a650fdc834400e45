import { randomBytes } from "node:crypto";
import { constants } from "node:os";
import { afterEach, describe, expect, it } from "vitest";
import { NO_TIME_LIMIT } from "../src/supervision/supervision-environment.ts";
import { initializeWithRestart, Program, REGISTER, removePrograms } from "./program.ts";

afterEach(removePrograms);

describe("calls in the wrong state or with invalid arguments (spec services 10.2)", () => {
  it("fail with C's errors in each state", async () => {
    const calls = [
      "initialize({ intervalMs: 0, recovery: 'quit' })",
      "register()",
      "start()",
      "stop()",
      "hcSend()",
      "hcCallbackRegister(() => true)",
      "dataStore(bytes('x'))",
      "dataGetSize()",
      "dataRestore()",
      `warnSignalSet(${constants.signals.SIGTERM})`,
      "markFailed()",
    ];
    const callsByName = calls.map((call) => `"${call.split("(")[0]}": () => sam.${call}`).join(", ");
    const probe = `const probe = async (status, ...left) => { const out = [];
      for (const [name, call] of Object.entries({ ${callsByName} })) {
        if (left.includes(name)) continue;
        const result = await call().then(() => "ok", (error) => error.code);
        out.push(name + ":" + result);
        }
      say(status, out.join(" "));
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
      await sam.finalize().catch((error) => say(error.message));
      process.exit(0);`);
    expect(await run.ended).toBe(0);
    const bad = (names: string) =>
      names
        .split(" ")
        .map((name) => `${name}:CS_ERR_BAD_HANDLE`)
        .join(" ");
    expect(run.lines).toEqual([
      `new ${bad("register start stop hcSend hcCallbackRegister dataStore dataGetSize dataRestore warnSignalSet markFailed")}`,
      `initialized ${bad("initialize start stop hcSend hcCallbackRegister")} dataStore:ok dataGetSize:ok dataRestore:ok warnSignalSet:ok markFailed:CS_ERR_BAD_HANDLE`,
      `registered ${bad("initialize register stop hcSend")} hcCallbackRegister:ok dataStore:ok dataGetSize:ok dataRestore:ok warnSignalSet:ok markFailed:CS_ERR_INVALID_PARAM`,
      `started ${bad("initialize register start")} hcSend:ok hcCallbackRegister:CS_ERR_BAD_HANDLE dataStore:ok dataGetSize:ok dataRestore:ok warnSignalSet:ok markFailed:CS_ERR_INVALID_PARAM`,
      `finalized ${bad("initialize register start stop hcSend hcCallbackRegister dataStore dataGetSize dataRestore warnSignalSet markFailed")}`,
      "sam finalize: CS_ERR_BAD_HANDLE",
    ]);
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
