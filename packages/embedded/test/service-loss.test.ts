import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { expect, it, onTestFinished, vi } from "vitest";
import { service } from "./faulty-service.mjs";
import { memoryRing } from "./memory-ring.ts";

const DAMAGED = "cannot use its file service_faulty_1.journal: the file is damaged";

it.each<[string, (newest: Buffer, older: Buffer) => Buffer, string, number]>([
  ["damaged in its header", (newest) => newest.fill(0, 10, 11), DAMAGED, 1],
  ["damaged in its state", (newest) => newest.fill("!", 50, 51), DAMAGED, 1],
  ["truncated in its snapshot", (newest) => newest.subarray(0, 50), DAMAGED, 1],
  [
    "truncated in its last command",
    (newest) => newest.subarray(0, newest.lastIndexOf('"type":"command"')),
    "lacks entries that this node has stored",
    2,
  ],
  ["outdated", (_, older) => older, "continuing with the copy on node 1, which is from", 2],
])(
  "the only journal is %s: the service waits, and when it is forced, the loss is a warning and a problem",
  { tags: "slow" },
  async (_, spoil, cause, next) => {
    const { open, options } = memoryRing(1);
    const journal = join(options.ringIdDirectory, "service_faulty_1.journal");
    const takeNumber = async () => {
      const node = await open(1, { services: [service] });
      await node.service(service).next();
      await node.close();
      return readFileSync(journal);
    };
    const older = await takeNumber();
    writeFileSync(journal, spoil(await takeNumber(), older));
    const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    onTestFinished(() => warn.mockRestore());

    const node = await open(1, { services: [service] });
    const reason = expect.stringContaining("acknowledged commands may be missing");
    await waitFor(async () =>
      expect(await node.health()).toMatchObject({ ready: false, services: [{ state: "waiting", reason }] }),
    );
    await node.cmap.set("runtime.force_service.faulty", "str", "yes");
    expect(await node.service(service).next()).toBe(next);
    expect(warn).toHaveBeenCalledWith(expect.stringContaining("may be lost"), "ClusterWarning");
    await waitFor(async () =>
      expect((await node.health()).services[0]?.problem).toMatch(new RegExp(`may be lost.*${cause}`)),
    );
  },
);
