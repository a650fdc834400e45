import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { guardedCopyOf } from "../src/machine/transaction/copy.ts";
import { readOnly, Transaction } from "../src/machine/transaction/transaction.ts";
import { INCOMING } from "../src/protocol/tasks.ts";
import { Mark, numberingOf } from "../src/values/guards/marks.ts";
import { deserialize, serialize } from "../src/values/state-slices.ts";
import { JournaledMachine, refuse, SEED } from "./list-machine.ts";
import { applySteps, sampleState, steps } from "./random-changes.ts";

// The serialized form shows the order of keys, holes, frozen objects, and shared and cyclic references.

function observed(state: object, list: number[][], isExotic: boolean): string[] {
  const log: string[] = [];
  applySteps(state, list, isExotic, (name, result) => log.push(`${name} ${serialize([result, state])}`));
  return log;
}

describe.each([
  { oracle: "structuredClone", isExotic: false, clone: (state: object) => structuredClone(state) },
  {
    oracle: "the serializer",
    isExotic: true,
    clone: (state: object) => deserialize(serialize(state)) as object,
  },
])("random changes, compared with a copy by $oracle", ({ isExotic, clone }) => {
  it("act as on a plain state, and a rollback leaves no trace of them", async () => {
    await fc.assert(
      fc.property(steps, fc.array(fc.tuple(steps, fc.boolean()), { maxLength: 5 }), (setUp, commands) => {
        let plain = sampleState();
        applySteps(plain, setUp, isExotic);
        const holder = { state: guardedCopyOf(plain) };
        for (const [list, commits] of commands) {
          const before = clone(plain);
          const expected = observed(plain, list, isExotic);
          const transaction = new Transaction(holder);
          let actual: string[];
          try {
            actual = observed(holder.state, list, isExotic);
          } finally {
            if (commits) {
              transaction.prepare();
              transaction.commit([]);
            } else transaction.rollBack();
          }
          if (!commits) plain = before;
          expect(actual).toEqual(expected);
          expect(serialize(holder.state)).toBe(serialize(plain));
        }
      }),
    );
  });
});

describe("after random commands", () => {
  const commands = fc.array(fc.record({ list: steps, fails: fc.nat(3), takesSnapshot: fc.nat(3) }), {
    maxLength: 6,
  });
  const start = () => new JournaledMachine({ initial: () => [sampleState()] });
  /** @param kept the objects that a variable of the module keeps from one command to the next */
  function run(machine: JournaledMachine, list: number[][], fails: boolean, kept: object[] = []) {
    const effects = machine.do((lines) => {
      applySteps(lines, list, true, undefined, kept);
      if (fails) refuse();
    });
    // A write to binary data is noticed only if the command has read that data from the state.
    const isKept = (object: object) => numberingOf(object) !== undefined && !Mark.isOnLeaf(object);
    kept.splice(0, kept.length, ...kept.filter(isKept));
    return effects;
  }

  it("the loaded journal equals the state in memory, even if a variable brings old objects back", async () => {
    await fc.assert(
      fc.property(commands, (all) => {
        const [live, kept] = [start(), []];
        for (const { list, fails, takesSnapshot } of all) {
          if (takesSnapshot === 0) live.takeSnapshot();
          run(live, list, fails === 0, kept);
        }
        const loaded = new JournaledMachine({ commands: {} });
        loaded.accept([live.journal]);
        expect(serialize(loaded.lines)).toBe(serialize(live.lines));
        // Only a snapshot shows the objects' numbers.
        expect(loaded.pieces()).toEqual(live.pieces());
      }),
    );
  });

  it("a capture shows its own moment, while those commands run between its slices", async () => {
    await fc.assert(
      fc.property(steps, commands, (setUp, all) => {
        const [live, kept, pieces] = [start(), [], []];
        run(live, setUp, false, kept);
        const before = serialize(live.lines);
        const next = live.capture({ sliceCharacters: 40 });
        let hasMore = next(pieces);
        for (const { list, fails, takesSnapshot: slices } of all) {
          run(live, list, fails === 0, kept);
          for (let left = 4 * slices; left > 0; left--) hasMore &&= next(pieces);
        }
        while (hasMore) hasMore = next(pieces);
        const loaded = start();
        loaded.accept([pieces]);
        expect(serialize(loaded.lines)).toBe(before);
      }),
    );
  });

  it("the records that follow a snapshot's moment continue it, even if a variable brings old objects back", async () => {
    await fc.assert(
      fc.property(steps, commands, (setUp, all) => {
        const [live, kept] = [start(), []];
        run(live, setUp, false, kept);
        let next: (() => boolean) | null = live.beginSnapshot();
        for (const { list, fails, takesSnapshot: slices } of all) {
          run(live, list, fails === 0, kept);
          for (let left = slices ** 4; left > 0 && next !== null; left--) if (!next()) next = null;
        }
        while (next?.());
        const loaded = start();
        loaded.accept([live.journal]);
        expect(loaded.pieces()).toEqual(live.pieces());
      }),
    );
  });

  it("a node that applies missed records in memory gets the same state, or else an error", async () => {
    let successes = 0;
    await fc.assert(
      fc.property(steps, commands, (setUp, all) => {
        const [ahead, behind, kept] = [start(), start(), []];
        run(ahead, setUp, false, kept);
        run(behind, setUp, false);
        for (const { list, fails } of all) run(ahead, list, fails === 0, kept);
        behind.run({ type: "unload", isBase: true });
        for (const piece of ahead.lastBatches(all.length))
          behind.run({ type: "read", source: INCOMING, piece });
        const parts = [{ source: INCOMING, members: [] }];
        const result = behind.run({
          type: "prepare",
          parts,
          version: 1,
          view: behind.view,
          startMs: 0,
          seed: SEED,
        });
        if ("failure" in result) return;
        successes++;
        behind.run({ type: "accept" });
        expect(behind.pieces()).toEqual(ahead.pieces());
      }),
    );
    expect(successes).toBeGreaterThan(20);
  });

  it("the hashes do not depend on when a node takes snapshots", async () => {
    await fc.assert(
      fc.property(commands, (all) => {
        const [one, other, keptByOne, keptByOther] = [start(), start(), [], []];
        for (const { list, fails, takesSnapshot } of all) {
          if (takesSnapshot < 2) one.takeSnapshot();
          expect(run(one, list, fails === 0, keptByOne).hash).toBe(
            run(other, list, fails === 0, keptByOther).hash,
          );
        }
      }),
    );
  });

  it("a node that has loaded the journal gets the same hashes, and can continue that journal", async () => {
    await fc.assert(
      fc.property(commands, (all) => {
        const [one, other] = [start(), start()];
        for (const { list, fails, takesSnapshot } of all) {
          if (takesSnapshot < 2) other.accept([one.journal]);
          const [first, second] = [one, other].map((machine) => run(machine, list, fails === 0));
          expect([second!.hash, second!.changes]).toEqual([first!.hash, first!.changes]);
        }
      }),
    );
  });
});

it("a query that would change the state fails, and changes nothing", async () => {
  await fc.assert(
    fc.property(steps, steps, (setUp, list) => {
      const plain = sampleState();
      applySteps(plain, setUp, false);
      const state = guardedCopyOf(plain);
      const before = serialize(state);
      for (const step of list) {
        const changed = structuredClone(plain);
        applySteps(changed, [step], false);
        const query = () => readOnly(state, () => applySteps(state, [step], false));
        if (serialize(changed) !== before) expect(query).toThrow("A query must not change the state.");
        expect(serialize(state)).toBe(before);
      }
    }),
  );
});
