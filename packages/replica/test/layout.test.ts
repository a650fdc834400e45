/** Fails if a message or a file of the store changes while `STORE_FORMATS.newest` stays the same, or a dump without `DUMP_FORMATS.newest`. */
import { describeSchemas, LAYOUT_ADVICE, pinnedLayout } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { DUMP_FORMATS, DUMP_START, DumpChecksum, parseDump } from "../src/api/dump-format.ts";
import { encodeEntry, MESSAGE_LAYOUTS } from "../src/protocol/messages.ts";
import { STORE_FORMATS } from "../src/protocol/store-format.ts";
import { PAGE_BYTES } from "../src/storage/database.ts";
import { SimulatedDisk } from "../src/storage/simulated-disk.ts";
import type { SqlValue } from "../src/storage/sqlite.ts";
import { dumpLines } from "../src/store/entry.ts";
import { encodeChunk } from "../src/store/snapshot-chunk.ts";
import { COMMAND_LAYOUTS } from "../src/store/store-state.ts";
import { copyOf, term, write } from "./protocol/samples.ts";
import { StoredMember } from "./storage/stored-member.ts";
import { NO_LIMIT, stateWith, take } from "./store/test-state.ts";

function expectPinned(name: string, lines: readonly string[]): void {
  expect(lines, LAYOUT_ADVICE).toEqual(pinnedLayout(import.meta.dirname, name, STORE_FORMATS.newest));
}

/** Shows printable bytes as they are, and all others as `%XX`. */
function printable(value: SqlValue): string {
  if (!(value instanceof Uint8Array)) return `${value}`;
  const escaped = (byte: string) => `%${Buffer.from(byte, "latin1").toString("hex")}`;
  return Buffer.from(value)
    .toString("latin1")
    .replace(/[^!-~]|%/g, escaped);
}

/** Creates a map, a cache, an entry that expires, a lock's token and a new limit. */
function fill({ apply, run, set }: ReturnType<typeof stateWith>): void {
  set("orders", "ä", "value");
  run("cache", ["open", [true]]);
  set("cache", "expiring", "value", 5000);
  apply(["orders", ["increment", ["count", 2, null]], { lock: ["turn", "7", 0] }]);
  run("", ["limit", [2 ** 21]]);
}

/** Returns the first chunk of a snapshot of a log with one term and one write. */
function snapshotHead(): Buffer {
  const [head] = copyOf([term(1), write(1)], 2).snapshot(() => undefined);
  return Buffer.from(head!);
}

it("keeps the layout of the messages, log entries and commands", () => {
  const { schemas, forms } = MESSAGE_LAYOUTS;
  expectPinned("messages", [
    ...describeSchemas({ ...schemas, ...COMMAND_LAYOUTS }),
    ...Object.entries(forms).flatMap(([name, list]) =>
      list.map((form, code) => `${name} ${code}: ${form.join(" ")}`),
    ),
    `sample: ${printable(encodeEntry(write(1, { timeMs: 3 })))}`,
  ]);
});

it("keeps the layout of a snapshot", () => {
  const source = stateWith();
  fill(source);
  const middle = encodeChunk({ removedIds: [], entries: [source.entry("orders", "count")!] });
  expectPinned("snapshot", [snapshotHead(), ...source.state.snapshot(), middle].map(printable));
});

it("keeps the layout of a dump", () => {
  const source = stateWith();
  source.set("m", "ä\u2028", "'text");
  source.set("m", "expiring", "[1]", 5000);
  const checksum = new DumpChecksum();
  const entries = ["ä\u2028", "expiring"].map((key) => source.entry("m", key)!);
  const lines = Array.from(dumpLines(entries, 0), (line) => checksum.add(line));
  expect([DUMP_START, ...lines, checksum.endLine()], LAYOUT_ADVICE).toEqual(
    pinnedLayout(import.meta.dirname, "dump", DUMP_FORMATS.newest),
  );
});

it("reads the recorded dump of format 2", async () => {
  expect(await Array.fromAsync(parseDump(pinnedLayout(import.meta.dirname, "dump", 2)))).toEqual([
    [["ä\u2028", "'text", null, null], 2],
    [["expiring", "[1]", null, 5000], 3],
  ]);
});

it("keeps the layout of the files", async () => {
  const directory = new SimulatedDisk().open(queueMicrotask);
  const member = new StoredMember(directory);
  member.hardState.id = "member";
  const [source, own] = [stateWith(), stateWith(NO_LIMIT, member.database)];
  fill(source);
  // Some records and tables exist only after a member has received and sent a snapshot.
  take(own.state, source.state.snapshot()).install();
  Array.from(own.state.snapshot());
  own.state.tables.save();
  member.copy.restore(member.copy.openSnapshot(snapshotHead()), false);
  member.log.append(term(2));
  await member.append(2);

  const { connection } = directory;
  const schema = connection.all<[string, string, string]>(
    "SELECT type, name, sql FROM sqlite_master WHERE sql IS NOT NULL ORDER BY name",
  );
  const rowsOf = (table: string) =>
    connection
      .all<SqlValue[]>(`SELECT * FROM ${table}`)
      .map((row) => `${table}: ${row.map(printable).join(" ")}`);
  expectPinned("files", [
    `page size: ${PAGE_BYTES}`,
    ...schema.flatMap(([type, name, sql]) => [
      sql.replace(/\s+/g, " "),
      ...(type === "table" ? rowsOf(name) : []),
    ]),
    `stamp: ${directory.read("stamp")!.replace(/"\d+"/g, '"INODE"')}`,
    `synced: ${JSON.stringify(directory.read("synced"))}`,
  ]);
});
