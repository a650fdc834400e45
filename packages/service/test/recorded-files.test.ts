/**
 * Opens the files in recorded/, which were written by the code of their format. Never record them again: they stand for
 * the disks of existing clusters.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { readBackup } from "../src/internal.ts";
import { JournalEnd } from "../src/journal/journal-format.ts";
import { SERVICE_FORMATS } from "../src/protocol/requests.ts";
import { type Files, FormatRing } from "./format-ring.ts";
import { JournalRing } from "./journal-ring.ts";
import {
  clientOf,
  expectRecordedState,
  expectToContinue,
  FORMAT_6,
  NODES,
  RECORDED_SERVICE,
  recordedDisk,
  recordedFile,
  startedFrom,
  withoutCode,
} from "./recorded-cluster.ts";

function recorded(folder: string): Files {
  const path = join(import.meta.dirname, "recorded", folder, "service_notes_3");
  return { record: readFileSync(path, "utf8"), journal: readFileSync(`${path}.journal`) };
}

/** Returns a ring of nodes 2 and 3, which have both started with these files. */
function open(files: Files): FormatRing {
  const ring = new FormatRing();
  for (const nodeId of [2, 3]) ring.start(nodeId, files);
  ring.form(2, 3);
  return ring;
}

const complaintsOf = (ring: FormatRing) =>
  [...ring.nodes.values()].flatMap(({ log }) => log.filter((line) => /^(error|warning)/.test(line)));

/** Returns the lines of a journal without their lengths and checksums. */
const textsOf = ({ journal }: Files) =>
  Buffer.from(journal)
    .toString()
    .trimEnd()
    .split("\n")
    .map((line) => line.replace(/^\w+ \w+ /, ""));

describe("the files of format 4", () => {
  it("open with all their data", async () => {
    const ring = open(recorded("format-4"));
    ring.pass(60_000);
    expect(await ring.connect(3).client.all()).toEqual([
      "joined 1,2,3, left ",
      new Map([["in the snapshot", new Date(5)]]),
      "joined 1,2, left 1,2,3",
      "a caller of node 1 left",
      "in the sender's batches",
      "joined 3, left ",
      ["in a batch", "é\n😀", 1n],
      "after 10 ms",
      "a caller of node 3 left",
      // These lines are added after the restart, from the recorded members, callers and timers.
      "joined 2,3, left 1,2,3",
      "a caller of node 1 left",
      "after 60000 ms",
    ]);
    expect(complaintsOf(ring)).toEqual([]);
  });

  describe("with seven timers in their snapshot, and a command that threw after its changes", () => {
    /** Returns the lines that commands have added. */
    async function linesAfter(ms: number, ring: FormatRing): Promise<unknown[]> {
      ring.pass(ms);
      const lines = await ring.connect(3).client.all();
      return lines.filter((line) => !/^(joined|a caller)/.test(String(line)));
    }
    const STORED = ["a command that threw", "last"];
    const FIRED = [
      "after 1000 ms",
      "the timer of a command that threw",
      ...[2000, 3000, 4000, 5000, 6000, 7000].map((ms) => `after ${ms} ms`),
    ];

    it("keep the command's changes, and run the timers in order", async () => {
      const ring = open(recorded("format-4-thrown"));
      expect(await linesAfter(0, ring)).toEqual(STORED);
      expect(await linesAfter(7000, ring)).toEqual([...STORED, ...FIRED]);
      expect(complaintsOf(ring)).toEqual([]);
    });

    it("are converted before the first round, and then open with the same data", async () => {
      const old = recorded("format-4-thrown");
      const ring = new FormatRing();
      ring.start(3, old);
      const rewritten = ring.filesOf(3);
      expect([textsOf(old)[0], textsOf(rewritten)[0]]).toEqual(["#format 4", "#format 6"]);
      expect(await linesAfter(7000, open(rewritten))).toEqual([...STORED, ...FIRED]);
    });

    it("take new commands, and a restart and a transfer keep the changes of only the old one that threw", async () => {
      const first = open(recorded("format-4-thrown"));
      await expect(first.connect(3).client.addAndThrow("rolled back")).rejects.toThrow("refused");
      await first.connect(3).client.add("new");
      expect(JSON.parse(first.filesOf(3).record).format).toBe(6);
      const ring = new FormatRing();
      for (const nodeId of [1, 2]) ring.start(nodeId, first.filesOf(3));
      ring.start(3);
      ring.form(1, 2, 3);
      expect(await linesAfter(7000, ring)).toEqual([...STORED, "new", ...FIRED]);
    });
  });
});

