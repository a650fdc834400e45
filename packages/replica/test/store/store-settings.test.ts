import { describe, expect, it } from "vitest";
import { defaultLimitBytes, inMib, limitsOf } from "../../src/store/store-limits.ts";
import { type StoreOptions, storeSettings } from "../../src/store/store-settings.ts";

const MIB = 2 ** 20;

it.each([
  { options: {}, directory: "/state", storage: "/state" },
  { options: {}, directory: undefined, storage: false },
  { options: { storage: false }, directory: "/state", storage: false },
  { options: { learner: true }, directory: "/state", storage: false },
] as const)("keeps a voter in the state directory by default: %j", ({ options, directory, storage }) => {
  expect(storeSettings(options, directory).storage).toBe(storage);
});

it.each<StoreOptions>([
  { storage: "" },
  { nodes: [2 ** 32] },
  { tcpPort: 65_536 },
  { learner: true, storage: "/data" },
])("names the option that is invalid in %j", (options) => {
  expect(() => storeSettings(options, undefined)).toThrow(Object.keys(options)[0]);
});

describe("a store that is open", () => {
  const first = { storage: "/data", nodes: [1, 2], tcpPort: false } as const;

  it.each<StoreOptions>([{}, first, { storage: false }, { learner: true }])(
    "serves a map that asks for no more: %j",
    (options) => {
      const open = storeSettings(first, undefined);
      expect(storeSettings(options, undefined, open)).toBe(open);
    },
  );

  it.each<StoreOptions>([{ storage: "/other" }, { nodes: [1] }])("refuses a map with %j", (options) => {
    expect(() => storeSettings(options, undefined, storeSettings(first, undefined))).toThrow("is open with");
  });
});

it.each([
  { volumeMib: 1, limit: "1.0 MiB" },
  { volumeMib: 21, limit: "8.0 MiB" },
  { volumeMib: 217, limit: "100.0 MiB" },
  { volumeMib: 10_000, limit: "1024.0 MiB" },
])("leaves room for a snapshot and for the largest write by default: %j", ({ volumeMib, limit }) => {
  expect(inMib(defaultLimitBytes(volumeMib * MIB))).toBe(limit);
});

it("keeps an eighth of the limit as log, up to 16 MiB", () => {
  expect([8, 1024].map((limitMib) => limitsOf(limitMib * MIB).keptBytes / MIB)).toEqual([1, 16]);
});
