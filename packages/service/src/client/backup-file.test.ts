import { describe, expect, it } from "vitest";
import { sampleHead } from "../../test/sample-copy.ts";
import { FORMAT_LINE, JournalEnd } from "../journal/journal-format.ts";
import { readBackup } from "./backup-file.ts";

function fileOf(fields: { service?: string }): Buffer {
  const end = new JournalEnd();
  const batch = JSON.stringify({ ...sampleHead(), entries: [], ...fields });
  return Buffer.concat([FORMAT_LINE, "c2xpY2U=", batch].map((text) => end.encode(text)));
}

const BACKUP = fileOf({ service: "jobs" });
const JOURNAL = fileOf({});

/** Yields these chunks, and fails if the reader asks for more. */
function* only(...chunks: (Uint8Array | string)[]): Generator<Uint8Array> {
  for (const chunk of chunks) yield Buffer.from(chunk);
  throw new Error("The reader has not stopped.");
}

describe.each([
  ["a backup", BACKUP],
  ["a journal", JOURNAL],
])("the reading of %s stops", (_kind, file) => {
  it.each([
    ["a short line", "17,alpha\n"],
    ["an empty line", "\n"],
    ["text without a newline", "x".repeat(18)],
    ["text behind zeros", "\0\0\0x"],
    ["a header that claims 4 GB", "00000000 ffffffff "],
    ["a zero in a long line", "00000000 0fffffff \0"],
  ])("at %s", async (_title, rest) => {
    await expect(readBackup(only(file, rest))).rejects.toThrow(
      `the file is incomplete or damaged after byte ${file.length}`,
    );
  });
});

it("the reading of a backup stops at a zero behind its end", async () => {
  await expect(readBackup(only(BACKUP, "\0"))).rejects.toThrow("the file has other data after its end");
});

it("the reading stops at a start that is not that of a journal", async () => {
  await expect(readBackup(only(Buffer.alloc(64)))).rejects.toThrow("neither a backup nor a journal");
});

it("a journal may end with zeros, but nothing may follow them", async () => {
  const zeros = Buffer.alloc(100);
  expect(await readBackup([JOURNAL, zeros, zeros])).toEqual(await readBackup([JOURNAL]));
  await expect(readBackup(only(JOURNAL, zeros, "x"))).rejects.toThrow("incomplete or damaged");
});

it("the error for a record names the file that has the state", async () => {
  await expect(readBackup([Buffer.from('2335502 \n{"format":6,"epoch":{}}')])).rejects.toThrow(
    "the file is the record of a service. The state is in the file with the suffix .journal",
  );
});
