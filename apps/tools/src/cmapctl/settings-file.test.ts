import { expect, it } from "vitest";
import { settingsIn } from "./settings-file.ts";

function read(text: string): (string | undefined)[][] {
  const settings = [...settingsIn(Buffer.from(text, "latin1"))];
  return settings.map(({ key, type, value }) => [key, type, value && Buffer.from(value).toString("latin1")]);
}

// The expected values are those that corosync-cmapctl 3.1.7 stores for these lines.
it.each([
  ["a.b str hello world  again\n", [["a.b", "str", "hello"]]],
  ["  \ta.b str   x", [["a.b", "str", "x"]]],
  ["a.b str caf\xe9\n", [["a.b", "str", "caf\xe9"]]],
  ["a.b str x\ty\n", [["a.b", "str", "x\ty"]]],
  ["a.b\tstr\tx\n", [["a.b\tstr\tx", undefined, undefined]]],
  ["a.b str #x\n #a.c str y\n\n \t\n", [["a.b", "str", "#x"]]],
  [
    "^a.b\n^^a.\n",
    [
      ["^a.b", undefined, undefined],
      ["^^a.", undefined, undefined],
    ],
  ],
])("reads %j as C does", (text, settings) => {
  expect(read(text)).toEqual(settings);
});

it.each([
  "a.b str x\r\n\r\n^a.c\r\n",
  "\xef\xbb\xbf# note\na.b str x \t\n^a.c\t",
  "\xef\xbb\xbfa.b str x\n^a.c",
])("reads %j like a clean file", (text) => expect(read(text)).toEqual(read("a.b str x\n^a.c\n")));
