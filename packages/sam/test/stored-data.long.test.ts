import { afterEach, describe, expect, it } from "vitest";
import { NO_TIME_LIMIT } from "../src/supervision/supervision-environment.ts";
import { initializeWithRestart, Program, REGISTER, removePrograms } from "./program.ts";

afterEach(removePrograms);

describe("stored data (spec services 10.2)", () => {
  const SUM = `const { createHash } = await import("node:crypto");
    const sum = (data) => createHash("sha256").update(data).digest("hex");`;

  it("survive a crash of the instance byte for byte, up to the limit", async () => {
    const run = new Program(`${SUM} ${initializeWithRestart(NO_TIME_LIMIT)} ${REGISTER}
      const sizes = [11, 65_537, 3_000_001, MAX_STORED_BYTES];
      const restored = await sam.dataRestore();
      if (instanceId > 1) say(restored.length, await sam.dataGetSize(), sum(restored));
      if (instanceId > sizes.length) process.exit(0);
      const data = new Uint8Array(sizes[instanceId - 1]);
      for (let at = 0; at < data.length; at++) {
        const block = Math.floor(at / 256);
        data[at] = (at * 31 + instanceId + block) % 256;
      }
      await sam.start();
      await sam.dataStore(data);
      say(data.length, data.length, sum(data));
      process.kill(process.pid, "SIGKILL");`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toHaveLength(8);
    for (let stored = 0; stored < 8; stored += 2) expect(run.lines[stored + 1]).toBe(run.lines[stored]);
  });

  it("above the limit are refused, and the stored data is kept", async () => {
    const run = new Program(`${initializeWithRestart(NO_TIME_LIMIT)} ${REGISTER}
      if (instanceId === 2) { say(text(await sam.dataRestore())); process.exit(0); }
      await sam.start();
      await sam.dataStore(bytes("before"));
      await sam.dataStore(new Uint8Array(MAX_STORED_BYTES + 1)).catch((error) => say(error.message));
      say(text(await sam.dataRestore()));
      process.exit(1);`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual([
      expect.stringMatching(/^sam data store: CS_ERR_TOO_BIG\. .* the limit is 67108864 bytes/),
      "before",
      "before",
    ]);
  });

  it.each([
    { what: "can be stored before register", change: "", restored: "[first]" },
    { what: "are deleted with null", change: "await sam.dataStore(null);", restored: "[]" },
    {
      what: "are copied when they are stored",
      change: `const data = bytes("kept");
  await sam.dataStore(data);
  data.fill(0);`,
      restored: "[kept]",
    },
    {
      what: "are copied when they are restored",
      change: "(await sam.dataRestore()).fill(0);",
      restored: "[first]",
    },
  ])("$what", async ({ change, restored }) => {
    const run = new Program(`${initializeWithRestart(NO_TIME_LIMIT)}
      await sam.dataStore(bytes("first"));
      ${REGISTER}
      if (instanceId === 1) {
        await sam.start();
        ${change}
      }
      say("[" + text(await sam.dataRestore()) + "]");
      process.exit(0);`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual([restored, restored]);
  });

  it("and other concurrent commands each get a reply", async () => {
    const run = new Program(`${initializeWithRestart(NO_TIME_LIMIT)} ${REGISTER}
      const stored = Array.from({ length: 50 }, (_, i) => sam.dataStore(bytes("n" + i)));
      const others = Array.from({ length: 50 }, (_, i) => i % 2 ? sam.warnSignalSet(i) : sam.dataGetSize());
      await Promise.all([...stored, ...others]);
      say(text(await sam.dataRestore()));
      process.exit(0);`);
    expect(await run.ended).toBe(0);
    expect(run.lines).toEqual(["n49"]);
  });
});
