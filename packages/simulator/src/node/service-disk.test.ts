import type { JournalFile, ServiceStorage } from "@corosync/engine";
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../runtime/seeded-random.ts";
import { ServiceDisk } from "./service-disk.ts";

const RUNS = 500;
const ignore = () => undefined;
const bytesOf = (text: string) => new TextEncoder().encode(text);

/** Returns each pair of a text and a journal that a crash has left, after a save of "old" and a journal "old". */
function outcomes(write: (storage: ServiceStorage, finishAll: () => void, disk: ServiceDisk) => void) {
  const random = new SeededRandom(1);
  const [texts, journals] = [new Set<string | null>(), new Set<string>()];
  for (let run = 0; run < RUNS; run++) {
    const disk = new ServiceDisk(random);
    const due: (() => void)[] = [];
    const open = () =>
      disk.open("jobs", { nowMs: () => 0, at: (_, work) => due.push(work), slowWriteMs: () => 0 });
    const finishAll = () => {
      while (due.length > 0) due.shift()!();
    };
    const storage = open();
    storage.save("old", ignore);
    storage.journal.replace([], ignore);
    storage.journal.append(0, bytesOf("old"), ignore);
    finishAll();
    write(storage, finishAll, disk);
    disk.crash();
    due.length = 0;
    const restarted = open();
    texts.add(restarted.load());
    restarted.journal.read(0, 10_000, (bytes) => journals.add(new TextDecoder().decode(bytes as Uint8Array)));
    finishAll();
  }
  return { texts: [...texts].sort(), journals: [...journals].sort() };
}

it("keeps the writes that have finished", () => {
  const left = outcomes((storage, finishAll) => {
    storage.save("new", ignore);
    storage.journal.replace([bytesOf("new")], ignore);
    storage.journal.append(3, bytesOf("er"), ignore);
    finishAll();
  });
  expect(left).toEqual({ texts: ["new"], journals: ["newer"] });
});

it("loses or completes a save that is in flight", () => {
  expect(outcomes((storage) => storage.save("new", ignore)).texts).toEqual(["new", "old"]);
});

it("may undo a replacement that no append has followed", () => {
  const { journals } = outcomes(({ journal }, finishAll) => {
    journal.replace([bytesOf("new")], ignore);
    finishAll();
  });
  expect(journals).toEqual(["new", "old"]);
});

it("loses, tears or completes an append that is in flight, and keeps the earlier bytes", () => {
  const text = "x".repeat(2000);
  const { journals } = outcomes(({ journal }) => journal.append(3, bytesOf(text), ignore));
  const shapes = journals.map((each) =>
    each === `old${text}` ? "complete" : each.replace(/x+/g, "x").replace(/\0+/g, "0"),
  );
  expect(shapes).toEqual(expect.arrayContaining(["old", "oldx", "oldx0", "old0x", "oldx0x", "complete"]));
  for (const each of journals) expect(each.slice(0, 3)).toBe("old");
});

describe("the bytes of an append whose sync has failed", () => {
  const journalsAfter = (next: (journal: JournalFile) => void) =>
    outcomes(({ journal }, finishAll, disk) => {
      disk.onFailedSync = ignore;
      journal.append(3, bytesOf("ab"), (error) => expect(error?.message).toContain("EIO"));
      next(journal);
      finishAll();
    }).journals;

  it("are readable until the cache is lost, although a later append has been synced", () => {
    const journals = journalsAfter((journal) => journal.append(5, bytesOf("c"), ignore));
    expect(journals).toEqual(["old\0\0c", "oldabc"]);
  });

  it("are stored by rewrite", () => {
    expect(journalsAfter((journal) => journal.rewrite(3, bytesOf("ab"), ignore))).toEqual(["oldab"]);
  });

  it("are discarded by an append at their offset", () => {
    expect(journalsAfter((journal) => journal.append(3, bytesOf("cd"), ignore))).toEqual(["oldcd"]);
  });
});

it("accepts appends to a deleted journal until it has reported the deleted files, which it does once", () => {
  const left = outcomes((storage, finishAll, disk) => {
    const results: unknown[] = [];
    const append = () => storage.journal.append(3, bytesOf("er"), (error) => results.push(error === null));
    const findDisplaced = () => storage.findDisplaced!((names) => results.push(names));
    disk.purge();
    for (const step of [append, findDisplaced, append, findDisplaced]) {
      step();
      finishAll();
    }
    expect(results).toEqual([true, ["jobs", "jobs.journal"], false, []]);
  });
  expect(left).toEqual({ texts: [null], journals: [""] });
});
