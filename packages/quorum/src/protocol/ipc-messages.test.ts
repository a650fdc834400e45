import { readFileSync } from "node:fs";
import { decodeResponse, encodeRequest, requestHeader, responseHeader } from "@corosync/engine";
import { encodeBareRequest } from "@corosync/engine/internal";
import { describe, expect, it } from "vitest";
import {
  decodeModelOne,
  decodeModelZero,
  decodeNodeList,
  modelOneLength,
  modelZeroLength,
  nodeListLength,
  writeModelOne,
  writeModelZero,
  writeNodeList,
} from "./events.ts";
import {
  EVENT_ID,
  getQuorateResponse,
  getTypeResponse,
  modelGetTypeRequest,
  REQUEST_ID,
  RESPONSE_ID,
  trackStartRequest,
} from "./messages.ts";

interface Decoded {
  id: number;
  size: number;
  error: number;
  track_flags: number;
  model: number;
  quorate: number;
  quorum_type: number;
  ring_nodeid: number;
  ring_seq: string;
  view_list: number[];
  member_list: number[];
  joined_list: number[];
  left_list: number[];
}
interface Recorded {
  dir: "request" | "response" | "event";
  service: string;
  message: string;
  hex: string;
  canonical_hex?: string;
  decoded: Decoded;
}

const file = new URL("../../test/vectors/ipc-quorum.json", import.meta.url);
const sets: { name: string; messages: Recorded[] }[] = JSON.parse(readFileSync(file, "utf8")).sets;
const recorded = sets.flatMap(({ name, messages }) =>
  messages
    .filter(({ service }) => service === "quorum")
    .map((message, i) => ({ title: `${name} ${i}: ${message.dir} ${message.message}`, ...message })),
);
const bytesOf = (hex: string) => Uint8Array.from(Buffer.from(hex, "hex"));
const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const ringOf = ({ ring_nodeid, ring_seq }: Decoded) => ({
  representative: ring_nodeid,
  sequence: Number(ring_seq),
});

/** Decodes the recorded bytes and returns our encoding of the same message. */
type Check = (seen: Uint8Array, decoded: Decoded) => Uint8Array;

const response = (id: number, layout: { size: number } | null, write: (bytes: Uint8Array) => void) => {
  const size = layout?.size ?? responseHeader.size;
  const bytes = new Uint8Array(size);
  write(bytes);
  responseHeader.encodeInto({ id, size, error: 1 }, bytes);
  return bytes;
};
const event = (id: number, size: number, write: (bytes: Uint8Array) => void) =>
  response(id, { size }, (bytes) => {
    bytes.fill(0xee, 24);
    write(bytes);
  });

const checks: Record<string, Check> = {
  "request getquorate": () => encodeBareRequest(REQUEST_ID.getQuorate),
  "request gettype": () => encodeBareRequest(REQUEST_ID.getType),
  "request trackstop": () => encodeBareRequest(REQUEST_ID.trackStop),
  "request trackstart": (seen, { track_flags: trackFlags }) => {
    expect(trackStartRequest.decode(seen)).toEqual({ trackFlags });
    return encodeRequest(REQUEST_ID.trackStart, trackStartRequest, { trackFlags });
  },
  "request model_gettype": (seen, { model }) => {
    expect(modelGetTypeRequest.decode(seen)).toEqual({ model });
    return encodeRequest(REQUEST_ID.modelGetType, modelGetTypeRequest, { model });
  },
  "response getquorate": (seen, { quorate }) => {
    expect(decodeResponse(seen, getQuorateResponse, "quorum getquorate")).toEqual({ quorate });
    const write = (bytes: Uint8Array) => getQuorateResponse.encodeInto({ quorate }, bytes);
    return response(RESPONSE_ID.getQuorate, getQuorateResponse, write);
  },
  "response gettype": (seen, decoded) => typeResponse(seen, decoded, RESPONSE_ID.getType),
  "response model_gettype": (seen, decoded) => typeResponse(seen, decoded, RESPONSE_ID.modelGetType),
  "response trackstart": () => response(RESPONSE_ID.trackStart, null, () => {}),
  "response trackstop": () => response(RESPONSE_ID.trackStop, null, () => {}),
  "event notification_v0": (seen, { quorate, ring_seq, view_list: view }) => {
    const ringSequence = Number(ring_seq);
    expect(decodeModelZero(seen)).toEqual({ quorate: quorate === 1, ringSequence, view });
    const ringId = { representative: 0, sequence: ringSequence };
    const fields = { quorate: quorate === 1, ringId, view };
    return event(EVENT_ID.notification, modelZeroLength(fields), (bytes) => writeModelZero(bytes, fields));
  },
  "event v1_quorum_notification": (seen, decoded) => {
    const fields = {
      quorate: decoded.quorate === 1,
      ringId: ringOf(decoded),
      view: decoded.view_list,
    };
    expect(decodeModelOne(seen)).toEqual(fields);
    return event(EVENT_ID.quorum, modelOneLength(fields), (bytes) => writeModelOne(bytes, fields));
  },
  "event v1_nodelist_notification": (seen, decoded) => {
    const fields = {
      ringId: ringOf(decoded),
      members: decoded.member_list,
      joined: decoded.joined_list,
      left: decoded.left_list,
      reason: null,
    };
    expect(decodeNodeList(seen)).toEqual(fields);
    return event(EVENT_ID.nodeList, nodeListLength(fields), (bytes) => writeNodeList(bytes, fields));
  },
};

function typeResponse(seen: Uint8Array, { quorum_type: quorumType }: Decoded, id: number): Uint8Array {
  expect(decodeResponse(seen, getTypeResponse, "quorum gettype")).toEqual({ quorumType });
  return response(id, getTypeResponse, (bytes) => getTypeResponse.encodeInto({ quorumType }, bytes));
}

describe("IPC messages of the quorum service, as the C daemon and its library wrote them", () => {
  it("cover every message type", () => {
    const kinds = new Set(recorded.map(({ dir, message }) => `${dir} ${message}`));
    expect([...kinds].sort()).toEqual(Object.keys(checks).sort());
  });

  it.each(recorded)("$title", ({ dir, message, hex, canonical_hex, decoded }) => {
    const seen = bytesOf(hex);
    // Responses to refused requests carry an error but have the same layout.
    if (dir === "response" && decoded.error !== 1) {
      expect(responseHeader.decode(seen)).toEqual({
        id: decoded.id,
        size: decoded.size,
        error: decoded.error,
      });
      return;
    }
    const header = dir === "request" ? requestHeader : responseHeader;
    const ours = checks[`${dir} ${message}`]!(seen, decoded);
    expect(header.decode(seen)).toMatchObject({ id: decoded.id, size: decoded.size });
    expect(hexOf(ours)).toBe(canonical_hex ?? hex);
  });
});

describe("events with a wrong count", () => {
  it.each([
    ["model 0", 48, 40, decodeModelZero],
    ["model 1", 56, 48, decodeModelOne],
    ["node list, members", 64, 40, decodeNodeList],
    ["node list, joined", 64, 48, decodeNodeList],
    ["node list, left", 64, 56, decodeNodeList],
  ] as const)("are refused: %s", (_, size, countAt, decode) => {
    const bytes = new Uint8Array(size);
    decode(bytes);
    new DataView(bytes.buffer).setUint32(countAt, 0xffff_fff0, true);
    expect(() => decode(bytes)).toThrow(/nodes do not fit/);
    expect(() => decode(bytes.subarray(0, 30))).toThrow(/needs/);
  });
});
