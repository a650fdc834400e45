import { FORMATS } from "@corosync/codec/internal";
import { describeSchemas, LAYOUT_ADVICE, pinnedLayout } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { ANNOUNCEMENT, PEER_STATUS, PEERS_REQUEST } from "../src/peer-messages.ts";
import { ADDRESS_PREFIX, recordCommand, VOTERS_KEY, VOTERS_RECORD } from "../src/peer-record.ts";

it("keeps the layout of the peers' messages and records while the format number stays the same", () => {
  const lines = [
    ...describeSchemas({ ANNOUNCEMENT, PEER_STATUS, PEERS_REQUEST, VOTERS_RECORD }),
    `key of the voters: ${VOTERS_KEY}`,
    `command for an address: ${recordCommand(`${ADDRESS_PREFIX}a:5405`, "192.0.2.1").join(" ")}`,
  ];
  expect(lines, LAYOUT_ADVICE).toEqual(pinnedLayout(import.meta.dirname, "peers", FORMATS.newest));
});
