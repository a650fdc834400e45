import { expect, it } from "vitest";
import { LogFile } from "../src/storage/log-file.ts";
import { SimulatedDisk } from "../src/storage/simulated-disk.ts";

/** Runs the real storage code on a simulated disk. Syncs complete one at a time, in a random order. */
function open(disk: SimulatedDisk, syncs: (() => void)[]) {
  const file = new LogFile(
    disk.open((sync) => syncs.push(sync)),
    "a test",
    { nowMs: () => 1000 * syncs.length, yield: async () => {} },
  );
  const found = { texts: [] as string[], isCopy: false };
  file.load({
    load: (frames, isCopy) => {
      found.texts = Array.from(frames, ({ payload }) => `${payload}`);
      found.isCopy = isCopy();
    },
  });
  return { file, ...found };
}

it("keeps every write that has resolved, and none that was never made, wherever the power is cut", async () => {
  let seed = 1;
  const below = (limit: number) => {
    seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((seed / 2 ** 32) * limit);
  };
  const disk = new SimulatedDisk();
  let acknowledged: string[] = [];
  let attempted = acknowledged;
  let lost = 0;
  let count = 0;
  for (let run = 0; run < 400; run++) {
    const syncs: (() => void)[] = [];
    const { file, texts } = open(disk, syncs);
    expect([acknowledged, attempted], `run ${run}`).toContainEqual(texts);
    lost += Number(`${texts}` !== `${attempted}`);
    acknowledged = attempted = texts;
    let isCut = false;
    void (async () => {
      while (!isCut) {
        const text = `${++count}`.padEnd(8);
        const replaces = acknowledged.length === 0 || below(5) === 0;
        attempted = replaces ? ["chunk", text] : [...acknowledged, text];
        await (replaces
          ? file.replace([Buffer.from("chunk")], () => Buffer.from(text))
          : file.append(Buffer.from(text)));
        acknowledged = attempted;
      }
    })();
    for (let steps = below(8); steps >= 0; steps--) {
      for (let hops = 0; hops < 12; hops++) await null;
      if (steps > 0) syncs.splice(below(syncs.length), 1)[0]!();
    }
    isCut = true;
    disk.cutPower(below);
  }
  expect(lost, "writes in progress that were lost").toBeGreaterThan(50);
});
