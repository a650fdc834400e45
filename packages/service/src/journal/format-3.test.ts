import { Readable } from "node:stream";
import { memoryStorage } from "@corosync/engine/internal";
import { describe, expect, it } from "vitest";
import { sampleCopy } from "../../test/sample-copy.ts";
import { type EpochRecord, stateIdOf } from "../protocol/messages.ts";
import { hasFormat3, readSnapshot, upgradeRecord } from "./format-3.ts";

const history = [
  { epochId: "earlier", commands: 2, nodeIds: [3] },
  { epochId: "epoch", commands: 9, nodeIds: [1, 2] },
];
const COPY = sampleCopy({ applied: 10, members: [1, 2], history });

/** Returns the header of a snapshot, as format 3 has it. */
function headerWith(fields: object = {}): string {
  const { timeMs: _, ...copy } = COPY;
  return JSON.stringify({
    copy: { ...copy, lostCopies: [], interruption: null, ...fields },
    nowMs: 70,
    timeOfDayMs: 80,
  });
}

async function convert(...texts: string[]) {
  const storage = memoryStorage()("jobs");
  await storage.writeSnapshot(Readable.from(texts));
  return await readSnapshot(storage);
}

describe("a record", () => {
  it("of format 3 keeps its format, and its origin becomes the cluster id", () => {
    expect(upgradeRecord({ format: 3, origin: "id" })).toMatchObject({
      format: 3,
      applied: 0,
      clusterId: "id",
    });
    expect(upgradeRecord({ format: 3 })).toEqual({ format: 3, applied: 0 });
  });

  it("of format 4 is unchanged", () => {
    const record = { format: 4, applied: 5, clusterId: "id" };
    expect(upgradeRecord({ ...record })).toEqual(record);
  });

  it("has format 3 only if it says so", () => {
    const records = [{ format: 3 }, { format: 4 }, null] as (EpochRecord | null)[];
    expect(records.map(hasFormat3)).toEqual([true, false, false]);
  });
});

describe("a snapshot", () => {
  it("becomes the lines of a transfer, and a head without a cluster id", async () => {
    expect(await convert(headerWith(), "fir", "st\n", "second\n")).toEqual({
      lines: ["first", "second"],
      head: { copy: { ...COPY, timeMs: 70 }, nowMs: 70 },
    });
  });

  it("keeps its origin as the cluster id", async () => {
    expect((await convert(headerWith({ origin: "id" }))).head.copy.clusterId).toBe("id");
  });

  it("with an interrupted entry counts only the earlier entries, and equals no other copy", async () => {
    const copyOf = async (nodeId: number) =>
      (await convert(headerWith({ interruption: { at: 8, nodeId } }))).head.copy;
    const [one, two] = [await copyOf(1), await copyOf(2)];
    expect(one).toMatchObject({
      applied: 7,
      history: [history[0], { epochId: "epoch/1", commands: 0, nodeIds: [1, 2] }],
    });
    expect(new Set([one, two, { ...COPY, applied: 7 }].map(stateIdOf)).size).toBe(3);
  });

  it.each([[[]], [["{"]], [["{}"]], [[headerWith({ applied: "many" })]]])(
    "with a damaged header is refused (%#)",
    async (texts) => {
      await expect(convert(...texts)).rejects.toThrow();
    },
  );
});
