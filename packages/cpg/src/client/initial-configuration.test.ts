import { ByteSpan } from "@corosync/codec";
import { responseHeader } from "@corosync/engine";
import { CS_OK } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import { encodeConfchg, totemConfchgLength, writeTotemConfchg } from "../protocol/events.ts";
import { EVENT_ID, REASON } from "../protocol/message-ids.ts";
import { EventReader } from "./event-reader.ts";

const NAME = new TextEncoder().encode("orders");
const SELF = { nodeId: 2, pid: 77, reason: REASON.join };

/** A reader on node 2, with helpers that feed it events. */
function group({ initialConfiguration = true } = {}) {
  const events: string[] = [];
  const reader = new EventReader(
    SELF,
    {
      message: () => undefined,
      membership: () => events.push("join"),
      configuration: (event) => events.push(`ring ${event.ringId.sequence}`),
      ownJoin: () => undefined,
      ownLeave: () => undefined,
      missed: () => undefined,
      tooBig: () => undefined,
    },
    { maxAssemblyBytes: 1000, initialConfiguration },
  );
  const take = (bytes: Uint8Array, id: number) => {
    responseHeader.encodeInto({ id, size: bytes.length, error: CS_OK }, bytes);
    reader.take(new ByteSpan(bytes));
  };
  return {
    events,
    ring: (sequence: number) => {
      const bytes = new Uint8Array(totemConfchgLength(2));
      writeTotemConfchg(new ByteSpan(bytes), { ringId: { representative: 1, sequence }, members: [1, 2] });
      take(bytes, EVENT_ID.totemConfchg);
    },
    join: () => {
      const change = { name: NAME, members: [SELF], left: [], joined: [SELF] };
      take(encodeConfchg(change), EVENT_ID.confchg);
    },
  };
}

describe("the initial configuration", () => {
  it("follows the process's own join when the executive sends it afterwards", () => {
    const { events, ring, join } = group();
    join();
    ring(5);
    expect(events).toEqual(["join", "ring 5"]);
  });

  it("follows the process's own join when the ring changed during the join", () => {
    const { events, ring, join } = group();
    ring(5);
    ring(9);
    join();
    expect(events).toEqual(["join", "ring 9"]);
    ring(13);
    expect(events).toEqual(["join", "ring 9", "ring 13"]);
  });

  it("is delivered once when the executive sends it before and after the join", () => {
    const { events, ring, join } = group();
    ring(5);
    join();
    ring(5);
    ring(9);
    expect(events).toEqual(["join", "ring 5", "ring 9"]);
  });

  it("is omitted when it is not requested", () => {
    const { events, ring, join } = group({ initialConfiguration: false });
    ring(5);
    join();
    ring(9);
    expect(events).toEqual(["join", "ring 9"]);
  });
});