describe("the files of format 5", () => {
  it("open with all their data, and the conversion draws the same random values", async () => {
    const ring = open(recorded("format-5"));
    ring.pass(60_000);
    expect(await ring.connect(3).client.all()).toEqual([
      "joined 1,2,3, left ",
      new Map([["in the snapshot", new Date(5)]]),
      [0, 0.9286749024093663, "56dd5f11-0957-495d-b6bd-ee73a9817a2f"],
      "joined 3, left 3",
      "joined 1,2, left 1,2,3",
      "a caller of node 1 left",
      "in the sender's batches",
      "joined 3, left ",
      ["in a batch", "é\n😀", 1n],
      "after 10 ms",
      // These values are in no file. The conversion derives them from the entry's time and seed.
      [15, 0.4862425131114635, "c436bdad-5e41-4bdf-86ce-1845e1a1e417"],
      "repeated",
      "a caller of node 3 left",
      // These lines are added after the restart, from the recorded members, callers and timers.
      "joined 2,3, left 1,2,3",
      "a caller of node 1 left",
      "a caller of node 3 left",
      "after 60000 ms",
    ]);
    const parked = expect.stringContaining("Pending timers need commands that not all nodes have: retired.");
    expect(complaintsOf(ring)).toEqual([parked, parked]);
  });

  it("have the results for their idempotency keys", async () => {
    const { client } = open(recorded("format-5")).connect(2);
    const keys = ["in the snapshot", "in a batch"];
    const results = await Promise.all(
      keys.map((idempotencyKey) => client.draw(undefined, { idempotencyKey })),
    );
    expect(results).toEqual([3, 11]);
  });

  it("have a parked timer, which runs once all nodes have its command", async () => {
    const ring = open(recorded("format-5"));
    ring.start(1);
    ring.form(1, 2, 3);
    expect((await ring.connect(1).client.all()).at(-1)).toBe("the parked timer");
  });
});

describe("the files of format 6", () => {
  it("open with all their data, without the service's code and without a state transfer", async () => {
    const ring = new JournalRing(RECORDED_SERVICE);
    const calls: string[] = [];
    for (const nodeId of NODES)
      ring.start(nodeId, { disk: recordedDisk(FORMAT_6, nodeId), service: withoutCode(calls) });
    expect(calls).toEqual([]);
    ring.form(...NODES);
    await expectRecordedState(ring, FORMAT_6);
    expect(ring.messages(1, "piece")).toEqual([]);
  });

  it("have their timers, and their idempotency keys match only the first argument", async () => {
    const ring = startedFrom([FORMAT_6, FORMAT_6, FORMAT_6]);
    ring.form(...NODES);
    const client = clientOf(ring, 2);
    const options = { idempotencyKey: "in an entry" };
    expect(await client.order("c", options)).toBe(3);
    await expect(client.order("other", options)).rejects.toThrow("has been used with another argument");
    await expectToContinue(ring, FORMAT_6);
    ring.pass(60_000);
    expect((await clientOf(ring, 2).all()).lines.slice(4)).toEqual(["after 30000 ms", "after 60000 ms"]);
  });

  it.each(["journal.backup", "service_journal_3.journal"])(
    "%s can be restored and continued",
    async (name) => {
      const ring = JournalRing.formed(RECORDED_SERVICE);
      await ring.admin(2).restore(await readBackup([recordedFile(FORMAT_6, name)]));
      await expectToContinue(ring, FORMAT_6);
    },
  );
});

describe("an unknown format", () => {
  const NEXT = SERVICE_FORMATS.newest + 1;

  it("of the record stops the node from starting", () => {
    const files = recorded("format-5");
    const record = JSON.stringify({ ...JSON.parse(files.record), format: NEXT });
    expect(() => new FormatRing().start(3, { ...files, record })).toThrow(`has format ${NEXT}`);
  });

  it("of the journal is reported, and the file is neither used nor changed", () => {
    const files = recorded("format-5");
    const end = new JournalEnd();
    const journal = Buffer.concat(
      textsOf(files)
        .with(0, `#format ${NEXT}`)
        .map((text) => end.encode(text)),
    );
    const ring = open({ ...files, journal });
    expect(complaintsOf(ring)).toContainEqual(expect.stringContaining(`the file has format ${NEXT}`));
    expect(ring.node(3).map.string("runtime.defined_services.notes.state")).toBe("waiting");
    expect(ring.filesOf(3)).toEqual({ ...files, journal: Uint8Array.from(journal) });
  });
});
