import { ByteSpan } from "@corosync/codec";
import type { ServiceEngine } from "@corosync/engine";
import { STAMP_AT } from "@corosync/engine/internal";
import { Icmap } from "@corosync/icmap";
import type { ProcessGroups } from "@corosync/virtual-synchrony";
import { expect, it } from "vitest";
import { MessageRouter } from "./message-router.ts";
import type { RareLog } from "./rare-log.ts";

it("a message that a service sends after its removal still names the service's formats", () => {
  const stamps: number[][] = [];
  const router = new MessageRouter({ maxMessageBytes: 100 } as ProcessGroups, {} as RareLog, new Icmap(), {
    multicast: (header) => stamps.push([...header.copy().subarray(STAMP_AT, STAMP_AT + 2)]) > 0,
  });
  const formats = { oldest: 4, newest: 5 };
  const engine = { id: 20, name: "jobs", formats, messages: [] } as unknown as ServiceEngine;
  router.add(engine, () => undefined);
  router.remove(engine);
  router.multicast(20, 1, new ByteSpan(new Uint8Array(16)), undefined);
  expect(stamps).toEqual([[4, 5]]);
});
