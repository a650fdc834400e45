import { readFileSync } from "node:fs";
import type { Struct } from "@corosync/codec";
import { decodeResponse, encodeRequest, requestHeader, responseHeader } from "@corosync/engine";
import { requireOk } from "@corosync/engine/internal";
import { describe, expect, it } from "vitest";
import { decodeNotification, notificationLength, writeNotification } from "./events.ts";
import { EVENT_ID, REQUEST_ID, RESPONSE_ID, receivedValue, typeNumber } from "./message-ids.ts";
import {
  adjustRequest,
  deleteRequest,
  encodeSetRequest,
  getRequest,
  handleRequest,
  iterInitRequest,
  setCurrentMapRequest,
  setRequest,
  trackAddRequest,
} from "./requests.ts";
import {
  decodeValue,
  getResponse,
  handleResponse,
  iterNextResponse,
  trackDeleteResponse,
} from "./responses.ts";

interface Name {
  length: number;
  value: string;
}
interface Decoded {
  id: number;
  size: number;
  error: number;
  key_name: Name;
  prefix: Name;
  value_len: string;
  type: number;
  value: string;
  step: number;
  iter_handle: string;
  track_handle: string;
  track_type: number;
  track_inst_handle: string;
  map: number;
  event: number;
  new_value_type: number;
  old_value_type: number;
  new_value: string;
  old_value: string;
}
interface Recorded {
  dir: "request" | "response" | "event";
  message: string;
  hex: string;
  canonical_hex?: string;
  decoded: Decoded;
}

const messages: (Recorded & { label: string })[] = JSON.parse(
  readFileSync(new URL("../../test/vectors/ipc-cmap.json", import.meta.url), "utf8"),
).sets.flatMap(({ name, messages }: { name: string; messages: Recorded[] }) =>
  messages.map((m, i) => ({ ...m, label: `${name} ${i}: ${m.dir} ${m.message}` })),
);
const bytesOf = (hex: string) => Uint8Array.from(Buffer.from(hex, "hex"));
const value = (type: number, hex: string) => receivedValue(type, bytesOf(hex));

/** Decodes the recorded bytes, compares, and encodes to the same bytes without their padding. */
function bothWays<T>(m: Recorded, id: number, layout: Struct<T>, fields: T): void {
  expect(layout.decode(bytesOf(m.hex))).toEqual(fields);
  expect(Buffer.from(encodeRequest(id, layout, fields)).toString("hex")).toBe(m.canonical_hex ?? m.hex);
}

const requests: Record<string, (m: Recorded) => void> = {
  set: (m) => {
    const { key_name, value_len, type } = m.decoded;
    const fields = { key: key_name.value, length: Number(value_len), type };
    expect(setRequest.decode(bytesOf(m.hex))).toEqual(fields);
    const sent = value(type, m.decoded.value);
    if (sent === null) return; // one of the recorded errors: an unknown type
    const ours = encodeSetRequest(key_name.value, sent);
    expect(Buffer.from(ours).toString("hex")).toBe(m.canonical_hex ?? m.hex);
  },
  delete: (m) => bothWays(m, REQUEST_ID.delete, deleteRequest, { key: m.decoded.key_name.value }),
  get: (m) =>
    bothWays(m, REQUEST_ID.get, getRequest, {
      key: m.decoded.key_name.value,
      bufferLength: Number(m.decoded.value_len),
    }),
  adjust_int: (m) =>
    bothWays(m, REQUEST_ID.adjust, adjustRequest, { key: m.decoded.key_name.value, step: m.decoded.step }),
  iter_init: (m) =>
    bothWays(m, REQUEST_ID.iterInit, iterInitRequest, { prefix: m.decoded.prefix.value || null }),
  iter_next: (m) =>
    bothWays(m, REQUEST_ID.iterNext, handleRequest, { handle: BigInt(m.decoded.iter_handle) }),
  iter_finalize: (m) =>
    bothWays(m, REQUEST_ID.iterFinalize, handleRequest, { handle: BigInt(m.decoded.iter_handle) }),
  track_add: (m) =>
    bothWays(m, REQUEST_ID.trackAdd, trackAddRequest, {
      key: m.decoded.key_name.value || null,
      type: m.decoded.track_type,
      cookie: BigInt(m.decoded.track_inst_handle),
    }),
  track_delete: (m) =>
    bothWays(m, REQUEST_ID.trackDelete, handleRequest, { handle: BigInt(m.decoded.track_handle) }),
  set_current_map: (m) => bothWays(m, REQUEST_ID.setCurrentMap, setCurrentMapRequest, { map: m.decoded.map }),
};

const bare = (m: Recorded) => expect(() => requireOk(bytesOf(m.hex), "x")).not.toThrow();

