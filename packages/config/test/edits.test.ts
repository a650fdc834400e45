import { addNode, parseConfig, removeNode, setValue } from "@corosync/config";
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

const CLUSTER = `totem {
  version: 2
  config_version: 1
}
nodelist {
  node {
    name: alpha
    nodeid: 1
    ring0_addr: 192.0.2.1
  }
  node {
    name: beta
    nodeid: 2
    ring0_addr: 192.0.2.2
  }
}
quorum {
  provider: corosync_votequorum
}`;
const EDITS: readonly ((text: string) => string)[] = [
  (text) => setValue(text, "totem.token", 5000),
  (text) => setValue(text, "totem.config_version", 9),
  (text) => setValue(text, "logging.logger_subsys.CPG.debug", "on"),
  (text) => setValue(text, "quorum.provider", null),
  (text) => addNode(text, { name: "gamma", addresses: ["192.0.2.3"] }),
  (text) => removeNode(text, "beta"),
];
const someEdits = fc.shuffledSubarray([...EDITS]);
const edited = (text: string, edits: typeof EDITS) => edits.reduce((result, edit) => edit(result), text);

it("edits a file with CRLF as one with LF, and keeps the way in which the file ends", async () => {
  const withCrlf = (text: string) => text.replaceAll("\n", "\r\n");
  const property = fc.property(someEdits, fc.constantFrom("", "\n", "\n\n"), (edits, ending) => {
    const expected = edited(`${CLUSTER}\n`, edits).slice(0, -1) + ending;
    expect(edited(CLUSTER + ending, edits)).toBe(expected);
    expect(edited(withCrlf(CLUSTER + ending), edits)).toBe(withCrlf(expected));
  });
  await fc.assert(property, { numRuns: 20 });
});

it("keeps each comment with its own line end", async () => {
  const character = fc.constantFrom("a", " ", "\t", "\r", "ü", "\u2028", "\u00a0", "\ufffd", "}", ":", "$&");
  const comment = fc.string({ unit: character }).map((text) => `#${text}\n`);
  const property = fc.property(someEdits, fc.array(comment, { minLength: 3 }), (edits, comments) => {
    let next = 0;
    const text = CLUSTER.replace(/^\w+ \{\n/gm, (opening) => opening + comments[next++]);
    expect(edited(text, edits).match(/#[^\n]*\n/g)).toEqual(comments.slice(0, 3));
  });
  await fc.assert(property, { numRuns: 20 });
});
