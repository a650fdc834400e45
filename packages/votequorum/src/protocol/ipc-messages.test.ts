import { readFileSync } from "node:fs";
import type { Struct } from "@corosync/codec";
import { decodeResponse, encodeRequest, requestHeader, responseHeader } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { describe, expect, it } from "vitest";
import {
  decodeExpectedVotesEvent,
  decodeNodeListEvent,
  decodeQuorumEvent,
  EXPECTED_VOTES_EVENT_BYTES,
  nodeListEventLength,
  quorumEventLength,
  writeExpectedVotesEvent,
  writeNodeListEvent,
  writeQuorumEvent,
} from "./events.ts";
import { EVENT_ID, REQUEST_ID, RESPONSE_ID } from "./message-ids.ts";
import {
  deviceMasterWinsRequest,
  deviceNameRequest,
  devicePollRequest,
  deviceUpdateRequest,
  getInfoRequest,
  getInfoResponse,
  setExpectedRequest,
  setVotesRequest,
  trackStartRequest,
} from "./requests.ts";

interface Decoded {
  id: number;
  size: number;
  error: number;
  nodeid: number;
  state: number;
  votes: number;
  expected_votes: number;
  highest_expected: number;
  total_votes: number;
  quorum: number;
  flags: number;
  qdevice_votes: number;
  qdevice_name: string;
  context: string;
  track_flags: number;
  name: string;
  oldname: string;
  newname: string;
  cast_vote: number;
  allow: number;
  ring_nodeid: number;
  ring_seq: string;
  quorate: number;
  node_list: unknown[];
}
interface Recorded {
  dir: "request" | "response" | "event";
  service: string;
  message: string;
  hex: string;
  canonical_hex?: string;
  decoded: Decoded;
}

const file = new URL("../../test/vectors/ipc-votequorum.json", import.meta.url);
const sets: { name: string; messages: Recorded[] }[] = JSON.parse(readFileSync(file, "utf8")).sets;
const recorded = sets.flatMap(({ name, messages }) =>
  messages
    .filter(({ service }) => service === "votequorum")
    .map((message, i) => ({ title: `${name} ${i}: ${message.dir} ${message.message}`, ...message })),
);
const bytesOf = (hex: string) => Uint8Array.from(Buffer.from(hex, "hex"));
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

/** Decodes the captured bytes, and returns our encoding of the same message. */
type Check = (seen: Uint8Array, decoded: Decoded) => Uint8Array;

function request<T>(id: number, layout: Struct<T>, fields: (decoded: Decoded) => T): Check {
  return (seen, decoded) => {
    expect(layout.decode(seen)).toEqual(fields(decoded));
    return encodeRequest(id, layout, fields(decoded));
  };
}

function message(id: number, size: number, error: number, write: (bytes: Uint8Array) => void): Uint8Array {
  const bytes = new Uint8Array(size).fill(0xee, 24);
  write(bytes);
  responseHeader.encodeInto({ id, size, error }, bytes);
  return bytes;
}

function context({ context: text }: Decoded): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(text), true);
  return bytes;
}

const status: Check = (_, { error }) => message(RESPONSE_ID.status, 24, error, () => {});

