import { readFileSync } from "node:fs";
import { CsError } from "@corosync/client";
import { createCmapEngine } from "@corosync/cmap";
import { type ClearSubject, StatisticsMap } from "@corosync/cmap/internal";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { connectWithRetries } from "../src/cmapctl/connect-with-retries.ts";
import { nodeWith, run } from "./cmapctl-node.ts";
import { SingleNode } from "./single-node.ts";
import { withoutProse } from "./without-prose.ts";

interface Recorded {
  situation: string;
  argv: string[];
  exit: number;
  stdout: string;
  stderr: string;
  stdin?: string;
  input_file?: string;
  uid?: number;
}

const records: Recorded[] = JSON.parse(
  readFileSync(new URL("./vectors/corosync-cmapctl.json", import.meta.url), "utf8"),
).records;
const label = ({ argv, situation }: Recorded) => `${argv.join(" ")}: ${situation}`;

const UP = "three nodes, knet, two links, votequorum, all up";
const up = records.filter(
  ({ situation, argv }) => situation === UP && !argv.includes("-t") && !argv.includes("-T"),
);
const listing = (map: string) => up.find(({ argv }) => argv.slice(1).join(" ") === map)!.stdout;

describe("corosync-cmapctl on a node with the keys of a C node, one command after the other", () => {
  let node: SingleNode;
  beforeAll(async () => {
    node = await nodeWith(listing(""), listing("-m stats"));
  });
  afterAll(() => node[Symbol.asyncDispose]());

  const quirks = (record: Recorded) => {
    const wanted = withoutProse(record);
    const args = record.argv.slice(1).join(" ");
    // C prints negative chars as ints, and an extra bracket with -q.
    if (args === "-b -g test.bin") wanted.stdout = "test.bin (bin) = \\x00\\x01A\\\\\\x7F\\x80\\xFF \n";
    if (args === "-b -q -g test.bin") wanted.stdout = "\\x00\\x01A\\\\\\x7F\\x80\\xFF \n";
    // In the recording, earlier commands had cleared the totals. The values here are fixed.
    if (args.includes("stats.srp.commit_entered") && record.exit === 0) wanted.stdout = expect.any(String);
    return wanted;
  };

  it.each(up.map((record) => [label(record), record] as const))("%s", async (_label, record) => {
    const path = record.argv.at(-1)!;
    const files = record.input_file === undefined ? {} : { [path]: record.input_file };
    const scenario = { files, ...(record.stdin === undefined ? {} : { stdin: record.stdin }) };
    expect(await run(record.argv.slice(1), node, scenario)).toEqual(quirks(record));
  });

  it.each(["-T trk.", "-t trk.a"])("%s prints changes until the user quits", async (args) => {
    const record = records.find(({ argv }) => argv.slice(1).join(" ") === args)!;
    const quit = new AbortController();
    const { map } = node.executive;
    const onStdout = (text: string) => {
      if (text === record.stdout.trimEnd().concat("\n")) quit.abort();
      if (text !== 'Type "q" to finish\n') return;
      map.setNumber("trk.a", "u32", 1);
      map.setNumber("trk.a", "u32", 1);
      map.setNumber("trk.a", "u32", 2);
      map.setString("trk.b", "x");
      map.setString("trk.a", "now text");
      map.delete("trk.a");
      map.delete("trk.b");
    };
    expect(await run(args.split(" "), node, { quit: quit.signal, onStdout })).toEqual(withoutProse(record));
  });
});

/** The recorded situation for commands that trigger an action and print nothing. */
const ACTING = "one node running";
const others = records.filter(
  ({ situation }) => situation !== UP && situation !== ACTING && !situation.startsWith("no daemon"),
);

describe("corosync-cmapctl lists what C listed", () => {
  it.each(others.map((record) => [label(record), record] as const))("%s", async (_label, record) => {
    if (record.uid !== undefined && record.exit !== 0) {
      expect(await run(record.argv.slice(1), 11)).toEqual(withoutProse(record));
      return;
    }
    const stats = record.argv.includes("stats");
    await using node = await nodeWith(stats ? "" : record.stdout, stats ? record.stdout : "");
    expect(await run(record.argv.slice(1), node)).toEqual(withoutProse(record));
  });
});

describe("corosync-cmapctl triggers actions silently, like the C tool", () => {
  const acting = records.filter(({ situation }) => situation === ACTING);
  /** The counters that each argument of -C resets. Clearing knet also clears totem. */
  const CLEARED: Readonly<Record<string, readonly ClearSubject[]>> = {
    knet: ["knet", "totem"],
    totem: ["totem"],
    schedmiss: ["schedmiss"],
  };

  it("has six recorded cases", () => expect(acting).toHaveLength(6));

  it.each(acting.map((record) => [label(record), record] as const))("%s", async (_label, record) => {
    const statistics = new StatisticsMap();
    const cleared: ClearSubject[] = [];
    for (const subject of ["knet", "ipc", "totem", "schedmiss"] as const)
      statistics.onClear(subject, () => cleared.push(subject));
    await using node = await SingleNode.start({ services: [createCmapEngine({ statistics })] });
    await node.executive.ready;
    const args = record.argv.slice(1);
    expect(await run(args, node)).toEqual(withoutProse(record));
    expect(cleared).toEqual(args.includes("-C") ? CLEARED[args.at(-1)!] : []);
    // The log system waits for a change of this key.
    if (args[0] === "-s") expect(node.executive.map.string(args[1]!)).toBe(args[3]);
  });
});