const responses: Record<string, (m: Recorded) => void> = {
  set: bare,
  delete: bare,
  adjust_int: bare,
  iter_finalize: bare,
  set_current_map: bare,
  get: (m) => {
    const { value_len, type } = m.decoded;
    const fields = { length: Number(value_len), type };
    expect(decodeResponse(bytesOf(m.hex), getResponse, "x")).toEqual(fields);
    if (m.decoded.size > getResponse.size)
      expect(decodeValue(bytesOf(m.hex), "x")).toEqual(value(type, m.decoded.value));
  },
  iter_init: (m) =>
    expect(decodeResponse(bytesOf(m.hex), handleResponse, "x")).toEqual({
      handle: BigInt(m.decoded.iter_handle),
    }),
  iter_next: (m) =>
    expect(decodeResponse(bytesOf(m.hex), iterNextResponse, "x")).toEqual({
      key: m.decoded.key_name.value,
      length: Number(m.decoded.value_len),
      type: m.decoded.type,
    }),
  track_add: (m) =>
    expect(decodeResponse(bytesOf(m.hex), handleResponse, "x")).toEqual({
      handle: BigInt(m.decoded.track_handle),
    }),
  track_delete: (m) =>
    expect(decodeResponse(bytesOf(m.hex), trackDeleteResponse, "x")).toEqual({
      cookie: BigInt(m.decoded.track_inst_handle),
    }),
};

const RESPONSE_IDS: Record<string, number> = {
  set: RESPONSE_ID.set,
  delete: RESPONSE_ID.delete,
  get: RESPONSE_ID.get,
  adjust_int: RESPONSE_ID.adjust,
  iter_init: RESPONSE_ID.iterInit,
  iter_next: RESPONSE_ID.iterNext,
  iter_finalize: RESPONSE_ID.iterFinalize,
  track_add: RESPONSE_ID.trackAdd,
  track_delete: RESPONSE_ID.trackDelete,
  set_current_map: RESPONSE_ID.setCurrentMap,
  generic_error: 0,
};

describe("messages between C's libcmap and the C daemon (spec quorum 4.7)", () => {
  it("are of every kind", () => {
    const kinds = (dir: string) => new Set(messages.filter((m) => m.dir === dir).map((m) => m.message));
    expect([...kinds("request")].sort()).toEqual(Object.keys(requests).sort());
    expect([...kinds("response")].sort()).toEqual(Object.keys(RESPONSE_IDS).sort());
    expect([...kinds("event")]).toEqual(["notify_callback"]);
  });

  it.each(messages.filter((m) => m.dir === "request").map((m) => [m.label, m] as const))("%s", (_, m) => {
    const bytes = bytesOf(m.hex);
    expect(requestHeader.decode(bytes)).toEqual({ id: m.decoded.id, size: bytes.length });
    requests[m.message]!(m);
  });

  it.each(messages.filter((m) => m.dir === "response").map((m) => [m.label, m] as const))("%s", (_, m) => {
    const bytes = bytesOf(m.hex);
    const { error } = m.decoded;
    expect(responseHeader.decode(bytes)).toEqual({ id: RESPONSE_IDS[m.message], size: bytes.length, error });
    if (error === 1) responses[m.message]!(m);
    else expect(() => requireOk(bytes, "cmap call")).toThrow(expect.objectContaining({ number: error }));
  });

  it.each(messages.filter((m) => m.dir === "event").map((m) => [m.label, m] as const))("%s", (_, m) => {
    const { decoded } = m;
    const bytes = bytesOf(m.hex);
    const notification = decodeNotification(bytes);
    expect(notification).toEqual({
      cookie: BigInt(decoded.track_inst_handle),
      key: decoded.key_name.value,
      event: decoded.event,
      newValue: value(decoded.new_value_type, decoded.new_value),
      oldValue: value(decoded.old_value_type, decoded.old_value),
    });
    const ours = new Uint8Array(notificationLength(notification));
    responseHeader.encodeInto({ id: EVENT_ID.notify, size: ours.length, error: 1 }, ours);
    writeNotification(ours, notification);
    expect(Buffer.from(ours).toString("hex")).toBe(m.canonical_hex ?? m.hex);
  });
});

describe("untrusted cmap messages", () => {
  it("have no key without a NUL, so that nothing behind it is read", () => {
    const bytes = encodeRequest(REQUEST_ID.delete, deleteRequest, { key: "a.b" });
    bytes.fill(0x61, 24);
    expect(() => deleteRequest.decode(bytes)).toThrow("mar_name.value: has no NUL");
  });

  it("take a key up to its NUL, whatever length is claimed", () => {
    const bytes = encodeRequest(REQUEST_ID.delete, deleteRequest, { key: "a.b" });
    new DataView(bytes.buffer).setUint16(16, 0xffff, true);
    expect(deleteRequest.decode(bytes)).toEqual({ key: "a.b" });
  });

  it("hold no value longer than themselves", () => {
    const notification = { cookie: 1n, key: "a.b", event: 2, newValue: value(2, "01"), oldValue: null };
    const bytes = new Uint8Array(notificationLength(notification));
    writeNotification(bytes, notification);
    new DataView(bytes.buffer).setUint32(328, 1, true);
    expect(() => decodeNotification(bytes)).toThrow("1 and 1 in 337 bytes");
    const response = getResponse.encode({ length: 17, type: typeNumber("bin") }, 16);
    responseHeader.encodeInto({ id: 2, size: 56, error: 1 }, response.subarray(0, 24));
    expect(() => decodeValue(response, "cmap get")).toThrow("17 in 56 bytes");
  });
});
