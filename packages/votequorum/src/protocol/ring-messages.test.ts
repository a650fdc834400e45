import { readFileSync } from "node:fs";
import type { Struct } from "@corosync/codec";
import { messageId, requestHeader } from "@corosync/engine";
import { describe, expect, it } from "vitest";
import { RING_FN, VOTEQUORUM_SERVICE_ID } from "./message-ids.ts";
import { deviceReconfigure, deviceRegistration, nodeInfo, reconfigure } from "./ring-messages.ts";

interface Recorded {
  message: string;
  hex: string;
  canonical_hex?: string;
  decoded: Record<string, string | number>;
}

const file = new URL("../../test/vectors/exec-ring.json", import.meta.url);
const captures: { messages: Recorded[] }[] = JSON.parse(readFileSync(file, "utf8")).captures;
const recorded = captures
  .flatMap(({ messages }) => messages)
  .filter(({ message }) => message.startsWith("votequorum."))
  .map((message, i) => ({ title: `${i}: ${message.message}`, ...message }));

const bytesOf = (hex: string) => Uint8Array.from(Buffer.from(hex, "hex"));

/** Encodes a message, including its header. */
function encode<T>(fn: number, layout: Struct<T>, fields: T): string {
  const bytes = layout.encode(fields);
  requestHeader.encodeInto({ id: messageId(VOTEQUORUM_SERVICE_ID, fn), size: bytes.length }, bytes);
  return Buffer.from(bytes).toString("hex");
}

const checks: Record<string, (seen: Uint8Array, d: Recorded["decoded"]) => string> = {
  "votequorum.nodeinfo": (seen, d) => {
    const fields = {
      nodeId: Number(d["nodeid"]),
      votes: Number(d["votes"]),
      expectedVotes: Number(d["expected_votes"]),
      flags: Number(d["flags"]),
    };
    expect(nodeInfo.decode(seen)).toEqual(fields);
    return encode(RING_FN.nodeInfo, nodeInfo, fields);
  },
  "votequorum.reconfigure": (seen, d) => {
    const fields = { nodeId: Number(d["nodeid"]), value: Number(d["value"]), parameter: Number(d["param"]) };
    expect(reconfigure.decode(seen)).toEqual(fields);
    return encode(RING_FN.reconfigure, reconfigure, fields);
  },
  "votequorum.qdevice_reg": (seen, d) => {
    const fields = { operation: Number(d["operation"]), name: String(d["qdevice_name"]) };
    expect(deviceRegistration.decode(seen)).toEqual(fields);
    return encode(RING_FN.deviceRegistration, deviceRegistration, fields);
  },
  "votequorum.qdevice_reconfigure": (seen, d) => {
    const fields = { oldName: String(d["oldname"]), newName: String(d["newname"]) };
    expect(deviceReconfigure.decode(seen)).toEqual(fields);
    return encode(RING_FN.deviceReconfigure, deviceReconfigure, fields);
  },
};

describe("messages of votequorum on the ring, as C daemons sent them (spec services-quorum-cmap-cfg 3.4)", () => {
  it("are present in the recording", () => {
    expect(recorded.length).toBeGreaterThan(10);
  });

  it.each(recorded)("$title", ({ message, hex, canonical_hex, decoded }) => {
    expect(checks[message]!(bytesOf(hex), decoded)).toBe(canonical_hex ?? hex);
  });
});
