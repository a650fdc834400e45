import { join } from "node:path";
import { Readable } from "node:stream";
import { type LoggedEntry, serialize } from "@corosync/service/internal";
import { expect, it } from "vitest";
import { checkLine } from "../../test/json-lines.ts";
import { runService } from "./corosync-service.ts";
import { isSelected, jsonLineOf, type LogFilter, textLineOf } from "./log-line.ts";

const RECORDED = join(import.meta.dirname, "../../../../packages/service/test/recorded");
const FILE = `${RECORDED}/format-6/service_journal_1.journal`;

async function run(...args: string[]) {
  const output = { stdout: "", stderr: "" };
  const code = await runService(args, {
    stdout: (text) => (output.stdout += text),
    stderr: (text) => (output.stderr += text),
    waitFor: () => undefined,
    stdin: () => Readable.from([]),
    drained: async () => undefined,
    beginChange: () => undefined,
    isTerminal: () => false,
  });
  return { code, ...output };
}

const entry = (fields: Partial<LoggedEntry>): LoggedEntry => ({
  position: "0000000a:2",
  timeMs: 1000,
  type: fields.text === undefined ? "tick" : "command",
  changesState: false,
  ...fields,
});
const call = (name: string, argument?: unknown) => `${name} ${serialize(argument)}`;

const ENTRIES = {
  add: entry({ text: call("add"), caller: "1.7.3", outcome: "result" }),
  thrown: entry({ text: call("pay"), caller: "12.7.3", outcome: "thrown no", timeMs: 2000 }),
  builtIn: entry({ text: call("subscribe"), caller: "1.7.30", outcome: "result" }),
  idleTick: entry({}),
  timer: entry({ timers: ["add"] }),
  idleLeft: entry({ type: "callerLeft", caller: "2.7.3" }),
  left: entry({ type: "callerLeft", caller: "2.7.3", changesState: true }),
};

it.each<[Partial<LogFilter>, string[]]>([
  [{}, ["add", "thrown", "timer", "left"]],
  [{ all: true }, Object.keys(ENTRIES)],
  [{ command: ["add", "subscribe"] }, ["add", "builtIn", "timer"]],
  [{ caller: "1" }, ["add"]],
  [{ caller: "1.7.3", all: true }, ["add"]],
  [{ failed: true }, ["thrown"]],
  [{ since: 2000 }, ["thrown"]],
  [{ before: 2000 }, ["add", "timer", "left"]],
])("the filter %j selects %j", (filter, names) => {
  const selected = Object.entries(ENTRIES).filter(([, one]) =>
    isSelected(one, { all: false, failed: false, ...filter }),
  );
  expect(selected.map(([name]) => name)).toEqual(names);
});

it.each<[Partial<LoggedEntry>, string]>([
  [{ text: call("add", new Set([1n])), outcome: `result ${serialize(7)}` }, "add(Set { 1n }) -> ok 7"],
  [{ text: call("add"), outcome: `result ${serialize("long").slice(0, -3)}` }, "add() -> ok"],
  [{ text: call("add"), outcome: "not run: result", key: "k" }, 'add() -> repeated  (key "k")'],
  [{ text: call("add"), outcome: "not run: unsupported" }, 'add() -> refused "unsupported"'],
  [{ text: "a\u001b raw", outcome: "thrown \u009b\n" }, 'a\\x1b("raw") -> thrown "\\u009b\\n"'],
  [{ timers: ["a", "b"], changesState: true }, "[tick]  (timers ran a, b; state changed)"],
])("prints an entry in one line (%#)", (fields, text) => {
  expect(textLineOf(entry(fields))).toBe(`0000000a:2  1970-01-01T00:00:01.000Z  -  ${text}\n`);
  const json = jsonLineOf(entry(fields));
  expect(json).toMatch(/^\P{Cc}+\n$/u);
  checkLine("serviceLogEntry", json);
});

it.each([
  ["notes", `${RECORDED}/format-4/service_notes_3.journal`],
  ["notes", `${RECORDED}/format-5/service_notes_3.journal`],
  ["journal", FILE],
])("prints the commands of %s in %s, and restore accepts each position", async (name, file) => {
  const { code, stdout, stderr } = await run("log", name, file, "--json");
  expect([code, stderr]).toEqual([0, expect.stringContaining("may not have been committed")]);
  const lines = stdout.trimEnd().split("\n");
  expect(lines.map((line) => JSON.parse(line))).toContainEqual(
    expect.objectContaining({ command: "add", argument: expect.anything() }),
  );
  for (const line of lines) {
    checkLine("serviceLogEntry", line);
    const { position } = JSON.parse(line);
    const restored = await run("restore", name, file, "--until", position, "--dry-run");
    expect(restored.stdout).toContain(`before entry ${position}`);
  }
});

it.each([
  [["log", "jobs", FILE], 1, 'a journal of the service "journal"'],
  [["log", "journal", `${FILE}.missing`], 1, "ENOENT"],
  [["log", "journal", import.meta.filename], 1, "neither a backup nor a journal"],
  [["log", "journal", `${RECORDED}/format-6/journal.backup`], 0, "no entries"],
  [["log", "journal", FILE, "--follow"], 2, "name no file"],
  [["log", "journal", FILE, "--since", "2027-01-08"], 2, "a time zone"],
  [["restore", "journal", FILE, "--until", "57"], 2, "such as 9f3a01c2:57"],
  [["restore", "journal", FILE, "--until", "00000000:2"], 1, "no entry 00000000:2. Nothing was changed."],
])("%j exits with %i", async (args, code, text) => {
  expect(await run(...args)).toEqual({ code, stdout: "", stderr: expect.stringContaining(text) });
});
