import { readFileSync } from "node:fs";
import { ByteSpan } from "@corosync/codec";
import { describe, expect, it } from "vitest";
import { decodeMessage, encodeState } from "../../src/ykd/ring-messages.ts";
import { YkdCluster } from "./ykd-cluster.ts";

interface Recorded {
  readonly sender: number;
  readonly id: number;
  readonly length: number;
  readonly last_primary?: { readonly members: number[]; readonly session_id: number };
  readonly session_id?: number;
  readonly nonzero_bytes?: Readonly<Record<string, number>>;
}

const file = new URL("../vectors/exec-ykd.json", import.meta.url);
const recorded: readonly Recorded[] = JSON.parse(readFileSync(file, "utf8")).messages;

function bytesOf({ id, length, nonzero_bytes = {} }: Recorded): Uint8Array {
  const bytes = new Uint8Array(length);
  bytes[0] = id;
  for (const [at, value] of Object.entries(nonzero_bytes)) bytes[Number(at)] = value;
  return bytes;
}

/** Hex strings are quicker to compare than arrays of thousands of numbers. */
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

describe("messages of ykd, as three C daemons sent them", () => {
  it("are decoded", () => {
    const read = recorded.map((message) => decodeMessage(new ByteSpan(bytesOf(message))));
    expect(read).toEqual(
      recorded.map(({ last_primary: last, session_id: sessionId }) => {
        if (last === undefined) return null;
        const lastPrimary = { members: last.members, sessionId: last.session_id };
        return { lastPrimary, ambiguous: [], ambiguousCount: 0, sessionId };
      }),
    );
  });

  it("are byte-identical to those of our nodes with the same history", () => {
    const cluster = new YkdCluster(3);
    cluster.decide([1, 2], [3]);
    expect(cluster.decide([1, 2, 3])).toEqual([1, 2, 3]);
    const inOrder = recorded.toSorted((a, b) => a.id - b.id || a.sender - b.sender);
    const ours = cluster.carried(1).toSorted((a, b) => a.message[0]! - b.message[0]! || a.sender - b.sender);
    expect(ours.map(({ sender, message }) => `${sender} ${hex(message)}`)).toEqual(
      inOrder.map((message) => `${message.sender} ${hex(bytesOf(message))}`),
    );
  });

  it("round-trip with ambiguous sessions", () => {
    const session = (members: number[], sessionId: number) => ({ members, sessionId });
    const ambiguous = [session([2, 3], 8), session([4_000_000_000], 9)];
    const state = { lastPrimary: session([1, 2, 3], 7), ambiguous, ambiguousCount: 2, sessionId: 9 };
    expect(decodeMessage(new ByteSpan(encodeState(state)))).toEqual(state);
  });
});

describe("a malformed message is dropped and logged", () => {
  const withNumbers = (...numbers: readonly (readonly [at: number, value: number])[]) => {
    const bytes = bytesOf(recorded[0]!);
    for (const [at, value] of numbers) new DataView(bytes.buffer).setInt32(at, value, true);
    return bytes;
  };

  it.each<[string, Uint8Array, string]>([
    ["nothing", new Uint8Array(0), "message.id: null is not valid for a message of 0 bytes"],
    ["less than an id", new Uint8Array(3), "message.id: null is not valid for a message of 3 bytes"],
    ["an id without state", new Uint8Array(4), "message.id: 0 is not valid for a message of 4 bytes"],
    ["a short state", new Uint8Array(8855), "message.id: 0 is not valid for a message of 8855 bytes"],
    ["a long attempt", withNumbers([0, 1]), "message.id: 1 is not valid for a message of 8856 bytes"],
    ["an unknown id", withNumbers([0, 2]), "message.id: 2 is not valid for a message of 8856 bytes"],
    ["too many members", withNumbers([132, 33]), "state.memberCount: must be between 0 and 32, but is 33"],
    [
      "less than no members",
      withNumbers([132, -1]),
      "state.memberCount: must be between 0 and 32, but is -1",
    ],
    [
      "too many sessions",
      withNumbers([8848, 33]),
      "state.ambiguousCount: must be between 0 and 32, but is 33",
    ],
    [
      "less than no sessions",
      withNumbers([8848, -1]),
      "state.ambiguousCount: must be between 0 and 32, but is -1",
    ],
    [
      "a session of too many",
      withNumbers([8848, 1], [4624, 33]),
      "state.memberCount: must be between 0 and 32, but is 33",
    ],
  ])("%s", (_title, message, reason) => {
    const cluster = new YkdCluster(2);
    cluster.install([1, 2]);
    cluster.deliver(2, message);
    expect(cluster.node(1).log).toEqual([`warning Malformed message from node 2: ykd ${reason}`]);
    cluster.settle();
    expect(cluster.quorate).toEqual([1, 2]);
  });
});