describe("corosync-cmapctl without a daemon", () => {
  const down = records.filter(({ situation }) => situation.startsWith("no daemon"));
  it.each(down.map((record) => [label(record), record] as const))("%s", async (_label, record) => {
    expect(await run(record.argv.slice(1), 2)).toEqual(withoutProse(record));
  });

  it("retries ten times while the daemon is starting", async () => {
    let attempts = 0;
    const busy = () => {
      attempts++;
      return Promise.reject(new CsError("CS_ERR_TRY_AGAIN", "connect"));
    };
    await expect(connectWithRetries(busy, 0)).rejects.toThrow("CS_ERR_TRY_AGAIN");
    expect(attempts).toBe(11);
    await expect(
      connectWithRetries(() => Promise.reject(new CsError("CS_ERR_ACCESS", "connect")), 0),
    ).rejects.toThrow("CS_ERR_ACCESS");
  });
});

describe("corosync-cmapctl values, JSON and tracking", () => {
  let node: SingleNode;
  beforeAll(async () => {
    node = await SingleNode.start({ services: [createCmapEngine()] });
    await node.executive.ready;
  });
  afterAll(() => node[Symbol.asyncDispose]());

  it.each([
    ["i8", "-128", "-128"],
    ["i64", "-9223372036854775808", "-9223372036854775808"],
    ["i64", "99999999999999999999", "9223372036854775807"],
    ["u64", "-1", "18446744073709551615"],
    ["u8", " +7x", "7"],
    ["flt", "1e3zzz", "1000.000000"],
    ["dbl", "1e25", "10000000000000000905969664.000000"],
    ["dbl", "-inf", "-inf"],
    ["dbl", "nan", "nan"],
    ["dbl", ".5", "0.500000"],
    ["flt", "0x1p3", "8.000000"],
    ["dbl", "-0xA.8p-1x", "-5.250000"],
    ["dbl", "0x.8", "0.500000"],
  ])("sets a value of type %s after --: %s", async (type, arg, shown) => {
    expect(await run(["-s", "--", "a.b", type, arg], node)).toEqual({ exit: 0, stdout: "", stderr: "" });
    expect((await run(["-g", "a.b"], node)).stdout).toBe(`a.b (${type}) = ${shown}\n`);
  });

  it.each([
    ["i8", "-129", "A value of type i8 must be between -128 and 127, but is -129"],
    ["u32", "-1", "A value of type u32 must be between 0 and 4294967295, but is -1"],
    ["flt", "x", 'A value of type flt must be a number, but is "x"'],
    ["i16", "", 'A value of type i16 must be a number, but is ""'],
    ["dbl", "0x", 'A value of type dbl must be a number, but is "0x"'],
    ["bin", "/dev/null", "Cannot set a.b: CS_ERR_INVALID_PARAM"],
    ["constructor", "1", 'Unknown value type "constructor". Use -h to list the types.'],
  ])("refuses a value of type %s after --: %s", async (type, arg, text) => {
    const stderr = `${text}\n`;
    expect(await run(["-s", "--", "a.b", type, arg], node)).toEqual({ exit: 1, stdout: "", stderr });
  });

  it("prints one JSON object per line", async () => {
    const { map } = node.executive;
    map.setU64("j.big", 2n ** 64n - 1n);
    map.set("j.bin", { type: "bin", bytes: Uint8Array.of(0, 255) });
    map.setNumber("j.dbl", "dbl", 0.1);
    map.setNumber("j.inf", "dbl", Infinity);
    map.setString("j.str", 'a "b"');
    const { stdout } = await run(["--json", "j."], node);
    expect(
      stdout
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line)),
    ).toEqual([
      { key: "j.big", type: "u64", value: "18446744073709551615" },
      { key: "j.bin", type: "bin", value: "AP8=" },
      { key: "j.dbl", type: "dbl", value: 0.1 },
      { key: "j.inf", type: "dbl", value: "inf" },
      { key: "j.str", type: "str", value: 'a "b"' },
    ]);
  });

  it.each([
    [["-g", "j.none"], "CS_ERR_NOT_EXIST"],
    [["-d", "j.none"], "CS_ERR_NOT_EXIST"],
    [["j.none"], "CS_ERR_NOT_EXIST"],
    [["-s", "j.a", "u8", "x"], "CS_ERR_INVALID_PARAM"],
    [["-g"], "CS_ERR_INVALID_PARAM"],
    [["-m", "none"], "CS_ERR_INVALID_PARAM"],
    [["-m", "constructor"], "CS_ERR_INVALID_PARAM"],
  ])("reports the failure of %j in JSON", async (args, error) => {
    const { exit, stderr } = await run(args, node);
    const stdout = `{"ok":false,"error":"${error}"}\n`;
    expect(exit).toBe(1);
    expect(await run([...args, "--json"], node)).toEqual({ exit, stderr, stdout });
  });

  it.each([
    [["-s", "c.a", "u8", "1"]],
    [["-p", "changes"]],
    [["-d", "c.b"]],
    [["-D", "c."]],
    [["-C", "all"]],
  ])("reports the success of %j in JSON", async (args) => {
    const files = { changes: "c.b u8 2\n" };
    const done = { exit: 0, stdout: '{"ok":true}\n', stderr: "" };
    expect(await run([...args, "--json"], node, { files })).toEqual(done);
  });

  it.each([[["-D", "kept."]], [["-p", "changes"]]])(
    "names keys in JSON that stay, and fails then: %j",
    async (args) => {
      const { map } = node.executive;
      map.setNumber("kept.a", "u8", 1);
      map.setReadOnly("kept.a", false);
      map.setNumber("kept.b", "u8", 1);
      const files = { changes: "^kept.a\n^kept.b\n" };
      expect(await run([...args, "--json"], node, { files })).toEqual({
        exit: 1,
        stdout: '{"key":"kept.a","error":"CS_ERR_ACCESS"}\n{"ok":false,"error":"CS_ERR_ACCESS"}\n',
        stderr: "Cannot delete kept.a: CS_ERR_ACCESS\n",
      });
      expect(map.get("kept.b")).toBeUndefined();
    },
  );

  it.each([
    ["c.n str x\u00a0\n", 0, "changes: line 1 contains a no-break space (U+00A0)"],
    ["\nc.n\tstr\tx\n", 1, "changes: line 2 contains a tab"],
    [[..."^^c.\r\n"].join("\0"), 1, "changes contains a NUL byte. The file was probably saved as UTF-16"],
  ])("names what is hidden in the file %j", async (changes, exit, text) => {
    const result = await run(["-p", "changes"], node, { files: { changes } });
    expect(result).toMatchObject({ exit, stderr: expect.stringContaining(text) });
  });

  it("fails in JSON when there is no file for -p", async () => {
    expect(await run(["-p", "/none", "--json"], node)).toEqual({
      exit: 1,
      stdout: '{"ok":false,"error":"CS_ERR_INVALID_PARAM"}\n',
      stderr: "Cannot read /none: No such file or directory\n",
    });
  });

  it("reports a missing daemon in JSON", async () => {
    const { exit, stdout } = await run(["--json"], 2);
    expect([exit, stdout]).toEqual([1, '{"ok":false,"error":"CS_ERR_LIBRARY"}\n']);
  });

  it("tracks in JSON", async () => {
    const quit = new AbortController();
    const { map } = node.executive;
    const result = run(["--json", "-T", "t."], node, {
      quit: quit.signal,
      onStdout: (text) => {
        if (text.endsWith("\n") && text.includes("delete")) quit.abort();
      },
    });
    const timer = setInterval(() => {
      map.setNumber("t.a", "u8", 1);
      map.delete("t.a");
    }, 5);
    const { stdout } = await result;
    clearInterval(timer);
    expect(
      stdout
        .split("\n")
        .slice(0, 2)
        .map((line) => JSON.parse(line)),
    ).toEqual([
      { event: "create", key: "t.a", type: "u8", value: 1 },
      { event: "delete", key: "t.a", type: "u8", value: 1 },
    ]);
  });

  it("reports a lost connection while tracking", async () => {
    await using other = await SingleNode.start({ services: [createCmapEngine()] });
    await other.executive.ready;
    const result = run(["-t", "a.b"], other, {
      quit: new AbortController().signal,
      onStdout: () => void other.executive.close(),
    });
    expect(await result).toMatchObject({
      exit: 0,
      stderr: "Tracking of the keys has ended: CS_ERR_LIBRARY\n",
    });
  });
});

it.each([
  [["-s", "a.b", "bin", "/dev/zero"], "more than 16384 bytes, but the limit is 16384 bytes"],
  [["-p", "/dev/zero"], "more than 67108864 bytes, but the limit is 67108864 bytes"],
  [
    ["-s", "a.b", "str", "x".repeat(20_000)],
    "INVALID_PARAM. The value has 20000 bytes, but the limit is 16384",
  ],
  [["-g", "é".repeat(200_000)], "NAME_TOO_LONG. The key has 400000 bytes, but the limit is 255"],
  [["-s", "ab", "u8", "1"], "NAME_TOO_LONG. A key must have 3 to 255 characters"],
])("names the limit that an input exceeds (%#)", async (argv, message) => {
  await using node = await SingleNode.start({ services: [createCmapEngine()] });
  expect(await run(argv, node)).toMatchObject({ exit: 1, stderr: expect.stringContaining(message) });
  expect((await run(["-s", "a.b", "str", "x".repeat(16_384)], node)).exit).toBe(0);
});
