import { readFileSync } from "node:fs";
import { constants } from "node:os";
import * as fc from "fast-check";
import { assert, describe, expect, it } from "vitest";
import { commandReader, encodeCommand, MAX_STORED_BYTES } from "../src/protocol/commands.ts";
import { encodeReply, NO_ERROR, replyReader } from "../src/protocol/replies.ts";
import { policyNumber, policyOfNumber } from "../src/recovery-policy.ts";
import { DATA, OK, policyOf, SupervisionHarness } from "./supervision-harness.ts";

const { SIGKILL, SIGTERM, SIGUSR1 } = constants.signals;
const CS_ERR_NOT_EXIST = 12;
const UNKNOWN_FRAME_TYPE = 9;

interface Vectors {
  readonly cases: readonly {
    readonly name: string;
    readonly c2p: readonly string[];
    readonly p2c: readonly string[];
  }[];
  readonly timelines: readonly {
    readonly policy: string;
    readonly events: readonly [ms: number | string, what: string][];
  }[];
}

const vectors: Vectors = JSON.parse(readFileSync(new URL("vectors/sam.json", import.meta.url), "utf8"));
const hex = (...parts: readonly Uint8Array[]) => Buffer.concat(parts).toString("hex");

/** Parses the chunks and returns the commands as text. */
function readCommands(chunks: readonly Uint8Array[]): string[] {
  const calls: string[] = [];
  const reader = commandReader({
    start: () => calls.push("start"),
    stop: () => calls.push("stop"),
    heartbeat: () => calls.push("heartbeat"),
    storeData: (data) => calls.push(`store ${data === null ? null : hex(data)}`),
    setWarnSignal: (signal) => calls.push(`warn ${signal}`),
    markFailed: () => calls.push("failed"),
  });
  for (const chunk of chunks) reader.push(chunk);
  return calls;
}

describe("bytes recorded from libsam (spec services 10.3)", () => {
  /** The policy with which each case was recorded, in the order of the cases. */
  const policies = [
    policyOf("restart"),
    policyOf("restart", "cmap"),
    policyOf("restart", "quorum", "cmap"),
    policyOf("restart"),
    policyOf("restart"),
    policyOf("restart", "cmap"),
  ];
  const cases = vectors.cases.map((one, index) => ({ ...one, policy: policies[index]! }));
  it.each(cases)("$name", async (one) => {
    const run = new SupervisionHarness({ policy: one.policy });
    for (const part of one.c2p) await run.write(...Buffer.from(part, "hex"));
    // We reply once to each command, whereas C replies twice to a start with both quorum and cmap.
    const { quorum, cmap } = one.policy;
    const expected = quorum && cmap ? one.c2p.map(() => OK) : one.p2c;
    expect(run.answerHex).toBe(expected.join(""));
  });

  it("match what our instances write", () => {
    const data = new TextEncoder().encode("hello-world");
    const written = [
      [encodeCommand.start(), encodeCommand.heartbeat()],
      [encodeCommand.start(), encodeCommand.stop()],
      [encodeCommand.start(), encodeCommand.stop(), encodeCommand.start()],
      [encodeCommand.setWarnSignal(SIGUSR1)],
      [encodeCommand.storeData(data.length), data],
      [encodeCommand.markFailed()],
    ];
    expect(written.map((parts) => hex(...parts))).toEqual(vectors.cases.map(({ c2p }) => c2p.join("")));
  });

  it("match the timing of C's warning and kill", async () => {
    // The times were recorded with a real clock: 505, 1006, 1508, 2010.
    const [_start, ...events] = vectors.timelines[0]!.events;
    const recorded = events.map(([ms]) => ms).filter((ms) => typeof ms === "number");
    const run = new SupervisionHarness({ policy: policyOf("restart"), intervalMs: 500, killAfterMs: 500 });
    for (let instance = 0; instance < 2; instance++) {
      await run.write(...encodeCommand.start(), ...encodeCommand.heartbeat());
      run.pass(1_000);
      run.exitBySignal(SIGKILL);
    }
    const times = run.signalTimesMs;
    expect(times).toEqual([500, 1_000, 1_500, 2_000]);
    for (const [index, ms] of recorded.entries()) expect(Math.abs(ms - times[index]!)).toBeLessThan(15);
  });
});

