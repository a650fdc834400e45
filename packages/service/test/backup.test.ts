import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { TestClient } from "@corosync/engine/testing";
import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { readBackup } from "../src/internal.ts";
import { backUp, fileOf, lastAnswer, send } from "./backup-steps.ts";
import { JournalRing } from "./journal-ring.ts";
import { expectLines, KINDS, sendLine } from "./recovery-steps.ts";

const EXPORT = { type: "export", path: null, isLocal: false };
const clientOn = (ring: JournalRing, nodeId: number) => new TestClient(ring.node(nodeId).engines[0]!);

describe.each(KINDS)("a backup $kind", ({ service }) => {
  it("has an earlier command that its node had not received yet", async () => {
    const ring = JournalRing.formed(service);
    const admin = clientOn(ring, 3);
    sendLine(ring, 1, "a");
    ring.ringOf(1).log.push({ sender: 1, message: ring.node(1).sent.shift()! });
    send(admin, { ...EXPORT, path: ["lines", "0"] });
    ring.settle();
    expect(lastAnswer(admin).error).toBe(CS_OK);
  });

  it("does not delay commands while its reader is slow, and has none of them", async () => {
    const ring = JournalRing.formed(service);
    const long = randomBytes(300_000).toString("hex");
    await ring.on(1).add(long);
    const { bytes } = await ring.admin(1).backup();
    await ring.on(1).add("later");
    const target = JournalRing.formed(service);
    await target.admin(2).restore(await readBackup(bytes));
    await expectLines(target, [long]);
  });

  it("ends with an answer if the round ends first", () => {
    const ring = JournalRing.formed(service);
    const admin = clientOn(ring, 1);
    ring.stall(1, "write");
    send(admin, EXPORT);
    ring.settle();
    ring.form(1, 2);
    expect(lastAnswer(admin).error).toBe(csErrorCode("CS_ERR_TRY_AGAIN"));
    ring.resume(1);
    expect(ring.status(1, "state")).toBe("serving");
  });
});

describe("a backup with requireQuorum", () => {
  it("reveals no command that is not committed", () => {
    const ring = JournalRing.formed();
    const admin = clientOn(ring, 1);
    ring.disk(2).stall();
    ring.disk(3).stall();
    sendLine(ring, 1, "a");
    send(admin, EXPORT);
    ring.settle();
    expect(admin.responses).toHaveLength(0);
    ring.disk(2).resume();
    ring.settle();
    expect(lastAnswer(admin).error).toBe(CS_OK);
  });

  it("is taken from a waiting node only if it is asked to be local", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("a");
    ring.form(1);
    await expect(ring.admin(1).backup()).rejects.toThrow("not quorate");
    expect(await ring.admin(1).show(["lines"], { isLocal: true })).toEqual(["a"]);
  });
});

it("holds the exports of four connections, and frees one when its connection closes", () => {
  const ring = JournalRing.formed();
  const admins = Array.from({ length: 5 }, () => clientOn(ring, 1));
  for (const admin of admins) send(admin, EXPORT);
  ring.settle();
  expect(lastAnswer(admins[4]!).text).toContain("already transferring 4 states");
  admins[0]!.close();
  send(admins[4]!, EXPORT);
  ring.settle();
  expect(lastAnswer(admins[4]!).error).toBe(CS_OK);
});

it("refuses a request of a later format, and names the formats", () => {
  const admin = clientOn(JournalRing.formed(), 1);
  send(admin, { format: 3, type: "unknown" });
  expect(lastAnswer(admin)).toEqual({
    error: csErrorCode("CS_ERR_VERSION"),
    text: expect.stringContaining("format 3"),
  });
});

describe("show", () => {
  const line = {
    users: new Map<unknown, unknown>([
      [7, new Set([new Date(5)])],
      ["7n", 1],
      ["a.b", null],
    ]),
  };

  it.each([
    [[], { lines: [line] }],
    [["lines", "0", "users", "7", "0"], new Date(5)],
    [["lines", "0", "users", "a.b"], null],
  ])("returns the value at %j", async (path, value) => {
    const ring = JournalRing.formed();
    await ring.on(1).add(line);
    expect(await ring.admin(2).show(path)).toEqual(value);
  });

  it.each([
    [["constructor"], 'The state has no key "constructor". Its keys are lines.'],
    [["lines", "0", "users", "8"], 'The value at lines.0.users has no key "8". Its keys are 7, 7n, a.b.'],
  ])("names the keys that exist in place of %j", async (path, text) => {
    const ring = JournalRing.formed();
    await ring.on(1).add(line);
    const admin = ring.admin(2);
    await expect(admin.show(path)).rejects.toThrow(text);
    expect(await admin.show(["lines"])).toEqual([line]);
  });
});

describe("a backup's file", () => {
  it("is refused if it is cut off, changed or extended anywhere", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("a");
    const file = await fileOf(ring, 1);
    const at = fc.nat(file.length - 1);
    const damaged = fc.oneof(
      at.map((length) => file.subarray(0, length)),
      fc.tuple(at, fc.integer({ min: 1, max: 255 })).map(([i, bits]) => file.with(i, file[i]! ^ bits)),
      fc.uint8Array({ minLength: 1 }).map((more) => Buffer.concat([file, more])),
    );
    await fc.assert(
      fc.asyncProperty(damaged, async (bytes) => {
        await expect(readBackup([bytes])).rejects.toThrow(/^the file /);
      }),
      { numRuns: 300 },
    );
  });

  it("gives the same result in chunks of any size", async () => {
    const ring = JournalRing.formed();
    const file = await fileOf(ring, 1);
    expect(await readBackup([...file].map((byte) => Uint8Array.of(byte)))).toEqual(await readBackup([file]));
    expect((await backUp(ring, 1)).service).toBe("journal");
  });

  it("is restored from format 5", async () => {
    const ring = JournalRing.formed();
    const backup = await readBackup([
      readFileSync(`${import.meta.dirname}/recorded/format-5/journal.backup`),
    ]);
    await ring.admin(1).restore(backup);
    await expectLines(ring, ["é", new Map([[1n, new Date(2)]])]);
    ring.run(60_000);
    expect(await ring.on(1).count()).toBe(3);
  });
});
