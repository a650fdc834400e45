/** Fails if a message, a file or a request of a defined service changes while its format number stays the same. */

import { TestClient } from "@corosync/engine/testing";
import { describeSchemas, LAYOUT_ADVICE, pinnedLayout } from "@corosync/lab-process";
import { expect, it, vi } from "vitest";
import { FORMAT_LINE, JournalEnd, JournalParser } from "../src/journal/journal-format.ts";
import type { Step } from "../src/machine/changes/change-writer.ts";
import { failureOf } from "../src/machine/outcomes.ts";
import { PieceReader } from "../src/machine/piece-reader.ts";
import { captureOf, type Snapshot } from "../src/machine/snapshot.ts";
import * as admin from "../src/protocol/admin-requests.ts";
import { encodeChecksums, nextChecksum } from "../src/protocol/checksums.ts";
import { decompress } from "../src/protocol/compression.ts";
import { consumerCommandSchema, consumerQuerySchema } from "../src/protocol/consumer-requests.ts";
import { encodeDatagram } from "../src/protocol/datagrams.ts";
import { type Entry, formatEntry } from "../src/protocol/entry.ts";
import { invalid } from "../src/protocol/invalid-argument.ts";
import {
  controlSchema,
  encodeCommandHeader,
  encodeMessage,
  headSchema,
  MESSAGE,
  recordSchema,
} from "../src/protocol/messages.ts";
import {
  callOptionsSchema,
  commandOptionsSchema,
  formatRequest,
  RECORD_FORMATS,
  REPLY_CODES,
  REQUEST,
  REQUEST_FORMATS,
  type Reply,
  SERVICE_FORMATS,
} from "../src/protocol/requests.ts";
import {
  type Batch,
  isPackedBatches,
  packBatches,
  piecesOf,
  unpackLine,
} from "../src/protocol/transfer-lines.ts";
import { encodeReply } from "../src/serving/calls.ts";
import type { Verb } from "../src/values/guards/write-log.ts";
import { FormatRing, writeFiles } from "./format-ring.ts";
import { guarded, run } from "./guarded-state.ts";

const TAG = { ring: 0x0102_0304, round: 5 };
const SEED = "0123456789abcdef0123456789abcdef";
const MEMBERS = [{ nodeId: 1, incarnation: 2 }];
const TIMER = { key: "key", atMs: 7, text: "add [1]", caller: "1.2.3", pauses: true as const };

/** These two values have every field, so the type check fails when an optional field or a type of entry is added. */
const SNAPSHOT: Required<Snapshot> = {
  state: guarded({ lines: ["é", new Map([[1n, new Date(5)]]), Uint8Array.of(6)] }).state,
  version: 1,
  nowMs: 4,
  callers: new Set([TIMER.caller]),
  timers: { byKey: new Map([[TIMER.key, TIMER]]), heap: [], pausingHeap: [TIMER], parked: [], servingMs: 3 },
  eventLog: {
    events: new Map([[2, "id.2 5 [1]"]]),
    last: 2,
    consumers: new Map([
      ["name", { position: 1, bytes: 6, holder: "1.2.3", gap: { count: 1, fromMs: 4, toMs: 4 } }],
    ]),
  },
  knownMembers: { toSomePart: MEMBERS, toAllParts: [] },
  replies: {
    current: new Map([["add new", "result:3 1"]]),
    previous: new Map([["add old", "thrown 2"]]),
    bytes: 8,
    ageMs: 9,
    lifetimeMs: 10,
    previousLifetimeMs: 11,
  },
};
const ENTRIES: { [Type in Entry["type"]]: Required<Extract<Entry, { type: Type }>> } = {
  start: {
    type: "start",
    view: { epochId: "id", members: MEMBERS, operations: ["add"] },
    culprits: [],
    nowMs: 1,
    seed: SEED,
  },
  command: {
    type: "command",
    text: "add [1]",
    caller: "1.2.3",
    needsReply: true,
    nowMs: 1,
    seed: SEED,
    key: "key",
    firstSentMs: 0,
    argumentDigest: 3,
  },
  callerLeft: { type: "callerLeft", caller: "1.2.3", nowMs: 1, seed: SEED },
  tick: { type: "tick", nowMs: 1, seed: SEED },
};

/** The type check fails when a verb is added. */
const VERBS: Record<Verb, true> = {
  ...{ array: true, sparse: true, object: true, bare: true, map: true, set: true, date: true, leaf: true },
  ...{ restrict: true, put: true, unset: true, last: true, splice: true, holes: true, store: true },
  ...{ delete: true, time: true, text: true, bytes: true },
};

function recordOfEveryVerb() {
  const holder = guarded({
    object: { gone: 1, moved: 2, kept: 3 } as Record<string, unknown>,
    list: [1, 2, 3],
    holey: [1],
    map: new Map([
      ["gone", 1],
      ["kept", 2],
    ]),
    date: new Date(1),
    url: new URL("https://example.org/"),
    bytes: new Uint8Array(300),
  });
  return run(holder, ({ object, list, holey, map, date, url, bytes }) => {
    for (const key of ["gone", "moved"]) delete object[key];
    object.moved = 2;
    object.added = [
      Object.freeze({ list }),
      Object.create(null),
      Object.assign([], { 5000: 1 }),
      ...[new Map([[1n, undefined]]), new Set([Number.NaN]), new Date(2), /a/g],
    ];
    list.push(4);
    holey.length = 5000;
    map.set("added", 3).delete("gone");
    date.setTime(3);
    url.hash = "a";
    bytes[7] = 1;
  });
}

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
/** The compressed bytes depend on the version of zlib, so only the contents are pinned. */
const unpacked = (base64: string) => printable(decompress(base64, 2 ** 20));

