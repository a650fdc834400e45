/** Fails if a message, a file or a request of a defined service changes while its format number stays the same. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describeSchemas, LAYOUT_ADVICE, pinnedLayout } from "@corosync/lab-process";
import { expect, it, vi } from "vitest";
import { decompress } from "../src/compression.ts";
import { encodeReply } from "../src/defined/calls.ts";
import { FORMAT_LINE, JournalEnd, JournalParser } from "../src/defined/journal-format.ts";
import {
  controlSchema,
  encodeCommandHeader,
  encodeMessage,
  encodeStored,
  headSchema,
  MESSAGE,
  recordSchema,
} from "../src/defined/messages.ts";
import {
  describeThrown,
  RECORD_FORMATS,
  REPLY_CODES,
  REQUEST,
  REQUEST_FORMATS,
  type Reply,
  SERVICE_FORMATS,
} from "../src/defined/protocol.ts";
import {
  type Batch,
  LAST_PIECE,
  PieceReader,
  packBatches,
  piecesOf,
  type Snapshot,
  writeLines,
} from "../src/defined/snapshot.ts";
import type { Entry } from "../src/defined/tasks.ts";
import { TestClient } from "../src/testing/index.ts";
import { FormatRing, writeFiles } from "./format-ring.ts";

const TAG = { ring: 0x0102_0304, round: 5 };
const MEMBERS = [{ nodeId: 1, incarnation: 2 }];
const TIMER = { key: "key", atMs: 7, text: "add [1]", caller: "1.2.3" };

/** These two values have every field, so the type check fails when an optional field or a type of entry is added. */
const SNAPSHOT: Required<Snapshot> = {
  state: { lines: ["é", new Map([[1n, new Date(5)]]), Uint8Array.of(6)] },
  version: 1,
  nowMs: 4,
  callers: new Set([TIMER.caller]),
  timers: { byKey: new Map([[TIMER.key, TIMER]]), inOrder: [TIMER] },
  knownMembers: { toSomePart: MEMBERS, toAllParts: [] },
};
const ENTRIES: { [Type in Entry["type"]]: Required<Extract<Entry, { type: Type }>> } = {
  start: {
    type: "start",
    view: { epochId: "id", members: MEMBERS, operations: ["add"] },
    culprits: [],
    nowMs: 1,
  },
  command: { type: "command", text: "add [1]", caller: "1.2.3", needsReply: true, nowMs: 1 },
  callerLeft: { type: "callerLeft", caller: "1.2.3", nowMs: 1 },
  tick: { type: "tick", nowMs: 1 },
};

function expectPinned(name: string, { newest }: { readonly newest: number }, lines: readonly string[]): void {
  expect(lines, LAYOUT_ADVICE).toEqual(pinnedLayout(import.meta.dirname, name, newest));
}

/** Shows printable bytes as they are, and all others as `%XX`. */
function printable(bytes: Uint8Array | string): string {
  const escaped = (byte: string) => `%${Buffer.from(byte, "latin1").toString("hex")}`;
  return Buffer.from(bytes)
    .toString("latin1")
    .replace(/[^!-~]|%/g, escaped);
}

/** Returns a line with the type of each value within `value`, such as `snapshot.callers[]: string`. */
function shapeOf(path: string, value: unknown): string[] {
  if (typeof value !== "object" || value === null) return [`${path}: ${typeof value}`];
  const children =
    value instanceof Map || value instanceof Set || Array.isArray(value)
      ? Array.from(value.values(), (item) => shapeOf(`${path}[]`, item))
      : Object.entries(value).map(([key, item]) => shapeOf(`${path}.${key}`, item));
  return [`${path}: ${value.constructor.name}`, ...children.flat()];
}

const sortedOnce = (lines: readonly string[]) => [...new Set(lines)].sort();
const shapesOf = (entries: readonly Entry[]) =>
  sortedOnce(entries.flatMap((entry) => shapeOf(entry.type, entry)));
/** The compressed bytes depend on the version of zlib, so only the contents are pinned. */
const unpacked = (base64: string) => printable(decompress(base64, 2 ** 20));

it("keeps the layout of the messages and the datagram", () => {
  const messages = [{ type: "tick", nowMs: 6 } as const, ...piecesOf("line"), LAST_PIECE];
  expectPinned("messages", SERVICE_FORMATS, [
    ...describeSchemas({ control: controlSchema }),
    `handlers: ${JSON.stringify(MESSAGE)}`,
    `command header: ${printable(encodeCommandHeader(TAG, { number: 6, nowMs: 7, connection: 8 }).subarray())}`,
    ...messages
      .map((message) => encodeMessage(TAG, message))
      .map(({ fn, bytes }) => `message for handler ${fn}: ${printable(bytes.subarray())}`),
    `datagram: ${printable(encodeStored({ ...TAG, incarnation: 6, position: 7 }))}`,
  ]);
});