const checks: Record<string, Check> = {
  "request getinfo": request(REQUEST_ID.getInfo, getInfoRequest, (d) => ({ nodeId: d.nodeid })),
  "request setexpected": request(REQUEST_ID.setExpected, setExpectedRequest, (d) => ({
    expectedVotes: d.expected_votes,
  })),
  "request setvotes": request(REQUEST_ID.setVotes, setVotesRequest, (d) => ({
    votes: d.votes,
    nodeId: d.nodeid,
  })),
  "request trackstart": request(REQUEST_ID.trackStart, trackStartRequest, (d) => ({
    context: context(d),
    flags: d.track_flags,
  })),
  "request trackstop": () => encodeBareRequest(REQUEST_ID.trackStop),
  "request qdevice_register": request(REQUEST_ID.deviceRegister, deviceNameRequest, ({ name }) => ({ name })),
  "request qdevice_unregister": request(REQUEST_ID.deviceUnregister, deviceNameRequest, ({ name }) => ({
    name,
  })),
  "request qdevice_update": request(REQUEST_ID.deviceUpdate, deviceUpdateRequest, (d) => ({
    oldName: d.oldname,
    newName: d.newname,
  })),
  "request qdevice_poll": request(REQUEST_ID.devicePoll, devicePollRequest, (d) => ({
    name: d.name,
    castVote: d.cast_vote,
    ringNodeId: d.ring_nodeid,
    ringSequence: BigInt(d.ring_seq),
  })),
  "request qdevice_master_wins": request(
    REQUEST_ID.deviceMasterWins,
    deviceMasterWinsRequest,
    ({ name, allow }) => ({ name, allow }),
  ),
  "response status": status,
  "response generic_error": status,
  "response getinfo": (seen, decoded) => {
    const fields = {
      nodeId: decoded.nodeid,
      state: decoded.state,
      votes: decoded.votes,
      expectedVotes: decoded.expected_votes,
      highestExpected: decoded.highest_expected,
      totalVotes: decoded.total_votes,
      quorum: decoded.quorum,
      flags: decoded.flags,
      deviceVotes: decoded.qdevice_votes,
      deviceName: decoded.qdevice_name,
    };
    expect(decodeResponse(seen, getInfoResponse, "votequorum getinfo")).toEqual(fields);
    return message(RESPONSE_ID.getInfo, 320, 1, (bytes) => getInfoResponse.encodeInto(fields, bytes));
  },
  "event quorum_notification": (seen, decoded) => {
    const nodes = (decoded.node_list as { nodeid: number; state: number }[]).map(({ nodeid, state }) => ({
      nodeId: nodeid,
      state,
    }));
    const fields = { quorate: decoded.quorate === 1, nodes };
    expect(decodeQuorumEvent(seen)).toEqual({ context: context(decoded), ...fields });
    const write = (bytes: Uint8Array) => writeQuorumEvent(bytes, context(decoded), fields);
    return message(EVENT_ID.quorum, quorumEventLength(fields), 1, write);
  },
  "event nodelist_notification": (seen, decoded) => {
    const ringId = { representative: decoded.ring_nodeid, sequence: Number(decoded.ring_seq) };
    const fields = { ringId, nodeIds: decoded.node_list as number[] };
    expect(decodeNodeListEvent(seen)).toEqual({ context: context(decoded), ...fields });
    const write = (bytes: Uint8Array) => writeNodeListEvent(bytes, context(decoded), fields);
    return message(EVENT_ID.nodeList, nodeListEventLength(fields), 1, write);
  },
  "event expectedvotes_notification": (seen, decoded) => {
    const { expected_votes: expectedVotes } = decoded;
    expect(decodeExpectedVotesEvent(seen)).toEqual({ context: context(decoded), expectedVotes });
    const write = (bytes: Uint8Array) => writeExpectedVotesEvent(bytes, context(decoded), expectedVotes);
    return message(EVENT_ID.expectedVotes, EXPECTED_VOTES_EVENT_BYTES, 1, write);
  },
};

describe("IPC messages of votequorum, as the C daemon and its library wrote them", () => {
  it("cover every message type", () => {
    const kinds = new Set(recorded.map(({ dir, message }) => `${dir} ${message}`));
    expect([...kinds].sort()).toEqual(Object.keys(checks).sort());
  });

  it.each(recorded)("$title", ({ dir, message, hex, canonical_hex, decoded }) => {
    const seen = bytesOf(hex);
    const header = dir === "request" ? requestHeader : responseHeader;
    expect(header.decode(seen)).toMatchObject({ id: decoded.id, size: decoded.size });
    if (dir === "response" && decoded.error !== 1) {
      // The body of a refused getinfo is uninitialized memory.
      expect(hexOf(seen.subarray(16, 20))).toBe(hexOf(Uint8Array.of(decoded.error, 0, 0, 0)));
      if (message === "getinfo") return;
    }
    const ours = checks[`${dir} ${message}`]!(seen, decoded);
    expect(hexOf(ours)).toBe(canonical_hex ?? hex);
  });
});

describe("hostile messages of votequorum", () => {
  it.each([
    ["quorum event", 48, 40, decodeQuorumEvent],
    ["node list event", 56, 48, decodeNodeListEvent],
  ] as const)("are rejected: %s whose count exceeds its length", (_, size, countAt, decode) => {
    const bytes = new Uint8Array(size);
    decode(bytes);
    new DataView(bytes.buffer).setUint32(countAt, 0xffff_ffff, true);
    expect(() => decode(bytes)).toThrow(/nodes do not fit/);
    expect(() => decode(bytes.subarray(0, 30))).toThrow(/needs/);
  });

  it.each([
    ["qdevice_register", deviceNameRequest, 16],
    ["qdevice_update, old name", deviceUpdateRequest, 16],
    ["qdevice_update, new name", deviceUpdateRequest, 271],
    ["qdevice_poll", devicePollRequest, 16],
    ["qdevice_master_wins", deviceMasterWinsRequest, 16],
  ] as const)("are rejected: %s with an unterminated name", (_, layout, at) => {
    const bytes = new Uint8Array(layout.size);
    bytes.fill(0x41, at, at + 254);
    layout.decode(bytes);
    bytes.fill(0x41, at, at + 255);
    expect(() => layout.decode(bytes)).toThrow(/not NUL-terminated/);
  });

  it("a name of 255 bytes cannot be written", () => {
    expect(() => deviceNameRequest.encode({ name: "x".repeat(255) })).toThrow(
      /must be at most 254 bytes long, but is 255/,
    );
  });
});
