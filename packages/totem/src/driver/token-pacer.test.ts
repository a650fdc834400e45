import { ByteSpan } from "@corosync/codec";
import { expect, it, vi } from "vitest";
import { ManualLoop } from "../../test/manual-loop.ts";
import { TokenPacer } from "./token-pacer.ts";

it("drops the waiting tokens of a ring that the node has left", () => {
  const loop = new ManualLoop();
  const visit = vi.fn();
  const pacer = new TokenPacer({
    loop,
    sleep: undefined,
    isCongested: () => false,
    couldSendMore: () => true,
    hasLeftRing: () => true,
    visit,
  });
  const token = new ByteSpan(new Uint8Array(1));
  pacer.take(token, "first");
  pacer.take(token, "waiting");
  loop.turn();
  pacer.take(token, "next ring");
  expect(visit.mock.calls.map(([, from]) => from)).toEqual(["first", "next ring"]);
});
