import { readFileSync } from "node:fs";
import { ByteSpan } from "@corosync/codec";
import { decodeResponse, encodeRequest, requestHeader, responseHeader } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { CS_OK } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import {
  confchgHeader,
  confchgLength,
  decodeConfchg,
  decodeTotemConfchg,
  deliverHeader,
  partialDeliverHeader,
  totemConfchgHeader,
  totemConfchgLength,
  writeConfchg,
  writeTotemConfchg,
} from "./events.ts";
import { EVENT_ID, REASON, REQUEST_ID, RESPONSE_ID } from "./message-ids.ts";
import {
  encodePartialMcastRequest,
  iterationInitializeRequest,
  iterationRequest,
  joinRequest,
  leaveRequest,
  mcastRequest,
  membershipGetRequest,
  namedIterationInitializeRequest,
  partialMcastRequest,
} from "./requests.ts";
import {
  decodeMembership,
  iterationInitializeResponse,
  iterationNextResponse,
  localGetResponse,
  MEMBERSHIP_COUNT_AT,
  MEMBERSHIP_GET_RESPONSE_BYTES,
  writeMembership,
} from "./responses.ts";

type RecordedAddress = [nodeId: number, pid: number, reason?: number];

interface Expectation {
  id: number;
  name: string;
  size: number;
  error: number;
  group: string;
  pid: number;
  flags: number;
  nodeid: number;
  guarantee: number;
  msglen: number;
  fraglen: number;
  type: number;
  data: string;
  iteration_type: number;
  iteration_handle_hex: string;
  local_nodeid: number;
  members: RecordedAddress[];
  left: RecordedAddress[];
  joined: RecordedAddress[];
  ring: { nodeid: number; seq: number };
}
interface Recorded {
  dir: string;
  len: number;
  hex: string;
  hex_truncated_to?: number;
  expect: Expectation;
}

/** Fills a buffer beforehand, to show which bytes an encoder leaves alone. */
const UNWRITTEN = 0xaa;

const recordingUrl = new URL("../../test/vectors/ipc-cpg.json", import.meta.url);
const recording: { messages: Recorded[] } = JSON.parse(readFileSync(recordingUrl, "utf8"));
const messages = recording.messages.filter((m) => m.hex !== undefined);
const bytesOf = (m: Recorded) => Uint8Array.from(Buffer.from(m.hex, "hex"));
const text = (name: Uint8Array) => Buffer.from(name).toString();
const name = (group: string) => Uint8Array.from(Buffer.from(group));
const handle = (hex: string) => Buffer.from(hex, "hex").readBigUInt64LE();
const address = ([nodeId, pid, reason = REASON.undefined]: RecordedAddress) => ({ nodeId, pid, reason });

/** Checks a recorded message against its expected fields. */
type Check = (bytes: Uint8Array, expected: Expectation) => void;

const requests: Record<string, Check> = {
  local_get: (bytes) => expect(encodeBareRequest(REQUEST_ID.localGet)).toEqual(bytes),
  finalize: (bytes) => expect(encodeBareRequest(REQUEST_ID.finalize).length).toBe(bytes.length),
  join: (bytes, expected) => {
    const fields = { name: name(expected.group), pid: expected.pid, flags: expected.flags };
    expect(joinRequest.decode(bytes)).toEqual(fields);
    const ours = encodeRequest(REQUEST_ID.join, joinRequest, fields);
    expect(joinRequest.decode(ours)).toEqual(fields);
  },
  leave: (bytes, expected) =>
    expect(leaveRequest.decode(bytes)).toEqual({ name: name(expected.group), pid: expected.pid }),
  mcast: (bytes, expected) => {
    expect(mcastRequest.decode(bytes)).toEqual({
      guarantee: expected.guarantee,
      messageLength: expected.msglen,
    });
    expect(text(bytes.subarray(mcastRequest.size))).toBe(expected.data);
  },
  membership_get: (bytes, expected) =>
    expect(membershipGetRequest.decode(bytes)).toEqual({ name: name(expected.group) }),
  iteration_initialize: (bytes, expected) => {
    expect(iterationInitializeRequest.decode(bytes)).toEqual({ type: expected.iteration_type });
    if (expected.group !== undefined)
      expect(text(namedIterationInitializeRequest.decode(bytes).name)).toBe(expected.group);
  },
  iteration_next: (bytes, expected) =>
    expect(iterationRequest.decode(bytes)).toEqual({ handle: handle(expected.iteration_handle_hex) }),
  iteration_finalize: (bytes, expected) =>
    expect(iterationRequest.decode(bytes)).toEqual({ handle: handle(expected.iteration_handle_hex) }),
  partial_mcast: (bytes, expected) => {
    const fields = { guarantee: expected.guarantee, messageLength: expected.msglen, type: expected.type };
    expect(partialMcastRequest.decode(bytes)).toEqual({ ...fields, fragmentLength: expected.fraglen });
    const ours = encodePartialMcastRequest(fields, new Uint8Array(expected.fraglen));
    expect(ours).toHaveLength(expected.size);
    expect(partialMcastRequest.decode(ours)).toEqual(partialMcastRequest.decode(bytes));
  },
};

