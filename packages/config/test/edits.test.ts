import { parseConfig, setValue } from "@corosync/config";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { CATALOGUE, fileOf, settingOf, valuesOf } from "./catalogue-files.ts";

/** A logging section keeps its name when its last setting is removed. */
const read = (text: string) => [...parseConfig(text)].filter(([key]) => !/CPG\.(subsys|name)$/.test(key));

it("setValue adds, changes and removes every key of the catalogue, and nothing else", {
  tags: "slow",
}, async () => {
  const property = fc.property(
    fc.array(settingOf(CATALOGUE)),
    fc.constantFrom("\n", "\r\n"),
    (others, end) => {
      const file = (key: string, value: string | null) =>
        fileOf({ ...Object.fromEntries(others), [key]: value }).replaceAll("\n", end);
      for (const { key, ...entry } of CATALOGUE) {
        const [first, second] = [valuesOf(entry)[0]!, valuesOf(entry).at(-1)!];
        expect(read(setValue(file(key, null), key, first)), key).toEqual(read(file(key, first)));
        expect(read(setValue(file(key, first), key, null)), key).toEqual(read(file(key, null)));
        expect(setValue(file(key, first), key, second)).toBe(file(key, second));
      }
    },
  );
  await fc.assert(property, { numRuns: 3 });
});
