import { randomBytes } from "node:crypto";
import { afterEach, describe, expect, it } from "vitest";
import { Program, removePrograms } from "./program.ts";

afterEach(removePrograms);

const RESTART = (intervalMs: number) =>
  `await sam.initialize({ intervalMs: ${intervalMs}, recovery: "restart" });`;
const REGISTER = "const { instanceId } = await sam.register();";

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
      "warnSignalSet(15)",
      "markFailed()",
    ];
    const probe = `const probe = async (status, ...left) => { const out = [];
      for (const [name, call] of Object.entries({ ${calls.map((call) => `"${call.split("(")[0]}": () => sam.${call}`).join(", ")} })) {
        if (left.includes(name)) continue;
        const result = await call().then(() => "ok", (error) => error.number); out.push(name + ":" + result); }
      say(status, out.join(" ")); };`;
    const run = new Program(`${probe}
      if (process.env.COROSYNC_SAM_INSTANCE === undefined) await probe("new", "initialize");
      await sam.initialize({ intervalMs: 500, recovery: "quit" });
      if (process.env.COROSYNC_SAM_INSTANCE === undefined) await probe("initialized", "register");
      await sam.register();
      await probe("registered", "start"); await sam.start();
      await probe("started", "stop"); await sam.finalize(); await probe("finalized");
      await sam.finalize().catch((error) => say(error.message)); process.exit(0);`);
    expect(await run.ended).toBe(0);
    const bad = (names: string) =>
      names
        .split(" ")
        .map((name) => `${name}:9`)
        .join(" ");
    expect(run.lines).toEqual([
      `new ${bad("register start stop hcSend hcCallbackRegister dataStore dataGetSize dataRestore warnSignalSet markFailed")}`,
      `initialized ${bad("initialize start stop hcSend hcCallbackRegister")} dataStore:ok dataGetSize:ok dataRestore:ok warnSignalSet:ok markFailed:9`,
      `registered ${bad("initialize register stop hcSend")} hcCallbackRegister:ok dataStore:ok dataGetSize:ok dataRestore:ok warnSignalSet:ok markFailed:7`,
      `started ${bad("initialize register start")} hcSend:ok hcCallbackRegister:9 dataStore:ok dataGetSize:ok dataRestore:ok warnSignalSet:ok markFailed:7`,
      `finalized ${bad("initialize register start stop hcSend hcCallbackRegister dataStore dataGetSize dataRestore warnSignalSet markFailed")}`,
      "sam finalize: CS_ERR_BAD_HANDLE",
    ]);
  });

  it("reject invalid intervals, policies and signals, and a callback without an interval", async () => {
    const run = new Program(`const number = (error) => error.number;
      const options = [{ intervalMs: -1, recovery: "quit" }, { intervalMs: 1.5, recovery: "quit" },
        { intervalMs: 0, recovery: "watchdog" }, { intervalMs: 2 ** 31, recovery: "quit" }, { intervalMs: 0, recovery: "quit", maxRestarts: -1 }];
      if (process.env.COROSYNC_SAM_INSTANCE === undefined)
        for (const one of options) say(await sam.initialize(one).catch(number));
      ${RESTART(0)} ${REGISTER}
      say(await sam.hcCallbackRegister(() => true).catch(number));
      say(await sam.warnSignalSet(65).catch(number), await sam.warnSignalSet("SIGNOT").catch(number));
      process.exit(0);`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual(["7", "7", "7", "7", "7", "7", "7 7"]);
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
      ${RESTART(0)} await sam.register().catch((error) => say("${secret}", error.message));`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual([`${secret} sam register: CS_ERR_LIBRARY`]);
  });
});