const responses: Record<string, Check> = {
  local_get: (bytes, expected) =>
    expect(decodeResponse(bytes, localGetResponse, "cpg local_get")).toEqual({
      nodeId: expected.local_nodeid,
    }),
  membership_get: (bytes, expected) => {
    const whole = new Uint8Array(expected.size);
    whole.set(bytes);
    const members = decodeMembership(whole);
    expect(members.map((m) => [m.nodeId, m.pid])).toEqual(expected.members);
    const ours = new Uint8Array(MEMBERSHIP_GET_RESPONSE_BYTES);
    writeMembership(ours, members);
    expect(ours).toHaveLength(expected.size);
    expect(decodeMembership(ours)).toEqual(members);
  },
  iteration_initialize: (bytes, expected) =>
    expect(decodeResponse(bytes, iterationInitializeResponse, "x")).toEqual({
      handle: handle(expected.iteration_handle_hex),
    }),
  iteration_next: (bytes, expected) => {
    if (expected.error !== CS_OK) {
      expect(() => decodeResponse(bytes, iterationNextResponse, "cpg iteration_next")).toThrow(
        "cpg iteration_next: CS_ERR_NO_SECTIONS",
      );
      return;
    }
    const next = decodeResponse(bytes, iterationNextResponse, "x");
    expect({ ...next, name: text(next.name) }).toEqual({
      name: expected.group,
      nodeId: expected.nodeid,
      pid: expected.pid,
    });
  },
};

const events: Record<string, Check> = {
  confchg: (bytes, expected) => {
    const change = decodeConfchg(bytes);
    expect(text(change.name)).toBe(expected.group);
    expect(change.left).toEqual(expected.left.map(address));
    expect(change.joined).toEqual(expected.joined.map(address));
    expect(change.members.map((m) => [m.nodeId, m.pid])).toEqual(expected.members);
    expect(confchgLength(change)).toBe(bytes.length);
    const ours = new Uint8Array(bytes.length).fill(UNWRITTEN);
    writeConfchg(new ByteSpan(ours), change);
    expect(decodeConfchg(ours)).toEqual(change);
    expect(ours[0]).toBe(UNWRITTEN); // the header is the caller's
  },
  totem_confchg: (bytes, expected) => {
    const change = decodeTotemConfchg(bytes);
    expect(change).toEqual({
      ringId: { representative: expected.ring.nodeid, sequence: expected.ring.seq },
      members: expected.members,
    });
    expect(totemConfchgLength(change.members.length)).toBe(bytes.length);
    const ours = new Uint8Array(bytes.length).fill(UNWRITTEN);
    writeTotemConfchg(new ByteSpan(ours), change);
    expect(decodeTotemConfchg(ours)).toEqual(change);
  },
  deliver: (bytes, expected) => {
    const fields = deliverHeader.decode(bytes);
    expect({ ...fields, name: text(fields.name) }).toEqual({
      name: expected.group,
      messageLength: expected.msglen,
      nodeId: expected.nodeid,
      pid: expected.pid,
    });
    expect(text(bytes.subarray(deliverHeader.size))).toBe(expected.data);
  },
  partial_deliver: (bytes, expected) => {
    const fields = partialDeliverHeader.decode(bytes);
    expect({ ...fields, name: text(fields.name) }).toEqual({
      name: expected.group,
      messageLength: expected.msglen,
      fragmentLength: expected.fraglen,
      nodeId: expected.nodeid,
      pid: expected.pid,
      type: expected.type,
    });
  },
};

/** The checks, by the direction and the name of a message. */
const CHECKS: Readonly<Record<string, Readonly<Record<string, Check>>>> = {
  request: requests,
  response: responses,
  event: events,
};

/** Our ids, by the names in the recording. */
const IDS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  request: REQUEST_ID,
  response: RESPONSE_ID,
  event: EVENT_ID,
};
/** The recorded responses whose ids are not compared with ours, because we refuse zero-copy requests. */
const ZERO_COPY_RESPONSES = new Set([
  "zc_alloc reply (id 0, error field uninitialised)",
  "zc_free reply (id 0, error field uninitialised)",
  "mcast(zc_execute)",
]);
const camelCase = (name: string) => name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());

describe("IPC messages recorded between libcpg and the C daemon", () => {
  const seen = new Set<string>();
  for (const message of messages) {
    const expected = message.expect;
    const check = CHECKS[message.dir]?.[expected.name];
    it(`${message.dir} ${expected.name}, ${message.len} bytes`, () => {
      const bytes = bytesOf(message);
      const header = message.dir === "request" ? requestHeader : responseHeader;
      expect(header.decode(bytes)).toMatchObject({ id: expected.id, size: expected.size });
      if (!ZERO_COPY_RESPONSES.has(expected.name))
        expect(IDS[message.dir]?.[camelCase(expected.name)]).toBe(expected.id);
      check?.(bytes, expected);
    });
    if (check !== undefined) seen.add(`${message.dir} ${expected.name}`);
  }

  it("cover every layout of this protocol", () => {
    expect(seen.size).toBe(
      Object.keys(requests).length + Object.keys(responses).length + Object.keys(events).length,
    );
  });
});

describe("arbitrary IPC messages", () => {
  it("are rejected when a count exceeds the message length", () => {
    const event = new Uint8Array(confchgHeader.size);
    new DataView(event.buffer).setUint32(confchgHeader.at.leftCount, 1, true);
    expect(() => decodeConfchg(event)).toThrow(/1 entries in 184 bytes/);
    const ring = new Uint8Array(totemConfchgLength(0));
    new DataView(ring.buffer).setUint32(totemConfchgHeader.at.memberCount, 2, true);
    expect(() => decodeTotemConfchg(ring)).toThrow(/2 nodes in 48 bytes/);
    const members = new Uint8Array(40);
    new DataView(members.buffer).setUint32(MEMBERSHIP_COUNT_AT, 1, true);
    expect(() => decodeMembership(members)).toThrow(/1 in 40 bytes/);
  });
});
