import { describe, expect, it } from "vitest";
import { failAfter, guarded, run } from "../../../test/guarded-state.ts";
import { deserialize, serialize } from "../state-slices.ts";

/** Each container has its own buffer, so that only the way under test can report that buffer. */
function sample() {
  const bytes = (): Buffer => Buffer.from([1]);
  return {
    list: [bytes()],
    pair: [bytes(), bytes()],
    values: new Map([["a", bytes()]]),
    keys: new Map([[bytes(), 1]]),
    set: new Set([bytes()]),
  };
}
type Sample = ReturnType<typeof sample>;
type Change = (bytes: Buffer | undefined) => Buffer;

const ways: Record<string, (state: Sample, change: Change) => unknown> = {
  "an index": ({ list }, change) => change(list[0]),
  pop: ({ list }, change) => change(list.pop()),
  shift: ({ list }, change) => change(list.shift()),
  splice: ({ list }, change) => change(list.splice(0, 1)[0]),
  slice: ({ list }, change) => change(list.slice()[0]),
  concat: ({ list }, change) => change(list.concat()[0]),
  "the comparison of sort": ({ pair }, change) => pair.sort((a, b) => change(a).compare(change(b))),
  "the callback of map": ({ list }, change) => list.map(change),
  "the first sum of reduce": ({ pair }, change) => pair.reduce(change),
  "an element of reduce": ({ list }, change) =>
    list.reduce((count, bytes) => count + change(bytes).length, 0),
  "the result of reduce": ({ list }, change) => change(list.reduce((sum) => sum)),
  "a loop over an array": ({ list }, change) => Array.from(list, change),
  "the entries of an array": ({ list }, change) => Array.from(list.entries(), ([, bytes]) => change(bytes)),
  "get of a Map": ({ values }, change) => change(values.get("a")),
  "the values of a Map": ({ values }, change) => Array.from(values.values(), change),
  "the keys of a Map": ({ keys }, change) => Array.from(keys.keys(), change),
  "the value in an entry": ({ values }, change) => Array.from(values, ([, bytes]) => change(bytes)),
  "the key in an entry": ({ keys }, change) => Array.from(keys, ([bytes]) => change(bytes)),
  "a value in forEach": ({ values }, change) => values.forEach(change),
  "a key in forEach": ({ keys }, change) => keys.forEach((_, bytes) => void change(bytes)),
  "a loop over a Set": ({ set }, change) => Array.from(set, change),
  "the union of a Set": ({ set }, change) => Array.from(set.union(new Set<Buffer>()), change),
};

describe.each(Object.entries(ways))("a change of a buffer that was reached through %s", (_, reach) => {
  it.each([false, true])("is undone (the collections were changed first: %s)", (hasDrafts) => {
    const holder = guarded(sample());
    let changes = 0;
    failAfter(holder, (state) => {
      if (hasDrafts)
        for (const collection of [state.values, state.keys, state.set]) collection.delete(0 as never);
      reach(state, (bytes) => bytes!.fill(1 + ++changes));
    });
    expect(changes).toBeGreaterThan(0);
    expect(holder.state).toEqual(sample());
  });
});

it("a command can read null from a state that has binary data", () => {
  run(guarded({ bytes: Buffer.of(1), next: null }), ({ next }) => expect(next).toBeNull());
});

it("an object with a property that is named lastIndex is not mistaken for a RegExp", () => {
  const holder = guarded({ bytes: Buffer.of(1), lastIndex: Object.create(null) });
  expect(() => run(holder, () => undefined)).not.toThrow();
});

it("a guarded RegExp amid a search is serialized with its position", () => {
  const holder = guarded({ pattern: /a/g });
  run(holder, ({ pattern }) => pattern.exec("aa"));
  expect(deserialize(serialize(holder.state))).toHaveProperty("pattern.lastIndex", 1);
});