it("keeps the layout of the messages and the datagrams", () => {
  const messages = [{ type: "tick", nowMs: 6, seed: SEED } as const, ...piecesOf("line")];
  // All commands share this buffer, in whose first 16 bytes the executive may have written its header.
  const header = encodeCommandHeader(TAG, { number: 6, nowMs: 7, connection: 8, seed: SEED }).subarray();
  expectPinned("messages", SERVICE_FORMATS, [
    ...describeSchemas({ control: controlSchema, options: commandOptionsSchema }),
    `handlers: ${JSON.stringify(MESSAGE)}`,
    `command header: ${printable(Buffer.from(header).fill(0, 0, 16))}`,
    ...[{}, { key: "é", firstSentMs: 9, argumentDigest: 10 }].map(
      (options) => `command text: ${printable(formatRequest({ options, text: "add [1]" }))}`,
    ),
    ...messages
      .map((message) => encodeMessage(TAG, message))
      .map(({ fn, bytes }) => `message for handler ${fn}: ${printable(bytes.subarray())}`),
    ...(["stored", "question", "answer"] as const).map(
      (type) =>
        `datagram ${type}: ${printable(encodeDatagram({ type, ...TAG, incarnation: 6, number: 7, checksum: 8 }))}`,
    ),
    `checksums: ${encodeChecksums([1, nextChecksum(2, 3)])}`,
  ]);
});

it("keeps the layout of the administrative requests", () => {
  expectPinned("admin", admin.ADMIN_FORMATS, [
    `handler: ${admin.ADMIN_REQUEST}`,
    `codes: ${JSON.stringify(admin.ADMIN_CODES)}`,
    ...describeSchemas({
      request: admin.adminRequestSchema,
      exported: admin.exportedSchema,
      restored: admin.restoredSchema,
      forecast: admin.forecastSchema,
      timeReset: admin.timeResetSchema,
      journals: admin.journalsSchema,
    }),
  ]);
});

it("keeps the layout of the record", () => {
  expectPinned("record", RECORD_FORMATS, describeSchemas({ record: recordSchema }));
});

it("keeps the layout of the journal, which is also that of a state transfer", async () => {
  const lines = new JournalParser().push((await writeFiles()).journal);
  const reader = new PieceReader(() => expect.unreachable());
  for (const piece of lines.flatMap(piecesOf)) reader.read(piece);
  const batches = lines
    .filter(isPackedBatches)
    .flatMap((line) => unpackLine(line))
    .map((json): Batch => JSON.parse(json));
  const entries = batches.flatMap((batch) => batch.entries);
  expect(sortedOnce(entries.map(({ type }) => type))).toEqual(Object.keys(ENTRIES).sort());
  const { steps, hash } = recordOfEveryVerb();
  expect(sortedOnce(steps.map(([, verb]) => verb))).toEqual(Object.keys(VERBS).sort());

  const end = new JournalEnd();
  const packed = packBatches(["{}", "{}"]);
  expectPinned("journal", SERVICE_FORMATS, [
    ...[FORMAT_LINE, "é", "{}"].map((text) => `line: ${printable(end.encode(text))}`),
    `slice: ${printable(captureOf(SNAPSHOT).nextSlice())}`,
    ...sortedOnce(shapeOf("snapshot", { ...reader.finish(), state: {} })),
    `packed batches: ${packed[0]} ${unpacked(packed.slice(1))}`,
    `fields of a batch: ${sortedOnce(batches.flatMap(Object.keys)).join(" ")}`,
    ...describeSchemas({ batch: headSchema }),
    ...Object.values(ENTRIES).map(
      (entry) => `entry: ${formatEntry(entry, { outcome: "result", changes: "[]" }, 2)}`,
    ),
    ...steps.map((step) => `step: ${JSON.stringify(step)}`),
    `hash of those steps: ${hash}`,
    ...sortedOnce(
      entries
        .flatMap(({ changes = [] }) => changes as Step[])
        .filter(([number]) => number === 0)
        .map(([, verb, ...items]) => `bookkeeping: ${verb} ${items.map((item) => typeof item).join(" ")}`),
    ),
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
  await client.add("once", { idempotencyKey: "key" });
  await client.add("again", { idempotencyKey: "series", keySequence: 2 });
  await client.all();
  await client.all(undefined, { local: true });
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
    ...describeSchemas({ options: callOptionsSchema, consumerCommandSchema, consumerQuerySchema }),
    ...sortedOnce(requests.map((request) => `request: ${printable(request)}`)),
    ...raw.responses.map((response) => `response: ${printable(response.subarray())}`),
    ...kinds.map(
      (kind) => `${kind}: ${printable(encodeReply(REQUEST.query, { kind, text: "é" })!.subarray())}`,
    ),
    ...shapeOf("thrown error", failureOf(Object.assign(new Error(), { code: "CODE", data: 1 })).error),
    `issues: ${invalid([{ message: "text", path: ["key", 0] }]).reply.text}`,
    ...raw.takeEvents().map((event) => `event: ${withoutReason(event)}`),
  ]);
});