describe("the policies (spec services 10.1)", () => {
  it("have C's numbers, and all other numbers are invalid", () => {
    expect(policyNumber(policyOf("quit", "quorum"))).toBe(9);
    expect(policyNumber(policyOf("restart", "quorum"))).toBe(10);
    expect(policyNumber(policyOf("quit", "cmap"))).toBe(17);
    const candidates = Array.from({ length: 64 }, (_, number) => number);
    const valid = candidates.filter((number) => policyOfNumber(number) !== null);
    expect(valid).toEqual([1, 2, 9, 10, 17, 18, 25, 26]);
    for (const number of valid) {
      const policy = policyOfNumber(number);
      assert(policy !== null);
      expect(policyNumber(policy)).toBe(number);
    }
  });
});

describe("readers", () => {
  const simpleCommand = fc.constantFrom<{ call: string; parts: Uint8Array[] }>(
    { call: "start", parts: [encodeCommand.start()] },
    { call: "stop", parts: [encodeCommand.stop()] },
    { call: "heartbeat", parts: [encodeCommand.heartbeat()] },
    { call: "failed", parts: [encodeCommand.markFailed()] },
  );
  const storeCommand = fc.uint8Array({ maxLength: 300 }).map((data) => ({
    call: `store ${hex(data)}`,
    parts: [encodeCommand.storeData(data.length), data],
  }));
  const command = fc.oneof(simpleCommand, storeCommand);

  it("find the same commands however the stream is split", async () => {
    await fc.assert(
      fc.property(
        fc.array(command, { maxLength: 20 }),
        fc.array(fc.integer({ min: 1, max: 50 })),
        (all, cuts) => {
          const stream = Buffer.concat(all.flatMap(({ parts }) => parts));
          const chunks: Uint8Array[] = [];
          let at = 0;
          for (const cut of cuts) {
            chunks.push(stream.subarray(at, at + cut));
            at += cut;
          }
          chunks.push(stream.subarray(at));
          const expected = all.map(({ call }) => call);
          expect(readCommands(chunks)).toEqual(expected);
        },
      ),
    );
  });

  it("survive arbitrary bytes", async () => {
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 64 }), { maxLength: 20 }), (chunks) => {
        readCommands(chunks);
        const replies = replyReader({ reply() {}, checkRequested() {}, instance() {}, broken() {} });
        for (const chunk of chunks) replies.push(chunk);
      }),
    );
  });

  it("allocate nothing for a size that is only announced", () => {
    const before = process.memoryUsage().arrayBuffers;
    const readers = Array.from({ length: 100 }, () => {
      const reader = commandReader({
        start() {},
        stop() {},
        heartbeat() {},
        storeData() {},
        setWarnSignal() {},
        markFailed() {},
      });
      reader.push(encodeCommand.storeData(MAX_STORED_BYTES));
      reader.push(new Uint8Array(10));
      return reader;
    });
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(100 * 100_000);
    expect(readers).toHaveLength(100);
  });

  it("skip oversized data", () => {
    const tooLarge = encodeCommand.storeData(MAX_STORED_BYTES + 1);
    const body = new Uint8Array(MAX_STORED_BYTES + 1);
    expect(readCommands([tooLarge, body, encodeCommand.heartbeat()])).toEqual(["store null", "heartbeat"]);
    const endless = Uint8Array.of(DATA, 255, 255, 255, 255, 255, 255, 255, 255);
    expect(readCommands([endless, encodeCommand.heartbeat()])).toEqual(["store null"]);
  });

  it("read the supervisor's frames", () => {
    const calls: unknown[] = [];
    const reader = replyReader({
      reply: (error) => calls.push({ error }),
      checkRequested: () => calls.push("check"),
      instance: (warnSignal, data) => calls.push({ warnSignal, data: [...data] }),
      broken: () => calls.push("broken"),
    });
    const stream = [
      encodeReply.instance(SIGUSR1, 3),
      Uint8Array.of(7, 8, 9),
      encodeReply.reply(NO_ERROR),
      encodeReply.reply(CS_ERR_NOT_EXIST),
      encodeReply.check(),
      encodeReply.instance(SIGTERM, 0),
      Uint8Array.of(UNKNOWN_FRAME_TYPE),
    ];
    for (const byte of Buffer.concat(stream)) reader.push(Uint8Array.of(byte));
    expect(calls).toEqual([
      { warnSignal: SIGUSR1, data: [7, 8, 9] },
      { error: NO_ERROR },
      { error: CS_ERR_NOT_EXIST },
      "check",
      { warnSignal: SIGTERM, data: [] },
      "broken",
    ]);
  });
});
