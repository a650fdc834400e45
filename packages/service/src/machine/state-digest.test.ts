import { expect, it } from "vitest";
import { deserialize, serialize } from "../values/state-slices.ts";
import { digestOf, digestSteps } from "./state-digest.ts";

const clone = <Value>(value: Value) => deserialize(serialize(value)) as Value;
const cyclic = (name: string) => {
  const parent = { name, children: [] as object[] };
  parent.children.push({ parent });
  return parent;
};

it.each<[string, object]>([
  ["frozen", Object.freeze({ seats: 1 })],
  ["nested", { limits: new Map([["seats", [1, 2]]]), since: new Date(0) }],
  ["cyclic", cyclic("free")],
])("a %s constant and its clones give the same steps", (_, plan) => {
  const stepsOf = (planOf: (index: number) => object) => {
    const users = Array.from({ length: 6000 }, (_, index) => ({ index, plan: planOf(index) }));
    return Array.from(digestSteps(users), ({ digest }) => digest);
  };
  const shared = stepsOf(() => plan);
  expect(shared.length).toBeGreaterThan(2);
  expect(stepsOf((index) => (index % 3 === 0 ? plan : clone(plan)))).toEqual(shared);
});

it("different values have different digests", () => {
  const [one, two] = [[1], [2]];
  const values = [
    ...[0, -0, "0", 0n, -1, Number.NaN, null, undefined, "ab", "ba", new Date(0), new Date(1), Buffer.of(1)],
    ...[
      [],
      [[]],
      [[[]]],
      {},
      Object.freeze({}),
      new Map(),
      new Set(),
      { a: 1 },
      ["a", 1],
      [[1], 2],
      [[1, 2]],
    ],
    ...[[one, two, one], [one, two, two], cyclic("a"), cyclic("b")],
  ];
  expect(new Set(values.map((value) => digestOf([value]))).size).toBe(values.length);
});

it("the last step covers the earlier ones", () => {
  const stepsOf = (first: string) => [...digestSteps([first, "x".repeat(300_000), "end"])];
  const [one, other] = [stepsOf("ab"), stepsOf("ba")];
  expect(one.map(({ isLast }) => isLast)).toEqual([false, true]);
  expect(one[1]!.digest).not.toBe(other[1]!.digest);
});

it("an object that is reached on very many paths is walked once", () => {
  let shared: object = [];
  for (let level = 0; level < 100; level++) shared = [shared, shared];
  expect([...digestSteps(shared)]).toHaveLength(1);
});

it("a linked list is walked in steps", () => {
  let list: object = {};
  for (let index = 0; index < 20_000; index++) list = { index, next: list };
  expect([...digestSteps(list)].length).toBeGreaterThan(3);
});

it("has the digest that other releases compare with", () => {
  const state = { text: "a", frozen: Object.freeze([1]), since: new Date(0) };
  expect([...digestSteps(state)]).toEqual([{ digest: 2553755064, isLast: true }]);
});

it("ends its steps at the same values as other releases", () => {
  expect([...digestSteps(new Array(150_000).fill(0))].map(({ digest }) => digest)).toMatchInlineSnapshot(`
    [
      4104434241,
      3980481685,
      4192489189,
    ]
  `);
});

it("walks an array as it was at the first step, and refuses what cannot be sent", () => {
  const state = ["x".repeat(300_000), "end"];
  const [digest, steps] = [digestOf(state), digestSteps(state)];
  steps.next();
  state[1] = "changed";
  expect(steps.next().value?.digest).toBe(digest);
  expect(() => digestOf([Object.preventExtensions(Uint8Array.of(1))])).toThrow("not extensible");
});