it("keeps the layout of the record", () => {
  expectPinned("record", RECORD_FORMATS, describeSchemas({ record: recordSchema }));
});

it("keeps the layout of the journal, which is also that of a state transfer", async () => {
  const parser = new JournalParser();
  const batches: Batch[] = [];
  const reader = new PieceReader((_, batch) => batches.push(batch));
  for (const piece of parser.push((await writeFiles()).journal).flatMap(piecesOf)) reader.read(piece);
  const entries = batches.flatMap((batch) => batch.entries);
  expect(shapesOf(entries)).toEqual(shapesOf(Object.values(ENTRIES)));

  const end = new JournalEnd();
  const packed = packBatches(["{}", "{}"]);
  expectPinned("journal", SERVICE_FORMATS, [
    ...[FORMAT_LINE, "é", "{}"].map((text) => `line: ${printable(end.encode(text))}`),
    ...Array.from(writeLines(SNAPSHOT), (line) => `slice: ${unpacked(line)}`),
    ...sortedOnce(shapeOf("snapshot", { ...reader.finish(), state: {} })),
    `packed batches: ${packed[0]} ${unpacked(packed.slice(1))}`,
    `fields of a batch: ${sortedOnce(batches.flatMap(Object.keys)).join(" ")}`,
    ...describeSchemas({ batch: headSchema }),
    ...shapesOf(entries),
  ]);
});

it("keeps the layout of the requests, responses and events", async () => {
  const ring = new FormatRing();
  for (const nodeId of [1, 2, 3]) ring.start(nodeId);
  ring.form(1, 2, 3);
  const engine = ring.node(1).engines[0]!;
  const requests: Uint8Array[] = [];
  for (const handler of engine.requests) {
    const { handle } = handler;
    vi.spyOn(handler, "handle").mockImplementation((connection, request) => {
      requests.push(request.copy());
      return handle(connection, request);
    });
  }
  const { client } = ring.connect(1);
  await client.add("é");
  await client.all();
  await (await client.subscribe()).close();

  const raw = new TestClient(engine);
  for (const request of [...requests]) raw.ask(request);
  ring.settle();
  ring.form(1);
  ring.form(1, 2, 3);
  const kinds = Object.keys(REPLY_CODES) as Reply["kind"][];
  // The reason for an outage is a text for people, which may change.
  const withoutReason = (event: Uint8Array) =>
    Buffer.from(event.subarray(24))
      .toString()
      .replace(/"[^"]* [^"]*"/, "TEXT");
  expectPinned("requests", REQUEST_FORMATS, [
    `handlers: ${JSON.stringify(REQUEST)}`,
    ...sortedOnce(requests.map((request) => `request: ${printable(request)}`)),
    ...raw.responses.map((response) => `response: ${printable(response.subarray())}`),
    ...kinds.map(
      (kind) => `${kind}: ${printable(encodeReply(REQUEST.query, { kind, text: "é" })!.subarray())}`,
    ),
    ...shapeOf("thrown error", describeThrown(Object.assign(new Error(), { code: "CODE" }))),
    ...raw.takeEvents().map((event) => `event: ${withoutReason(event)}`),
  ]);
});

it("opens the recorded files of format 4 with all their data", async () => {
  const path = join(import.meta.dirname, "recorded", "format-4", "service_notes_3");
  const files = { record: readFileSync(path, "utf8"), journal: readFileSync(`${path}.journal`) };
  const ring = new FormatRing();
  for (const nodeId of [2, 3]) ring.start(nodeId, files);
  ring.form(2, 3);
  ring.pass(60_000);
  expect(await ring.connect(3).client.all()).toEqual([
    "joined 1,2,3, left ",
    new Map([["in the snapshot", new Date(5)]]),
    "joined 1,2, left 1,2,3",
    "a caller of node 1 left",
    "in the sender's batches",
    "joined 3, left ",
    ["in a batch", "é\n😀", 1n],
    "after 10 ms",
    "a caller of node 3 left",
    // These lines are added after the restart, from the recorded members, callers and timers.
    "joined 2,3, left 1,2,3",
    "a caller of node 1 left",
    "after 60000 ms",
  ]);
  expect(
    [...ring.nodes.values()].flatMap(({ log }) => log.filter((line) => /^(error|warning)/.test(line))),
  ).toEqual([]);
});
