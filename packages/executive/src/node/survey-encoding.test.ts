import { parseNodeStatus, statusFromMaps } from "@corosync/cmap/internal";
import { expect, it } from "vitest";
import { encodeStatus } from "./survey-encoding.ts";

const rings = Array.from({ length: 24 }, (_, index) => {
  return { agoMs: 24 - index, cause: "tokenLost", text: "", left: [], joined: [] };
});
const status = { ...statusFromMaps(1, new Map(), 0), clusterName: "zürich", rings };

function decoded(bytesMax: number) {
  const bytes = encodeStatus(status, bytesMax);
  return parseNodeStatus(String.fromCharCode(...bytes));
}

it("encodes a status in ASCII", () => {
  expect(decoded(60_000)).toEqual(status);
});

it("drops the oldest rings from a status that is too long", () => {
  expect(decoded(1500)).toEqual({ ...status, rings: rings.slice(12) });
});

it("sends no status if it is too long even without rings", () => {
  expect(decoded(100)).toBeNull();
});
